/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: prints the findings of /_mesh/why, and reports each once while a command waits for tasks. */
#pragma once

#include <stdio.h>

#include "base/core/map.h"
#include "cli/core/api.h"
#include "cli/core/screen.h"

/* named: begins with the name of what it is about. */
void finding_print(FILE *to, const json_t *finding, bool named);

/* Warns on stderr of files that no later task will get. kind: "service", "task" or "stack". */
void findings_warn_of_files(struct cli *c, const char *kind, const char *name);

/* What a waiting command has reported. Zeroed, with c set, it is ready. */
struct reporter {
	struct cli *c;
	const char *stack; /* also reports on the other services of this stack; may be NULL */
	struct map told;   /* The services with these names have had a warning or an error. */
	int64_t next_ns;   /* of the next question */
	bool unknown;      /* the daemon does not have the route */
	bool closed;       /* the route is closed to this user, as to a stack's key */
	bool fresh;        /* set with each answer, for the caller to clear */
	json_t *answer;    /* the last one */
};
void reporter_fini(struct reporter *r);
/*
 * Asks about the service, if two seconds have passed or with now, and prints warnings and errors that are new to stderr.
 * screen, which may be NULL, then begins anew below them.
 */
void reporter_look(struct reporter *r, const char *service, bool now, struct screen *screen);
/* Returns the command that tells this user more about a service. */
const char *reporter_command(const struct reporter *r);
/* The service's first finding in the last answer with one of the causes " a b "; NULL: none. */
const json_t *reporter_find(const struct reporter *r, const char *service, const char *causes);

#define FINDING_SINCE_MAX 48
/* Writes "since 2027-01-03 04:12 UTC" for an object with a Since, and "" for one without. */
const char *finding_since(const json_t *finding, char out[FINDING_SINCE_MAX]);
