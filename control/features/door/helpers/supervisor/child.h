/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: starts one HAProxy process without privileges, and picks from its standard error why it has ended. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define CHILD_SOCKETS "runtime"            /* the only folder in which the supervisor can write */
#define CHILD_RUNTIME CHILD_SOCKETS "/new" /* its runtime socket, until it answers */
#define CHILD_CURRENT CHILD_SOCKETS "/current"
#define CHILD_WHY_MAX 1000

struct child_setup {
	const char *program;
	uid_t uid;
	gid_t gid;
	int errors; /* its standard error */
};
/* Returns its id, or -errno. *ready becomes readable when it answers on its runtime socket, or has ended. */
pid_t child_start(const struct child_setup *s, int *ready);

/* What processes have written to standard error. A zeroed one is empty. */
struct child_words {
	char line[CHILD_WHY_MAX];   /* not complete yet */
	char alerts[CHILD_WHY_MAX]; /* the first ones, a line each */
	char other[CHILD_WHY_MAX];  /* the last line that is not of HAProxy's log: the loader's, for example */
	size_t len;
};
void child_words_add(struct child_words *w, const char *p, size_t n);
/* Why a process has ended with this status of waitpid. */
void child_why(const struct child_words *w, int status, char out[CHILD_WHY_MAX]);
