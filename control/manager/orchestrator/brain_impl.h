/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: state of the brain, shared by its files and by the features' hooks.
 *
 * A step checks every service that changed (reconcile.c): it creates, stops and deletes tasks, then gives new tasks
 * addresses and nodes (place.c). Decisions depend on the transaction's view of the store. Scheduler and allocator
 * record both the store's events and the step's own changes. Losing what is only in memory (struct bservice) can delay
 * an update but not change its result.
 */
#pragma once

#include <sys/param.h>

#include "base/clock.h"
#include "base/map.h"
#include "control/manager/allocator/allocator.h"
#include "control/manager/feature/feature.h"
#include "control/manager/orchestrator/brain.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/manager/store/store.h"

/* Objects that one step may change, to keep commands small; the rest waits for the next step. */
#define STEP_BUDGET 1000
/* Objects that one slot may change. A service is not checked with less left. */
#define SLOT_BUDGET 4
/* A new task waits for the old one to stop at most this long, plus twice its grace period. */
#define OLD_TASK_PATIENCE (60 * NS_PER_SEC)
#define NEVER INT64_MAX

/* A restart in a slot, identified by the task that was replaced. */
struct brestart {
	uint64_t replaced; /* hash of the task id */
	int64_t when;
};
struct bslot {
	uint64_t version, run; /* spec version and run of the job that the restarts belong to */
	struct VEC(struct brestart) restarts;
};

/* What the brain knows of a service besides the store. */
struct bservice {
	char id[MESH_ID_LEN + 1];
	bool global;       /* new nodes need a task of it */
	bool spec_moved;   /* the task template changed without a new spec_version */
	int64_t wake;      /* when to check it again */
	int64_t queued;    /* its earliest entry in brain.alarms */
	char *alloc_error; /* why it has no ports or VIPs; its tasks show it */
	struct map slots;  /* slot key -> struct bslot; only for policies with max attempts */
	/* the newest task of which it is known whether it listens */
	struct blistened {
		bool known;
		int64_t created_at;
		uint64_t command;          /* hash of its command and arguments */
		struct dp_listeners ports; /* none: it was waited for in vain */
	} listened;
	/* the current update */
	uint64_t update_version; /* spec version it installs */
	size_t update_total;     /* number of slots it replaces */
	struct map up;           /* task id -> when it was first found up */
	struct map failed;       /* ids of tasks that failed */
	uint64_t paused_version; /* spec version whose update is paused */
};

struct btouch {
	enum store_kind kind;
	char id[MESH_ID_LEN + 1];
	char service[MESH_ID_LEN + 1]; /* of a task, else "" */
};

struct balarm {
	int64_t at;
	char id[MESH_ID_LEN + 1];
};

struct brain {
	struct store *s;
	struct mesh_rng *rng;
	struct sched *sched;
	struct alloc *alloc;
	struct VEC(struct feature_ctx) features;
	uint64_t learnt;      /* place of the last task that brain_learn has taken */
	bool knows;           /* it has taken all */
	struct map services;  /* id -> struct bservice */
	struct map dirty;     /* ids of services to check */
	struct map nets;      /* ids of networks to check */
	struct map fresh;     /* ids of new tasks to place */
	struct map waiting;   /* ids of tasks that could not be placed; tried again when something is freed */
	struct map absent;    /* node id -> struct babsence (lost.c) */
	struct map questions; /* service id -> struct bquestion (busy.c) */
	bool may_ask;
	struct map loose;                  /* ids of tasks without a service that may have to be deleted */
	bool retry_waiting;                /* all of them */
	size_t retries;                    /* how many of them are to be tried, from the first */
	struct map unallocated;            /* ids of services with an alloc_error */
	struct VEC(struct balarm) alarms;  /* a heap, earliest first; see bservice.queued */
	struct VEC(struct btouch) touched; /* objects the last step changed */
	struct map touched_ids;
	brain_zone_fn load_zone; /* NULL: only UTC */
	int64_t formers_at;      /* when to look for former addresses that have expired */
	uint64_t alloc_seen;     /* alloc_changes when brain_networks_fill looked last */
	bool pods_move;          /* a pod has to move: its waiting task is tried again in the next step */
	struct map pods;         /* during brain_place: slot of a pod -> its first task that got a node; borrowed */
	/* during a step: */
	struct store_tx *tx;
	int64_t now;
	long budget;
};

