/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   runs the daemon's blocking work on threads. Each queue has its own, so no queue waits for another.
 * Owner:  a request is part of its owner's struct, like one of libuv, and the owner cancels it when it goes. An owner of
 *         many requests has a group. A request keeps its loop alive until done.
 * Thread: the loop's, unless a function says otherwise. The threads handle no signals.
 */
#pragma once

#include <stdatomic.h>
#include <uv.h>

#include "base/core/map.h"

/* work_uv.c has the number of threads and the deadline of each. */
enum work_queue {
	WORK_RAFT_LOG,   /* appends */
	WORK_RAFT_FILES, /* snapshots and spare segments */
	WORK_DISK,       /* the node's own directories */
	WORK_CPU,        /* computations, and reads of the kernel's tables */
	WORK_USER,       /* a user's paths, and processes that may wait for one: these may hang for ever */
	WORK_STREAM,     /* runs until its owner tells it to end */
	WORK_QUEUE_MAX
};

struct work;
typedef void (*work_fn)(struct work *w);
/*
 * Is called once, in a later callback of the loop. status 0: run has returned. MESH_E_CLOSED (cancelled), MESH_E_TIMEOUT,
 * -errno (no thread): run was not called, or is abandoned. It may free or start again a request that has no release.
 */
typedef void (*work_done_fn)(struct work *w, int status);

struct work_group {
	uv_loop_t *loop;
	void (*on_idle)(struct work_group *g); /* after the last done; it may free g */
	struct VEC(struct work *) requests;    /* those whose done is still to be called */
	size_t pending;                        /* those whose done has not returned */
};

struct work {
	/* The owner sets or zeroes these four before the start. */
	uint64_t timeout_ms; /* from the start; 0: the queue's */
	const char *key;     /* requests with one key run in turn, so a path that hangs takes one thread; borrowed */
	/*
	 * With release, a cancel or the deadline abandons a running request: done does not wait for run, which must use only
	 * the request's own memory. release frees that, on any thread, when both have returned.
	 */
	work_fn release;
	uint64_t grace_ms; /* between a cancel and the abandonment */

	struct work_group *group; /* may be NULL */
	enum work_queue queue;
	work_fn run;
	work_done_fn done;
	enum { WORK_IDLE, WORK_WAITING, WORK_ADMITTED, WORK_RUNNING } state;
	bool active, abandoned;
	atomic_bool cancelled;
	int status, handles;
	uv_async_t ran;
	uv_timer_t deadline;
};

/* Calls run on a thread, then done. */
void work_start(uv_loop_t *loop, struct work *w, enum work_queue queue, work_fn run, work_done_fn done);
void work_group_start(struct work_group *g, struct work *w, enum work_queue queue, work_fn run, work_done_fn done);
/* A request that waits for a thread will not run. Nothing happens to one that is zeroed or has ended. */
void work_cancel(struct work *w);
void work_group_cancel(struct work_group *g);
/* Describes a status other than 0, and returns it. */
static inline int work_fail(struct mesh_err *err, int status, const char *doing)
{
	return mesh_fail(err, status, "%s: %s", doing,
	                 status == MESH_E_TIMEOUT  ? "timed out"
	                 : status == MESH_E_CLOSED ? "cancelled"
	                                           : "cannot start a thread");
}
/* For a run that can end early: was it cancelled, or has its deadline passed? */
static inline bool work_cancelled(const struct work *w)
{
	return w->cancelled;
}
