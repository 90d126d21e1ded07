/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: runs the jobs of all features while this manager leads. A job is a child program, or a call to nodes. When one
 *       ends, its feature gets a pass, and finds the result there. The store says what is to do, so the next leader
 *       repeats what this one has not finished.
 * Loop: libuv. All times are of the wall clock.
 */
#pragma once

#include "control/effects/post.h"
#include "control/findings/finding.h"
#include "control/manager/feature/feature.h"
#include "control/model/wire/wire.h"
#include "control/process/child_uv.h"
#include "control/rpc/ask.h"

/* All is borrowed. */
struct jobs_env {
	uv_loop_t *loop;
	struct store *store;
	struct orch *orch;
	struct disp *disp;
	struct mux *mux;
	struct mesh_rng *rng;
	const char *run_dir, *shim, *socket;
	const char *acme_dns_program; /* may be NULL */
	bool public_acme;
	void (*wake_at)(void *arg, int64_t at); /* asks for a pass of the leader */
	void *arg;
	const char *state_dir;
	struct api *const *api; /* What it points to may be NULL. */
};

/* The jobs of one feature. */
struct runner {
	const struct jobs_env *env;
	const struct feature_jobs *hooks;
	int64_t due;         /* when it needs a pass; any hook may lower it. 0: now, as at first and after a refusal */
	int64_t now;         /* of its last pass */
	bool set_back;       /* the clock was set back before that pass */
	bool in_tx;          /* the transaction under way has that pass */
	void *data;          /* its own state: hooks.size bytes, zero at first */
	struct map webhooks; /* These belong to webhooks.h. */
};

struct feature_jobs {
	size_t size;
	bool every_pass;     /* its jobs follow from the orchestrator's steps */
	bool rests_in_drill; /* It gets no pass during a drill (control/manager/store/restoring.h). */
	bool outlasts_log;   /* It also gets passes while a write to the log hangs. Their transactions are dropped. */
	/* Puts results into tx, and starts jobs. due is INT64_MAX when it begins. */
	void (*pass)(struct runner *r, struct store_tx *tx);
	/* Frees all its jobs. */
	void (*close)(struct runner *r);
	/* These may be NULL. applied: of the transaction of its last pass. */
	void (*settled)(struct runner *r, bool applied);
	void (*on_event)(struct runner *r, const struct store_event *ev);
	void (*on_status)(struct runner *r, const struct wire_status *status);
	void (*check)(const struct runner *r, struct findings *out);

	/* Adds the oldest post of each of its webhooks that has one (webhooks.h). It is called before each pass. */
	void (*posts)(struct runner *r, struct posts *out);
	/*
	 * Takes the result of an attempt. error is NULL if the receiver has taken the post, and last says that no attempt follows.
	 * Returns true if it has put that into tx. It then gets the result again unless tx is applied.
	 */
	bool (*posted)(struct runner *r, struct store_tx *tx, const struct post *p, const char *error, bool last);
};

static inline void runner_due(struct runner *r, int64_t at)
{
	r->due = MIN(r->due, at);
}

/* Asks for a pass from outside a hook. */
static inline void runner_wake(struct runner *r)
{
	r->due = 0;
	r->env->wake_at(r->env->arg, 0);
}

/* ---- for the leader; "all" may be NULL ---- */

struct jobs *jobs_open(const struct jobs_env *env);
void jobs_close(struct jobs *all);
/* Returns when the next pass is due. jobs_settled must follow. */
int64_t jobs_pass(struct jobs *all, struct store_tx *tx);
/* This is for the time between those two calls, if it is long. The caller drops tx. */
void jobs_pass_without_log(struct jobs *all, struct store_tx *tx);
void jobs_settled(struct jobs *all, bool applied);
void jobs_status(struct jobs *all, const struct wire_status *status);
void jobs_check(const struct jobs *all, struct findings *out);

/* ---- for features ---- */

struct job_spec {
	const char *const
		*argv; /* "meshctl" gets the daemon's socket; it and "mesh-registry" are found beside mesh-shim */
	bool in_shim;  /* argv[0] is a mode of mesh-shim */
	unsigned seconds;
	size_t out_bytes;        /* as in struct child_spec */
	const struct buf *input; /* the whole standard input, which may hold secrets; else: */
	bool asks;               /* it stays open for job_write */
	const char *folder;      /* is removed when the program has ended; may be NULL */
	child_line on_line;      /* may be NULL */
	void *arg;
};

struct job {
	bool ended;
	char *error;         /* NULL: the program has succeeded, or all nodes have answered */
	int code;            /* of child_done */
	struct buf out, log; /* standard output and error */
	struct map records;  /* node id -> struct buf, its last record */
	/* The rest is the runner's. */
	struct runner *runner; /* NULL: it was freed, and waits for its program's end */
	struct job_spec spec;
	char *folder;
	struct child *child;
	struct rpc_ask *ask;
};

struct job *job_spawn(struct runner *r, const struct job_spec *spec);
struct job *job_ask(struct runner *r, const struct rpc_question *q);
/* A job that has ended before it could begin. */
struct job *job_refused(struct runner *r, const char *why);
void job_write(struct job *j, const char *text);
/* Kills its program. The job ends a moment later. */
void job_cancel(struct job *j);
/* Also cancels it. j may be NULL. */
void job_free(struct job *j);
