/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a line of a task's log, compared with the task's spec and image. The rows of guesses.c ask for its checks, and
 *        quote its words.
 * Owner: the caller clears words. All else lives as long as the inquiry.
 */
#pragma once

#include "control/why/inquiry.h"

/* Each comment names the words that the check provides. {host} and {files}, a better limit of open files, are always there. */
enum check {
	/* The first path in the line, {path} with its {parent}: */
	IN_IMAGE = 1 << 0,
	IN_MOUNT = 1 << 1, /* {mount} */
	IN_READ_ONLY = 1 << 2,
	IN_TMPFS = 1 << 3,
	IN_VOLUME = 1 << 4, /* {volume} */
	IN_BIND = 1 << 5,
	GIVEN = 1 << 6,          /* it is a secret or config: {kind} {name} {owner} {mode} */
	GIVEN_TO_OTHER = 1 << 7, /* whose mode keeps the task's user out */
	OF_KERNEL = 1 << 8,
	ABSENT = 1 << 9,          /* neither the image nor a secret or config has it, and it is no program */
	NO_PARENT = 1 << 10,      /* the program writes it, and the image lacks its directory */
	SECRET = 1 << 11,         /* it is where secrets are: {secret} */
	SIMILAR_SECRET = 1 << 12, /* no such secret exists, but the task has {similar_secret} */
	SCRATCH = 1 << 13,        /* programs keep nothing in {directory} */
	BARE = 1 << 14,           /* a mount at {directory} hides nothing */
	FOR_FILE = 1 << 15,       /* a directory is mounted at {file} */
	/* The settings: */
	READ_ONLY = 1 << 16,
	LACKS_RIGHTS = 1 << 17,     /* {user}, with {uid}, is not root, and no server has refused */
	LACKS_CAPABILITY = 1 << 18, /* {capability} */
	CANNOT_SET_USER = 1 << 19,
	LACKS_VARIABLE = 1 << 20, /* {variable}; {has} names a similar one, or is empty */
	QUOTED = 1 << 21,         /* the line has the value of {quoted}, with its quotes */
	LIMITS_PIDS = 1 << 22,
	HEAP_IN_ARGS = 1 << 23,      /* {args} has a blank for the size of Node's heap */
	CRLF = 1 << 24,              /* in {script} */
	LACKS_INTERPRETER = 1 << 25, /* {interpreter} of {script} */
};

struct clue {
	struct inquiry *q;
	const struct md_task *t;
	const char *line;
	unsigned passed; /* enum check */
	struct str_map words;
	struct why_given given;
};

/* Fills c from its first three members. The task has a container spec. */
void clue_examine(struct clue *c);
const char *why_secret_path(struct inquiry *q, const struct md_secret_ref *s);
/* The secret of that name in the service's stack, or else in the cluster; NULL: there is none. */
const struct md_secret *why_secret_named(struct inquiry *q, const char *name);
