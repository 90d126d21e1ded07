/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the words of other programs that several rows of guesses.c share, or that tell what kind of line a log has. Each is
 *       a list for text_has_any.
 */
#pragma once

#define SAYS_READ_ONLY "read-only file system"
#define SAYS_NO_TMP "no usable temporary directory"
#define SAYS_NO_SPACE "no space left"
#define SAYS_NO_FILE "no such file|ENOENT"
#define SAYS_MISSING SAYS_NO_FILE "|Cannot find module"
#define SAYS_DENIED "permission denied|EACCES|not permitted"
#define SAYS_NO_GRANT "denied for |denied to |publickey" /* A server refuses, and not the kernel. */
#define SAYS_NO_INTERPRETER "exec container process|error while loading shared|bad interpreter"
/* The env of coreutils and of busybox says this about the first line of a script with Windows line ends. */
#define SAYS_CR "\\r': No such|\\r’: No such| ': No such"
/* A program's usage text often follows such a line, and would push it out of the last lines. */
#define SAYS_BAD_OPTION "unknown flag|unknown option|unrecognized option|invalid option|illegal option"
#define SAYS_ABORT "out of memory|assertion|terminate called"
#define SAYS_ASIDE "warn|info:|info]|notice|using default|skipping|ignoring"
#define SAYS_OWN_FAILURE "critical|emerg|panic|upstream|connection to|connect to|retry|\"GET / "
#define SAYS_NO_ROUTE "network is unreachable|ENETUNREACH"
#define SAYS_LOOKUP_FAILED "failure in name resolution|service not known|name does not resolve"
#define SAYS_UNKNOWN_NAME                                                                                              \
	"resolve|resolution|bad address|not known|no such host|NOTFOUND|NXDOMAIN|can't find|host not found|translate"
