/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: state of the orchestrator, shared by its files and by the features' hooks.
 *
 * A step checks every service that changed (reconcile.c): it creates, stops and deletes tasks, then gives new tasks
 * addresses and nodes (place.c). Decisions depend on the transaction's view of the store. Scheduler and allocator
 * record both the store's events and the step's own changes. Losing what is only in memory (struct service_state) can delay
 * an update but not change its result.
 */
#pragma once

#include <sys/param.h>

#include "base/os/clock.h"
#include "base/core/map.h"
#include "control/manager/allocator/allocator.h"
#include "control/manager/feature/feature.h"
#include "control/manager/orchestrator/orchestrator.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/manager/store/store.h"
#include "control/model/labels/labels.h"

/* What one step may change, to keep commands small; the rest waits for the next step. An object costs 1 for each KiB begun. */
#define STEP_BUDGET 1250
/* One service gets this much of it. */
#define SERVICE_BUDGET 1000
/* Small objects that one slot may change. A service is not checked with less left. */
#define SLOT_BUDGET 4
/* A new task waits for the old one to stop at most this long, plus twice its grace period. */
#define OLD_TASK_PATIENCE (60 * NS_PER_SEC)
#define NEVER INT64_MAX

/* A restart in a slot, identified by the task that was replaced. */
struct restart {
	uint64_t replaced; /* hash of the task id */
	int64_t when;
};
struct slot_restarts {
	uint64_t version, run; /* spec version and run of the job that the restarts belong to */
	struct VEC(struct restart) restarts;
};

/* What the orchestrator knows of a service besides the store. */
struct service_state {
	char id[MESH_ID_LEN + 1];
	bool global;       /* new nodes need a task of it */
	bool spec_moved;   /* the task template changed without a new spec_version */
	int64_t wake;      /* when to check it again */
	int64_t queued;    /* its earliest entry in orch.alarms */
	char *alloc_error; /* why it has no ports or VIPs; its tasks show it */
	/* Its last changes were too large for a command. It is not checked until then, unless its version changes. */
	struct oversized {
		int64_t until; /* 0: they have fitted */
		uint64_t version;
	} oversized;
	struct map slots; /* slot key -> struct slot_restarts; only for policies with max attempts */
	/* the newest task of which it is known whether it listens */
	struct listened {
		bool known;
		int64_t created_at;
		uint64_t command;          /* hash of its command and arguments */
		struct dp_listeners ports; /* none: it was waited for in vain */
	} listened;
	/* the current update */
	uint64_t update_version; /* spec version it installs */
	size_t update_total;     /* number of slots it replaces */
	struct map up;           /* task id -> when it was first found up */
	struct map unreached;    /* task id -> since when it runs, and clients do not reach it */
	struct map failed;       /* ids of tasks that failed */
	uint64_t paused_version; /* spec version whose update is paused */
};

struct touched {
	enum store_kind kind;
	char id[MESH_ID_LEN + 1];
	char service[MESH_ID_LEN + 1]; /* of a task, else "" */
};

struct alarm {
	int64_t at;
	char id[MESH_ID_LEN + 1];
};

struct orch {
	struct store *s;
	struct mesh_rng *rng;
	struct sched *sched;
	struct alloc *alloc;
	struct VEC(struct feature_ctx) features;
	uint64_t learnt;      /* place of the last task that orch_learn has taken */
	bool knows;           /* it has taken all */
	struct map services;  /* id -> struct service_state */
	struct map dirty;     /* ids of services to check */
	struct map nets;      /* ids of networks to check */
	struct map fresh;     /* ids of new tasks to place */
	struct map waiting;   /* ids of tasks that could not be placed; tried again when something is freed */
	struct map absent;    /* node id -> struct absence (lost.c) */
	uint64_t verdicts;    /* how often the gone_ns of one has begun or ended */
	struct map questions; /* service id -> struct busy_question (busy.c) */
	bool may_ask;
	struct map loose;                   /* ids of tasks without a service that may have to be deleted */
	bool retry_waiting;                 /* all of them */
	size_t retries;                     /* how many of them are to be tried, from the first */
	struct map unallocated;             /* ids of services with an alloc_error */
	struct VEC(struct alarm) alarms;    /* a heap, earliest first; see service_state.queued */
	struct VEC(struct touched) touched; /* objects the last step changed */
	struct map touched_ids;
	const struct standby_ages *standby_ages; /* It may be NULL. */

	orch_zone_fn load_zone; /* NULL: only UTC */
	int64_t formers_at;     /* when to look for former addresses that have expired */
	int64_t homes_at; /* tasks wait for their homes until then (home.h); 0: that time begins; NEVER: it is over */
	uint64_t alloc_seen; /* alloc_changes when orch_networks_fill looked last */
	bool pods_move;      /* a pod has to move: its waiting task is tried again in the next step */
	struct map pods;     /* during orch_place: slot of a pod -> its first task that got a node; borrowed */
	/* during a step: */
	struct store_tx *tx;
	int64_t now;
	long budget;
	service_id overfilled_by; /* Its changes have made the command too large. It may be empty. */
};

/* CONTEXT_EACH(b, c, step) c->feature->step(c); */
#define CONTEXT_EACH(b, c, hook)                                                                                       \
	for (struct feature_ctx *c = (b)->features.data; c && c < (b)->features.data + (b)->features.len; c++)         \
		if (c->feature->hook)