/* CONTEXT_EACH(b, c, step) c->feature->step(c); */
#define CONTEXT_EACH(b, c, hook)                                                                                       \
	for (struct feature_ctx *c = (b)->features.data; c && c < (b)->features.data + (b)->features.len; c++)         \
		if (c->feature->hook)

/* ---- agenda.c ---- */
/* The feature must be in the table. */
struct feature_ctx *brain_feature(struct brain *b, const struct feature *f);
/* Adds id to a set: a map whose values have no meaning. */
void ids_add(struct map *set, const char *id);
/* What the brain knows of a service; created if missing. */
struct bservice *brain_service(struct brain *b, const char *id);
void brain_service_free(struct bservice *v);
void brain_dirty(struct brain *b, const char *service);
/* Checks the service again at this time; NEVER: only after a change. */
void brain_alarm(struct brain *b, struct bservice *m, int64_t at);
/* Removes the earliest alarm; there must be one. */
struct balarm brain_alarm_pop(struct brain *b);

/* ---- busy.c ---- */
void busy_forget(struct brain *b, const char *service);

/* ---- edit.c ---- */
/* Records a task, or that it is gone, in scheduler and allocator, and whether it waits for a node. */
void brain_put_task(struct brain *b, const struct md_task *t);
void brain_drop_task(struct brain *b, const char *id);
struct md_task *brain_edit_task(struct brain *b, const char *id);
/* desired: a state after RUNNING. */
void brain_stop_task(struct brain *b, const char *id, int desired);
void brain_delete_task(struct brain *b, const char *which);
struct md_service *brain_edit_service(struct brain *b, const char *id);
/* Records, once, an object that the step changes. service: of a task, else "". */
void brain_touch(struct brain *b, enum store_kind kind, const char *id, const char *service);

/* ---- tasks.c ---- */
#define TASK_AWAITED_S 60 /* for so long a new task is starting unless it listens */

bool task_is(struct brain *b, const struct md_service *svc, const struct md_task *t, enum task_trait trait);
/* Creates a task from the service's spec. node: "" if the scheduler chooses. */
struct md_task *brain_new_task(struct brain *b, const struct md_service *svc, uint64_t slot, const char *node,
                               int desired);
/* Notes on which ports t listens: later tasks of its service are starting until they do so too. */
void brain_note_listeners(struct brain *b, const struct md_task *t);
/* Does the task match the service's spec? If not, an update replaces it. */
bool brain_task_current(const struct brain *b, const struct md_service *svc, const struct md_task *t);

/* ---- restart.c ---- */
/* When an ended task ended, by the leader's clock. Its node's word counts only if it lies within the task's life. */
int64_t brain_task_ended_at(const struct md_task *t);

/* ---- updater.c ---- */
/* Forgets an update's progress after a refused step; the next step reads it from the tasks, like a new leader. */
void brain_forget_update(struct bservice *m);

/* ---- room.c ---- */
/* Notes in each network whose addresses run out that they do, and that they do not any more. */
void brain_networks_fill(struct brain *b);

/* ---- reconcile.c ---- */
void brain_reconcile(struct brain *b, const char *service);

/* ---- standalone.c ---- */
void brain_standalone(struct brain *b);

/* ---- pods.c ---- */
/* Adds what a task of the service needs of a node to sum. */
void pod_add_needs(struct md_task *sum, const struct md_service *s);
/* Gives a task of a pod its node and records it. False: why says what is missing. */
bool pod_place(struct brain *b, struct md_task *t, char why[SCHED_TEXT_MAX]);
/* Does another service of its pod have the label mesh.pod.after? */
bool pod_has_followers(const struct brain *b, const struct md_task *t);
/* Has another task of its pod's slot a node? */
bool pod_has_node(struct brain *b, const struct md_task *t);
/* For sorting: the tasks of one slot of a pod come together, and pods before others. */
int pod_order(const struct brain *b, const struct md_task *x, const struct md_task *y);
/* A task of a pod runs now: others may have waited for it. */
void pod_started(struct brain *b, const struct md_task *t);

/* ---- place.c ---- */
void brain_place(struct brain *b);
/* Has the task wait in this state at least, and records why if that is new. why may be NULL. */
void place_wait(struct brain *b, const struct md_task *t, int state, const char *message, const char *why);
/* The scheduler has given the task its node. */
void place_assigned(struct brain *b, struct md_task *t, const char *message);
