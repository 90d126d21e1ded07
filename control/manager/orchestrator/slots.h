/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decisions about one service: its tasks are sorted into slots (a number for replicated services, a node for
 *       global ones), and each slot is decided on its own.
 *
 * A decision depends only on the slot's tasks, not on what created them:
 *   dead task (ended, still wanted)       -> gets the desired state SHUTDOWN; the restart policy decides what follows
 *   good task (current spec, usable node) -> the others are stopped once it is prepared, with start-first once it is up
 *   only outdated tasks                   -> get a successor when the update's limit allows it
 *   only tasks on unusable nodes          -> replaced now; a lost one, or a job's, if the restart policy allows it
 *   a task on a machine that shuts down   -> stays until its successor is up, or stops last (leaving.h)
 * A task that must wait (restart delay, old task still there) is created with the desired state READY. Its node pulls
 * the image and checks the mounts; then it is prepared. It gets RUNNING when its time has come.
 */
#pragma once

#include "control/manager/orchestrator/state.h"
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
	int64_t wake;
};

#define SLOT_KEY_MAX 48
/* A key for maps of slots: the number, or for a global service the node. Returns out. */
const char *slot_key(uint64_t num, const char *node, char out[SLOT_KEY_MAX]);
void reconcile_init(struct reconcile *rec, struct orch *orch, struct service_state *m, const struct md_service *svc,
                    const char *id);
void reconcile_fini(struct reconcile *rec);
/* Stops dead tasks, deletes those without a use, and fills in the fields of each slot. */
void slots_sort_out(struct reconcile *rec);
/* Creates, starts and stops tasks of one slot. */
void slot_decide(struct reconcile *rec, struct slot *s);
void view_set_desired(struct reconcile *rec, struct view *v, int desired);
/* How well a task serves, worst first. Whatever counts or orders tasks goes by this. */
enum serving {
	SERVING_NOT,     /* it does not run, or the nodes do not know yet that it does */
	SERVING_EJECTED, /* it has failed at a port, and other tasks have its clients */
	SERVING_FAILS,   /* it refuses or hangs, but is a standby, or no other task can take its clients */
	SERVING_STALLED,
	SERVING_WELL,
};
enum serving task_serving(const struct md_task *t);
static inline bool task_up(const struct md_task *t)
{
	return task_serving(t) > SERVING_EJECTED;
}
/* Should it run, and has its node begun to start it? */
bool task_started(const struct md_task *t);
/* Does the node take new tasks? Does it keep those that it has? */
bool node_usable(const struct md_node *n);
bool node_keeps_tasks(const struct md_node *n);
/* Does an earlier task of the slot, which must stop, still run? */
bool still_stopping(const struct slot *s);
/* Creates a task in the slot. replaced: the task that it restarts, which counts as an attempt, or NULL. */
void slot_create(struct reconcile *rec, struct slot *s, int desired, const struct md_task *replaced);
void reap_history(struct reconcile *rec);
void wake_at(struct reconcile *rec, int64_t when);
