/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    "mesh-acme FOLDER NAME DIRECTORY EMAIL DNS [SECONDS]" gets one certificate with Debian's uacme. EMAIL and
 *          DNS may be empty. uacme runs without privileges on copies of the files in FOLDER, in a file system
 *          that ends with it. It never sees the certificate's key.
 * Proof:   without DNS by http-01: a line on standard error has ACME_SAYS_TOKEN and the token, and a byte or the end of
 *          standard input says that the proxies answer it. Else by dns-01: DNS sets the record (record.h), and the
 *          server looks for it after SECONDS.
 * Results: status 0 and the chain on standard output, or why not on standard error. A line there has ACME_SAYS_WAIT if
 *          the server has refused with that header.
 */
#pragma once

#define ACME_PROGRAM "mesh-acme"
#define ACME_SAYS_TOKEN "http-01 token "
#define ACME_SAYS_WAIT "the server's Retry-After in seconds: "

/* These files are in FOLDER. The last three may be missing. */
#define ACME_FILE_ACCOUNT "account.pem" /* This file holds the account's key. */
#define ACME_FILE_REQUEST "order.csr"
#define ACME_FILE_ROOT "root.pem"       /* Only these roots may sign the certificate of DIRECTORY's server. */
#define ACME_FILE_BINDING "binding"     /* This file holds "ID:KEY" of an external account. */
#define ACME_FILE_VARIABLES "variables" /* This file holds lines NAME=VALUE for the DNS challenge. */

int acme_main(int argc, char **argv);
