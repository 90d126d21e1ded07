/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: starts one HAProxy process without privileges, and picks from its standard error why it has ended. */
#pragma once

#include <stddef.h>
#include <sys/types.h>

#define CHILD_SOCKETS "runtime"            /* The supervisor can write only in this folder. */
#define CHILD_RUNTIME CHILD_SOCKETS "/new" /* A process has this runtime socket until it has answered. */
#define CHILD_CURRENT CHILD_SOCKETS "/current"
#define CHILD_WHY_MAX 1000

struct child_setup {
	const char *program;
	uid_t uid;
	gid_t gid;
	int errors; /* This descriptor becomes the child's standard error. */
};
/* Returns the new process's id, or -errno. *ready becomes readable when it answers on its runtime socket, or has ended. */
pid_t child_start(const struct child_setup *s, int *ready);

/* A child_log keeps the telling lines of HAProxy's standard error. A zeroed one is empty. */
struct child_log {
	char line[CHILD_WHY_MAX];   /* This line is being read. */
	char alerts[CHILD_WHY_MAX]; /* These are the first alerts, one on each line. */
	char other[CHILD_WHY_MAX];  /* This is the last line that is not from HAProxy's log, such as the loader's. */
	size_t len;
};
void child_log_add(struct child_log *log, const char *p, size_t n);
/* Writes why a process has ended with this status of waitpid. */
void child_why(const struct child_log *log, int status, char out[CHILD_WHY_MAX]);
