/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: one service as a step sees it: its tasks, sorted into slots, and the limits of its update. */
#pragma once

#include "control/manager/orchestrator/gate/census.h"
#include "control/manager/orchestrator/gate/pace.h"
#include "control/manager/orchestrator/step/serving.h"
#include "control/manager/orchestrator/step/update_config.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/objects/service.h"

struct view {
	const struct md_task *t;
	const struct md_node *node; /* NULL if not placed, or if the node was removed */
	size_t order;
	bool deleted; /* t may be invalid then */
	bool lost;    /* its node is removed, or absent for longer than the service waits; set by slots_sort_out */
	bool held;    /* it must not run twice, and its node cannot be told to stop it; set with lost */
	bool kept;    /* a job or a feature needs it in the history */
	bool waits;   /* the gate has refused its stop in this step */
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
	bool surplus;          /* scaling in removes it when the gate allows that */
	enum slot_phase phase; /* in the current update */
	int wakes; /* if a feature sets it: the desired state of its next task, whatever the restart policy says */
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
	bool untried; /* The first new task has yet to outlast the monitor period. */
	const struct md_update_config *config;
	struct pace pace;
	struct census census; /* It is zero without mesh.ready. */
	/* Of the tasks that are outdated, or leave their nodes, these go first (gate/gate.h). They may be NULL. */
	const struct md_task *first_outdated, *first_leaving;
	char *waits; /* what the update waits for, or NULL */
	enum md_wait_reason waits_reason;
	int64_t wake;
};

#define SLOT_KEY_MAX 48
/* A key for maps of slots: the number, or for a global service the node. Returns out. */
const char *slot_key(uint64_t num, const char *node, char out[SLOT_KEY_MAX]);
/* Returns the task for editing. The view shows the changes. */
struct md_task *view_edit(struct reconcile *rec, struct view *v);
/* Moves the slot to another phase of the update. */
void slot_enter(struct reconcile *rec, struct slot *s, enum slot_phase phase);
void wake_at(struct reconcile *rec, int64_t when);
/* May the node get a new task of the service? */
bool node_takes(const struct reconcile *rec, const struct md_node *n);
