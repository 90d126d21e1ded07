/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: one service as a step sees it: its tasks, sorted into slots, and the limits of its update. */
#pragma once

#include "control/manager/orchestrator/step/serving.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/objects/service.h"

struct view {
	const struct md_task *t;
	const struct md_node *node; /* NULL if not placed, or if the node was removed */
	size_t order;
	bool deleted; /* t may be invalid then */
	bool lost;    /* its node is removed, or absent for longer than the service waits; set by slots_sort_out */
	bool kept;    /* a job or a feature needs it in the history */
};

struct slot {
	struct view *v; /* oldest first; part of reconcile.views */
	size_t n;
	uint64_t num;
	const char *node;      /* of a global service, else "" */
	struct view *good;     /* wanted, on a usable node, with the current spec */
	struct view *outdated; /* wanted, on a usable node, with another spec */
	struct view *stranded; /* wanted, on an unusable node, or moving */
	struct view *last;     /* the newest task that is not to be removed, or NULL */
	bool live;             /* has a task that is not to be removed */
	bool down;             /* stranded is lost, or its node cannot serve it any more */
	bool moving;           /* stranded is being moved by a rebalance and stays until its successor is up */
	bool finished;         /* needs no task: the restart policy ends it, or its node takes none */
	bool given_up;         /* finished by the restart policy */
	bool failed;           /* a task of this update ended by itself here */
	int wakes; /* if a feature sets it: the desired state of its next task, whatever the restart policy says */
};

/* These are numbers of slots (updates/readiness.h). */
struct ready_count {
	uint64_t slots;     /* They have a node. */
	uint64_t now;       /* They have a ready task. */
	uint64_t needed;    /* So many must be ready for the update to go on. */
	uint64_t first;     /* Their outdated task is not ready, and has no successor. */
	uint64_t replacing; /* The update waits for their new task. */
};

struct reconcile {
	struct orch *orch;
	struct service_state *m;
	const struct md_service *svc;
	enum md_service_mode mode;
	struct VEC(struct view) views;
	struct VEC(struct slot) slots;
	struct sched_matcher *match; /* matches nodes against the service's placement */
	bool one_version;            /* all tasks carry the service's spec version */
	bool created;                /* this step has created a task, which views and slots do not have */
	/* the current update: */
	bool updating, rolling_back, paused;
	const struct md_update_config *config;
	long allowed;        /* how many serving slots may be replaced now */
	long allowed_vacant; /* the same for slots where no task serves */
	long allowed_stops;  /* how many serving tasks may be stopped for a successor that is not up */
	struct ready_count ready;
	char *waits; /* the ready tasks or the member that it waits for, or NULL */
	int64_t wake;
};

#define SLOT_KEY_MAX 48
/* A key for maps of slots: the number, or for a global service the node. Returns out. */
const char *slot_key(uint64_t num, const char *node, char out[SLOT_KEY_MAX]);
void view_set_desired(struct reconcile *rec, struct view *v, int desired);
void wake_at(struct reconcile *rec, int64_t when);
/* May the node get a new task of the service? */
bool node_takes(const struct reconcile *rec, const struct md_node *n);
