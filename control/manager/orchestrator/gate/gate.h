/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decides whether a task may stop. gate_ask has the rules, and docs/reference/members.md has the same list.
 * Pure: an answer includes the changes of the transaction, so two causes in one step do not take two members.
 */
#pragma once

#include "control/manager/orchestrator/gate/census.h"
#include "control/manager/orchestrator/gate/pace.h"
#include "control/model/objects/task.h"

/* A stop is the question. Only its cause and its task must be set. */
struct stop {
	enum md_stop_cause cause;
	const struct md_task *task;
	bool planned;                    /* The task gets a successor now, and asks again when it is to stop. */
	bool overlaps;                   /* It serves until its successor is up. */
	const struct md_task *successor; /* This task is up beside it. */
	const struct md_task *first; /* This task is to stop for the same cause, and gate_goes_first holds for it. */
	const struct pace *pace;     /* The stop counts for the parallelism of this update. */
	const struct census *census; /* The caller has counted the service's tasks already. */
};

struct verdict {
	enum md_wait_reason reason;       /* MD_WAIT_NONE means yes. */
	const struct md_task *awaited;    /* It may be NULL. */
	const struct md_service *service; /* MD_WAIT_MEMBER has it. */
	uint64_t ready, needed;           /* MD_WAIT_READY has them. */
	int64_t until;                    /* The wait ends at this time at the latest, unless it is 0. */
	bool stuck;                       /* MD_WAIT_MEMBER: the member is of another service, and seems broken. */
};

struct verdict gate_ask(const struct store_tx *tx, const struct stop *stop);
/* Does the task stop before others, because it is up and yet serves worse than it could? */
bool gate_goes_first(const struct store *s, const struct md_task *t);

/* Returns the words that follow "waits for", or NULL for a yes. The caller frees them. */
char *gate_text(const struct store *s, enum md_stop_cause cause, const struct verdict *v);
/* The same for a stop that has not been ordered yet. */
char *gate_forecast(const struct store *s, const struct stop *stop, int64_t now);
