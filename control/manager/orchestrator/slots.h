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
 * A task that must wait (restart delay, old task still there) is created with the desired state READY. Its node pulls
 * the image and checks the mounts; then it is prepared. It gets RUNNING when its time has come.
 */
#pragma once

#include "control/manager/orchestrator/brain_impl.h"
#include "control/model/cron.h"

struct view {
	const struct md_task *t;
	const struct md_node *node; /* NULL if not placed, or if the node was removed */
	size_t order;
	bool deleted; /* t may be invalid then */
	bool lost;    /* its node is removed, or absent for longer than the service waits; set by slots_sort_out */
	bool kept;    /* a feature needs it in the history */
};

struct slot {
	struct view *v; /* oldest first; part of look.views */
	size_t n;
	uint64_t num;
	const char *node;      /* of a global service, else "" */
	struct view *good;     /* wanted, on a usable node, with the current spec */
	struct view *outdated; /* wanted, on a usable node, with another spec */
	struct view *stranded; /* wanted, on an unusable node, or moving */
	struct view *last;     /* the newest task that is not to be removed, or NULL */
	bool live;             /* has a task that is not to be removed */
	bool down;             /* stranded is lost */
	bool moving;           /* stranded is being moved by a rebalance and stays until its successor is up */
	bool finished;         /* needs no task: the restart policy ends it, or its node takes none */
	bool given_up;         /* finished by the restart policy */
	bool failed;           /* a task of this update ended by itself here */
	int wakes; /* if a feature sets it: the desired state of its next task, whatever the restart policy says */
};

struct look {
	struct brain *b;
	struct bservice *m;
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

/* ---- slots.c ---- */
#define SLOT_KEY_MAX 48
/* A key for maps of slots: the number, or for a global service the node. Returns out. */
const char *slot_key(uint64_t num, const char *node, char out[SLOT_KEY_MAX]);
void look_open(struct look *l, struct brain *b, struct bservice *m, const struct md_service *svc, const char *id);
void look_close(struct look *l);
/* Stops dead tasks, deletes those without a use, and fills in the fields of each slot. */
void slots_sort_out(struct look *l);
/* Creates, starts and stops tasks of one slot. */
void slot_decide(struct look *l, struct slot *s);
void view_set_desired(struct look *l, struct view *v, int desired);
bool task_up(const struct md_service *svc, const struct md_task *t);
/* Should it run, and has its node begun to start it? */
bool task_started(const struct md_task *t);
bool node_keeps_tasks(const struct md_node *n);
/* Does an earlier task of the slot, which must stop, still run? */
bool still_stopping(const struct look *l, const struct slot *s);
/* Creates a task in the slot. replaced: the task that it restarts, which counts as an attempt, or NULL. */
void slot_create(struct look *l, struct slot *s, int desired, const struct md_task *replaced);
void reap_history(struct look *l);
void wake_at(struct look *l, int64_t when);

/* ---- restart.c ---- */
/* Did it end without being told to? */
bool ended_by_itself(const struct md_task *t);
/* May the slot's last task, which ended by itself, be restarted? */
bool restart_allowed(struct look *l, const struct slot *s);
/* How many restarts the task's slot gets; 0: any number. */
uint64_t restart_attempts(const struct md_task *t);
/* May another task follow t, which has ended or is lost? */
bool restart_follows(struct look *l, const struct slot *s, const struct md_task *t);
void restart_note(struct look *l, const struct slot *s, const struct md_task *replaced);
/* When the restart delay of a task with the desired state READY is over. */
int64_t restart_time(const struct look *l, const struct slot *s, const struct view *v);
/* When a task with the desired state READY may run; NEVER: not before an event. */
int64_t release_time(const struct look *l, const struct slot *s, const struct view *v);

/* ---- busy.c ---- */
/* Have the nodes said which tasks of the service are at work? If not, they are asked, and a step follows. */
bool busy_known(struct look *l);
enum md_busy busy_of(const struct look *l, const struct md_task *t);

/* ---- lost.c ---- */
/* Sets view.lost. */
void lost_mark(struct look *l);
/* Is the task's node absent, and does the service still wait for it? v may be NULL. */
bool lost_awaited(const struct view *v);
/* A lost task is replaced: the other services of its pod are checked too. */
void lost_tell_pod(struct look *l);
/* What the restart policy makes of the slot's stranded task. */
enum lost_task { LOST_REPLACE, LOST_KEEP /* it stays wanted, and may finish */, LOST_STOP /* without a successor */ };
enum lost_task lost_decide(struct look *l, const struct slot *s);
/* v's node is removed. If no other task may follow it, ends it as ORPHANED, so that the slot remembers, and returns true. */
bool lost_keep_history(struct look *l, struct slot *s, struct view *v);
/* Did lost_keep_history end it? */
bool lost_with_node(const struct md_task *t);
/* The slot has no wanted task. Was the last one given up, and may no other follow? */
bool lost_ends_slot(struct look *l, const struct slot *s);

/* ---- updater.c ---- */
/* Does a new task of the service run beside the one that it replaces? */
bool update_starts_first(const struct md_service *s);
/* Reads the state of the update, and starts one if tasks are outdated. */
void update_before(struct look *l);
/* Called for a wanted task that has ended: a failure may pause the update or roll it back. */
void update_saw_end(struct look *l, const struct md_task *t);
/* Counts how many slots may be replaced now; after slots_sort_out. */
void update_count(struct look *l);
/* The slot's last task has the new spec and has ended. Does a resumed update try again, whatever the restart policy says? */
bool update_retries(const struct look *l, const struct slot *s);
/* Completes the update if all slots run the new spec. Pauses it if the rest never will. */
void update_after(struct look *l);

/* ---- pods.c ---- */
/* Have the tasks that the service's label names started in this slot? */
bool pod_may_start(struct brain *b, const struct md_service *s, const struct slot *slot);

/* ---- timed.c ---- */
/* Begins a run of a job with mesh.cron if its time has come. busy: the last run still goes on. */
void timed_decide(struct look *l, const struct md_cron *c, bool busy);

/* ---- rebalance.c ---- */
void rebalance_decide(struct look *l);

/* ---- modes.c ---- */
/* May the node get a new task of the service? */
bool node_takes(const struct look *l, const struct md_node *n);
void replicated_decide(struct look *l);
void global_decide(struct look *l);
void job_decide(struct look *l);
