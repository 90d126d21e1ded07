/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how far the tasks of a service are from its spec. Pure. */
#pragma once

#include "control/manager/store/store.h"

/* Except for serving, it counts only tasks of the present spec, or of a job's present run. */
struct rollout {
	bool job;
	bool resting;     /* it sleeps, or waits for the time of its schedule */
	bool cancelled;   /* a job whose run a later intent has ended before it was done */
	uint64_t wanted;  /* tasks that run, or completions of a job */
	uint64_t serving; /* running tasks of any spec */
	uint64_t running, starting, complete;
	uint64_t begun;                 /* tasks of any spec whose program runs, or is being started */
	uint64_t unfinished;            /* tasks of any spec that are on their way up, or are still to be replaced */
	int64_t changed_at;             /* the last change of the spec, or of a task */
	const struct md_task *unplaced; /* one that waits with an error; may be NULL */
	char unreached[300];            /* why clients do not reach one that runs, which then counts as unfinished */
	const struct md_task *failure;  /* the newest, of any spec; may be NULL */
};
/* Failures before since do not count. */
struct rollout rollout_of(const struct store *s, const struct md_service *svc, int64_t since);
uint64_t rollout_done(const struct rollout *o);
bool rollout_converged(const struct rollout *o);
/* Have its tasks been up for its monitor time, or has its update said so? */
bool rollout_is_stable(const struct rollout *o, const struct md_service *svc, int64_t now);
int64_t rollout_monitor(const struct md_service *svc);
/* Does it run as its spec says? Of a job: has it completed, or does it wait for its schedule? */
bool service_is_up(const struct store *s, const struct md_service *svc, int64_t now);
/* Is it a job in the middle of a run, which a new spec would interrupt? svc may be NULL. */
bool job_works(const struct store *s, const struct md_service *svc);
/* May a failure of its run get no further attempt? */
bool job_is_cancelled(const struct md_service *svc);
/* Is it a job without a schedule whose run has failed for good, or has been cancelled before its end? */
bool job_has_failed(const struct store *s, const struct md_service *svc);
/* condition: enum md_condition */
bool rollout_meets(const struct rollout *o, int condition);
