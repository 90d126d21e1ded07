/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a line of a task's log, compared with the task's spec and image. The rows of guesses.c ask for its checks, and
 *        quote its words.
 * Owner: the caller clears words. All else lives as long as the inquiry.
 */
#pragma once

#include "control/why/inquiry.h"

/*
 * The comment of a check names the words that it provides. A clue always has the words {host} and {files}, which is a
 * better limit of open files.
 */
enum check {
	/* These checks are about the first path in the line, which is {path} in the directory {parent}. */
	IN_IMAGE = 1 << 0,
	IN_MOUNT = 1 << 1, /* It is in the mount at {mount}. */
	IN_READ_ONLY = 1 << 2,
	IN_TMPFS = 1 << 3,
	IN_VOLUME = 1 << 4, /* It is in the named volume {volume}. */
	IN_BIND = 1 << 5,
	GIVEN = 1 << 6,           /* It is a secret or config, with {kind}, {name}, {owner} and {mode}. */
	GIVEN_TO_OTHER = 1 << 7,  /* It is a secret or config whose mode keeps the task's user out. */
	OF_KERNEL = 1 << 8,       /* It is below /proc, /sys or /dev. */
	ABSENT = 1 << 9,          /* Neither the image nor a secret or config has it, and it is no program. */
	NO_PARENT = 1 << 10,      /* The program writes it, and the image lacks its directory. */
	SECRET = 1 << 11,         /* It is /run/secrets/{secret}. */
	SIMILAR_SECRET = 1 << 12, /* No such secret exists, but the task has {similar_secret}. */
	SCRATCH = 1 << 13,        /* Programs keep no lasting files in {directory}. */
	BARE = 1 << 14,           /* A mount at {directory} would hide no file of the image. */
	FOR_FILE = 1 << 15,       /* A directory is mounted at {file}. */

	/* These checks are about the task's settings. */
	READ_ONLY = 1 << 16,
	LACKS_RIGHTS = 1 << 17,     /* {user}, with {uid}, is not root, and the refusal is not a server's. */
	LACKS_CAPABILITY = 1 << 18, /* The spec does not add {capability}. */
	CANNOT_SET_USER = 1 << 19,
	LACKS_VARIABLE = 1 << 20, /* {variable} is not set. {has} names a similar one, or is empty. */
	QUOTED = 1 << 21,         /* The line has the value of the variable {quoted}, with its quotes. */
	LIMITS_PIDS = 1 << 22,
	HEAP_IN_ARGS = 1 << 23,      /* The arguments size Node's heap. {args} has a placeholder for the size. */
	CRLF = 1 << 24,              /* {script} has Windows line ends. */
	LACKS_INTERPRETER = 1 << 25, /* The image lacks the {interpreter} of {script}. */
};

struct clue {
	struct inquiry *q;
	const struct md_task *t;
	const char *line;
	unsigned passed; /* The bits are those of enum check. */
	struct str_map words;
	struct why_given given;
};

/* Runs all checks. The caller has set q, t and line, and the task must have a container spec. */
void clue_examine(struct clue *c);
const char *why_secret_path(struct inquiry *q, const struct md_secret_ref *s);
/* Returns the secret of that name in the service's stack, or else in the cluster, or NULL. */
const struct md_secret *why_secret_named(struct inquiry *q, const char *name);
