/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    "mesh-acme FOLDER NAME DIRECTORY EMAIL DNS_PROGRAM" gets one certificate with Debian's uacme. EMAIL and
 *          DNS_PROGRAM may be empty. uacme runs without privileges on copies of the files in FOLDER, in a file system
 *          that ends with it. It never sees the certificate's key.
 * Proof:   without DNS_PROGRAM by http-01, which the proxies answer by themselves. Else by dns-01: this process, which
 *          stays root, calls "DNS_PROGRAM present|cleanup _acme-challenge.NAME. VALUE".
 * Results: status 0 and the chain on standard output, or why not on standard error.
 */
#pragma once

#define ACME_PROGRAM "mesh-acme"

/* The files in FOLDER. The last two may be missing. */
#define ACME_FILE_ACCOUNT "account.pem" /* the account's key */
#define ACME_FILE_REQUEST "order.csr"
#define ACME_FILE_ROOT "root.pem"   /* the only roots that may sign the certificate of DIRECTORY's server */
#define ACME_FILE_BINDING "binding" /* of an external account: "ID:KEY" */

int acme_main(int argc, char **argv);
