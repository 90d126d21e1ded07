/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's polls, deploys and posts for stacks that follow a repository. */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/effects/jobs.h"
#include "control/features/follow/fetch.h"
#include "control/features/follow/webhook.h"
#include "control/model/json.h"
#include "control/model/wire/tasks.h"

#define RETRY_NS (60 * NS_PER_SEC) /* A failed fetch is repeated after this time at the latest. */

enum job_kind { JOB_POLL, JOB_DEPLOY, JOB_KIND_MAX };
static const struct {
	unsigned at_once, seconds;
} limits[JOB_KIND_MAX] = {
	[JOB_POLL] = { .at_once = 16, .seconds = 60 },
	[JOB_DEPLOY] = { .at_once = 3, .seconds = 3600 },
};

/* The queue of a stack runs one job at a time. */
struct queue {
	struct job *job;
	enum job_kind kind;
	unsigned *count; /* This points to the follower's counter for the job's kind. */
	bool in_tx;      /* The job's result is in the transaction under way. */
	int64_t due;
};

struct follower {
	struct map stacks; /* This maps the id of an md_follow to its struct queue. */
	unsigned jobs[JOB_KIND_MAX];
};

static void drop_job(struct queue *q)
{
	if (q->job)
		(*q->count)--;
	job_free(TAKE(q->job));
	q->in_tx = false;
}

static struct job *spawn(struct runner *r, enum job_kind kind, const struct md_follow *f)
{
	static const char *const argv[] = { "meshctl", "stack", "follow-job", NULL };
	struct buf input = { 0 };
	const struct job_spec spec = { argv, .seconds = limits[kind].seconds, .input = &input };
	struct mesh_err err = { 0 };

	CLEAN_FREE char *folder = xasprintf("%s/checkout", r->env->run_dir);
	int rc = follow_job_input(r->env->store, f, folder, &input, &err);
	struct job *job = rc ? job_refused(r, err.msg) : job_spawn(r, &spec);
	buf_fini_secret(&input);
	return job;
}

/* Returns false if the job is not due yet, or too many of its kind run. */
static bool start(struct runner *r, struct queue *q, enum job_kind kind, const struct md_follow *f)
{
	struct follower *follower = r->data;
	if (q->due > r->now) {
		runner_due(r, q->due);
		return false;
	}
	if (follower->jobs[kind] == limits[kind].at_once)
		return false;

	q->job = spawn(r, kind, f);
	q->kind = kind;
	q->in_tx = false;
	q->count = &follower->jobs[kind];
	(*q->count)++;
	return true;
}

/* ---- the leader's passes ---- */

static void read_result(const struct queue *q, struct follow_result *out)
{
	struct job *j = q->job;
	if (j->error)
		*out = (struct follow_result){ .error = xstrdup(j->error),
			                       .final = j->code == UV_ETIMEDOUT && q->kind == JOB_DEPLOY };
	else if (md_json_decode(&follow_result_schema, out, buf_str(&j->out), j->out.len, NULL, NULL))
		str_set(&out->error, "the answer of the leader's child program cannot be read");
	out->log = xstrdup(buf_str(&j->log));
}

static void pass_fetch(struct runner *r, struct queue *q, const struct md_follow *f, struct store_tx *tx)
{
	if (q->job && q->job->ended) {
		SCH_LOCAL(follow_result, result);
		read_result(q, &result);
		follow_job_ended(tx, f, &result);
		q->in_tx = true;
		if (result.error)
			q->due = MIN(q->due, r->now + RETRY_NS);
	}

	if (!q->in_tx && f->status.state == MD_FOLLOW_DEPLOYING && f->status.release)
		follow_await_release(tx, f);
	if (q->job || !f->repository || f->status.state == MD_FOLLOW_SUSPENDED)
		return;

	enum job_kind kind = follow_builds(&f->status) ? JOB_DEPLOY : JOB_POLL;
	if (start(r, q, kind, f))
		q->due = r->now + f->repository->interval;
}

static void pass(struct runner *r, struct store_tx *tx)
{
	struct follower *follower = r->data;
	STORE_EACH(r->env->store, STORE_FOLLOW, struct md_follow, f) {
		struct queue *q = MAP_ENSURE(&follower->stacks, f->meta.id, struct queue);
		if (r->set_back)
			q->due = 0;
		if (!follow_is_held(r->env->store, f))
			pass_fetch(r, q, f, tx);
	}
}

static void posts(struct runner *r, struct posts *out)
{
	STORE_EACH(r->env->store, STORE_FOLLOW, struct md_follow, f)
		webhook_next(r->env->store, f, out);
}

static bool posted(struct runner *, struct store_tx *tx, const struct post *p, const char *error, bool last)
{
	webhook_posted(tx, p, error, last);
	return true;
}

static void settle(struct runner *r, struct queue *q, bool applied)
{
	if (!q->in_tx)
		return;

	q->in_tx = false;
	if (applied)
		drop_job(q);
	r->due = 0;
}

static void settled(struct runner *r, bool applied)
{
	struct follower *follower = r->data;
	MAP_FOREACH(&follower->stacks, e)
		settle(r, e->value, applied);
}

/* ---- news ---- */

/* The repository of a pushed stack is polled as soon as its present job has ended. */
static void on_status(struct runner *r, const struct wire_status *status)
{
	struct follower *follower = r->data;
	for (size_t i = 0; i < status->pushed.n; i++) {
		const struct md_follow *f = store_by_name(r->env->store, STORE_FOLLOW, status->pushed.v[i]);
		if (!f)
			continue;

		struct queue *q = MAP_ENSURE(&follower->stacks, f->meta.id, struct queue);
		q->due = 0;
		r->due = 0;
	}
}

static void queue_free(struct queue *q)
{
	drop_job(q);
	free(q);
}

static void on_changed(struct queue *q, const struct md_follow *old, const struct md_follow *new)
{
	const struct md_follow_status *st = &new->status;
	bool state_changed = old->status.state != st->state || !streq(old->status.commit, st->commit);
	bool interrupted = old->generation != new->generation;
	bool begins_build = follow_builds(st) && !follow_builds(&old->status);

	if (interrupted)
		drop_job(q);
	if (interrupted || begins_build)
		q->due = 0;

	if (state_changed && new->repository)
		log_info("a followed stack has a new state stack=%s state=%s commit=%.12s", new->stack,
		         md_follow_state_names.names[st->state], st->commit ?: "");
	if (st->fetch_error && !old->status.fetch_error)
		log_warn("cannot fetch the repository of a stack; trying again stack=%s reason=\"%s\"", new->stack,
		         st->fetch_error);
}

static void on_event(struct runner *r, const struct store_event *ev)
{
	struct follower *follower = r->data;
	if (ev->object == STORE_RELEASE && follower->stacks.count)
		r->due = 0;
	if (ev->object != STORE_FOLLOW)
		return;

	r->due = 0;
	const struct md_follow *old = ev->old;
	struct queue *q = old ? map_get(&follower->stacks, old->meta.id) : NULL;
	if (!q)
		return;

	if (ev->new)
		on_changed(q, old, ev->new);
	else
		queue_free(map_del(&follower->stacks, old->meta.id));
}

static void close_all(struct runner *r)
{
	struct follower *follower = r->data;
	map_fini_with(&follower->stacks, queue_free);
}

const struct feature_jobs follow_jobs = {
	.size = sizeof(struct follower),
	.pass = pass,
	.close = close_all,
	.settled = settled,
	.on_event = on_event,
	.on_status = on_status,
	.posts = posts,
	.posted = posted,
};
