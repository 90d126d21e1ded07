/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the leader's memory of pools, and the changes that all decisions about them share. A new leader begins without
 *        it, and so waits and asks anew.
 * Units: ns of pools.clock. It counts only the time in which this leader decides, so a wall clock that jumps removes nothing.
 */
#pragma once

#include "control/features/pools/job.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/objects/node.h"

#define POOL_LIST_LAG (120 * NS_PER_SEC) /* for so long a provider's list may lack a change */
#define POOL_REBOOT (300 * NS_PER_SEC)   /* for so long a machine that is down may be rebooting */

/* Of one md_machine.turn that is committed. */
struct machine_memory {
	int64_t since;
	int64_t needed;     /* when a ready machine was last needed; of a stopping one, when it was last in use */
	bool spare;         /* the last review has found it unneeded */
	bool gone, stopped; /* by the provider's last list */
	char *found;        /* what the last survey has found that must not be lost */
	struct pool_job *job;
};

struct pool {
	struct pools *all;
	struct md_pool *md;  /* during a step: the transaction's copy */
	struct map machines; /* turn -> struct machine_memory */
	uint64_t inherited;  /* an earlier leader may have run the jobs of the turns up to this one */
	struct pool_job *list;
	int64_t list_at, replace_at; /* when it may next list, and give up a machine that still runs */
	int64_t removed_at;
};

struct pools {
	struct orch *orch;
	struct map by_id; /* -> struct pool, in the order of creation */
	struct map jobs;  /* key -> struct pool_job that has not ended */
	uint64_t last_job;
	int64_t clock, stepped; /* stepped: by the wall clock */
	int64_t review_at;
};

#define POOL_EACH(all, p)                                                                                              \
	MAP_FOREACH(&(all)->by_id, p##_entry)                                                                          \
		for (struct pool *p = p##_entry->value; p && p->md; p = NULL)

void pool_free(struct pool *p);
/* Sets p->md, and keeps the memory of exactly the stored turns. */
void pool_begin_step(struct pool *p, const char *id);
/* NULL: the machine has got its turn in this step, so no job may act on it yet. */
struct machine_memory *pool_memory(const struct pool *p, const struct md_machine *m);
/* With the step's changes; NULL: it has none. */
const struct md_node *pool_node(const struct pool *p, const struct md_machine *m);
size_t pool_count(const struct pool *p, enum md_machine_state state);

/* Asks for a job unless *slot has one. Returns its result, or NULL until it has ended. m may be NULL. */
const struct pool_result *pool_await(struct pool *p, struct pool_job **slot, enum pool_verb verb,
                                     const struct md_machine *m);
/* Forgets the job, which cancels it. */
void pool_drop_job(struct pool *p, struct pool_job **slot);

/* It makes pointers to the other machines invalid. */
struct md_machine *pool_add(struct pool *p, enum md_machine_state state, const char *reason);
/* Begins a turn. The same state again counts as a failure of its job. */
void pool_enter(struct pool *p, struct md_machine *m, enum md_machine_state state, const char *reason);
/* Removes the machine's node in the same transaction, so that it can become no manager and get no data any more. */
void pool_give_back(struct pool *p, struct md_machine *m, const char *reason);
/* Changes the node's availability, and returns the transaction's copy. */
struct md_node *pool_set_node(struct pool *p, const struct md_machine *m, enum md_availability availability);
