/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how far the tasks of a service are from its spec. Pure. */
#pragma once

#include "control/manager/store/store.h"

/* A rollout counts the tasks of the present spec, or of a job's present run, unless a field says otherwise. */
struct rollout {
	bool job;
	bool resting;     /* The service sleeps, or waits for the time of its schedule. */
	bool cancelled;   /* A later release or update has ended the job's run before it was done. */
	bool repeats;     /* A task has ended with 0, and the service is not done with that. */
	uint64_t wanted;  /* This many tasks should run or, for a job, complete. */
	uint64_t serving; /* This many tasks of any spec run. */
	uint64_t running, starting, complete;
	uint64_t begun;                 /* This many tasks of any spec run their program, or are starting it. */
	uint64_t unfinished;            /* This many tasks of any spec are yet to come up, complete or be replaced. */
	uint64_t unreached_tasks;       /* This many of those run, but clients do not reach them. */
	uint64_t stopping;              /* This many tasks are to stop, and still run their program. */
	int64_t settled_at;             /* A live task was last created, or changed its state, at this time. */
	int64_t changed_at;             /* The spec or a task last changed at this time. */
	const struct md_task *unplaced; /* This task waits for a node with an error. It may be NULL. */
	char unreached[300]; /* This says why clients do not reach a running task, which is then unfinished. */
	char awaited[300];   /* This says what is still to happen, although enough tasks may run. */
	const struct md_task *failure; /* This is the newest failed task of any spec. It may be NULL. */
};

#define ROLLOUT_IGNORE_FAILURES INT64_MAX

/* Failures before the time `since` do not count. With ROLLOUT_IGNORE_FAILURES, none does. */
struct rollout rollout_of(const struct store *s, const struct md_service *svc, int64_t since);
uint64_t rollout_done(const struct rollout *o);
bool rollout_converged(const struct rollout *o);
/* Returns true if the tasks have been up for the service's monitor time, or its update has completed. */
bool rollout_is_stable(const struct rollout *o, const struct md_service *svc, int64_t now);
/* Returns true if a task has failed, and no other one is going to start. */
bool rollout_has_given_up(const struct rollout *o, int64_t now);
/* Returns what holds the tasks up, or "" if nothing is known. */
const char *rollout_obstacle(const struct rollout *o);
int64_t rollout_monitor(const struct md_service *svc);

/* Returns true if the service's update or rollback is paused. */
bool service_update_is_paused(const struct md_service *svc);
/* Returns true if the service runs as its spec says. A job must have completed, or wait for its schedule. */
bool service_is_up(const struct store *s, const struct md_service *svc, int64_t now);
/*
 * Returns true if all tasks that the service should have now run, whatever its last update did. After a recent failure they
 * must have stayed up for a moment. Fills in o.
 */
bool service_runs(const struct store *s, const struct md_service *svc, int64_t now, struct rollout *o);
/* Returns true if the service is up with tasks that ran before the time `since` and are not new, and no other is left to stop. */
bool service_kept_its_tasks(const struct store *s, const struct md_service *svc, int64_t since, int64_t now);
/* Returns true for a job in the middle of a run, which a new spec would interrupt. svc may be NULL. */
bool job_is_running(const struct store *s, const struct md_service *svc);
/* A cancelled job gets no further attempt after a failure. */
bool job_is_cancelled(const struct md_service *svc);
/* Returns true for a job without a schedule whose run has failed for good, or was cancelled before its end. */
bool job_has_failed(const struct store *s, const struct md_service *svc);
/* The condition is an enum md_condition. */
bool rollout_meets(const struct rollout *o, int condition);
