/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's polls, deploys and posts for stacks that follow a repository. */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/api/common/notice.h"
#include "control/effects/jobs.h"
#include "control/features/follow/fetch.h"
#include "control/features/follow/webhook.h"
#include "control/model/json.h"
#include "control/model/wire/tasks.h"

#define RETRY_NS (60 * NS_PER_SEC) /* after a fetch that has failed, if the interval is longer */

enum job_kind { JOB_POLL, JOB_DEPLOY, JOB_POST, JOB_KIND_MAX };
static const struct {
	unsigned at_once, minutes;
} limits[JOB_KIND_MAX] = { [JOB_POLL] = { 16, 1 }, [JOB_DEPLOY] = { 3, 60 }, [JOB_POST] = { 8, 1 } };

/* Runs one job at a time. */
struct queue {
	struct job *job;
	enum job_kind kind;
	unsigned *count; /* of the jobs of that kind */
	bool in_tx;      /* the job's result is in the transaction under way */
	int64_t due;
};

struct stack {
	struct queue fetch, post;
	struct webhook_event event; /* of the post */
};

struct follower {
	struct map stacks; /* id of the md_follow -> struct stack */
	unsigned jobs[JOB_KIND_MAX];
};

static void drop(struct queue *q)
{
	if (q->job)
		--*q->count;
	job_free(TAKE(q->job));
	q->in_tx = false;
}

/* False: it is too early, or too many of its kind run. */
static bool start(struct runner *r, struct queue *q, enum job_kind kind, const struct md_follow *f)
{
	static const char *const fetch[] = { "meshctl", "stack", "follow-job", NULL };
	static const char *const post[] = { "mesh-registry", "post", NULL };
	struct follower *l = r->data;
	if (q->due > r->now)
		runner_due(r, q->due);
	if (q->due > r->now || l->jobs[kind] == limits[kind].at_once)
		return false;

	CLEAN_FREE char *folder = xasprintf("%s/checkout", r->env->run_dir);
	struct buf input = { 0 };
	struct mesh_err err = { 0 };
	const struct job_spec spec = { kind == JOB_POST ? post : fetch, .seconds = 60 * limits[kind].minutes,
		                       .input = &input };
	int rc = kind == JOB_POST ? webhook_input(r->env->store, f, &input, &err)
	                          : follow_job_input(r->env->store, f, folder, &input, &err);
	*q = (struct queue){ rc ? job_refused(r, err.msg) : job_spawn(r, &spec), kind, &l->jobs[kind], .due = q->due };
	++*q->count;
	buf_fini_secret(&input);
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
	if (start(r, q, follow_builds(&f->status) ? JOB_DEPLOY : JOB_POLL, f))
		q->due = r->now + f->repository->interval;
}

static void pass_post(struct runner *r, struct stack *s, const struct md_follow *f, struct store_tx *tx)
{
	struct queue *q = &s->post;
	if (q->job && q->job->ended) {
		webhook_posted(tx, f, &s->event, q->job->error);
		q->in_tx = true;
		q->due = q->job->error ? r->now + notice_delay_ns(f->notify) : 0;
	}
	if (!q->job && webhook_next(r->env->store, f, &s->event))
		start(r, q, JOB_POST, f);
}

static void pass(struct runner *r, struct store_tx *tx)
{
	struct follower *l = r->data;
	STORE_EACH(r->env->store, STORE_FOLLOW, struct md_follow, f) {
		struct stack *s = MAP_ENSURE(&l->stacks, f->meta.id, struct stack);
		if (r->set_back)
			s->fetch.due = s->post.due = 0;
		pass_post(r, s, f, tx);
		pass_fetch(r, &s->fetch, f, tx);
	}
}

static void settle(struct runner *r, struct queue *q, bool applied)
{
	if (!q->in_tx)
		return;
	q->in_tx = false;
	if (applied)
		drop(q);
	r->due = 0;
}

static void settled(struct runner *r, bool applied)
{
	MAP_FOREACH(&((struct follower *)r->data)->stacks, e) {
		struct stack *s = e->value;
		settle(r, &s->fetch, applied);
		settle(r, &s->post, applied);
	}
}

/* ---- news ---- */

/* The repository of a pushed stack is polled as soon as its present job has ended. */
static void on_status(struct runner *r, const struct wire_status *status)
{
	struct follower *l = r->data;
	for (size_t i = 0; i < status->pushed.n; i++) {
		const struct md_follow *f = store_by_name(r->env->store, STORE_FOLLOW, status->pushed.v[i]);
		if (f)
			MAP_ENSURE(&l->stacks, f->meta.id, struct stack)->fetch.due = r->due = 0;
	}
}

static void stack_free(struct stack *s)
{
	drop(&s->fetch);
	drop(&s->post);
	free(s);
}

static void on_changed(struct stack *s, const struct md_follow *was, const struct md_follow *is)
{
	const struct md_follow_status *st = &is->status;
	bool entered = was->status.state != st->state || !streq(was->status.commit, st->commit);
	if (was->generation != is->generation)
		drop(&s->fetch);
	if (was->generation != is->generation || (follow_builds(st) && !follow_builds(&was->status)))
		s->fetch.due = 0;
	if (!is->notify || !is->notify->attempts)
		s->post.due = 0;
	if (entered && is->repository)
		log_info("a followed stack has a new state stack=%s state=%s commit=%.12s", is->stack,
		         md_follow_state_names.names[st->state], st->commit ?: "");
	if (st->fetch_error && !was->status.fetch_error)
		log_warn("cannot fetch the repository of a stack; trying again stack=%s reason=\"%s\"", is->stack,
		         st->fetch_error);
}

static void on_event(struct runner *r, const struct store_event *ev)
{
	struct follower *l = r->data;
	const struct md_follow *was = ev->object == STORE_FOLLOW ? ev->old : NULL;
	struct stack *s = was ? map_get(&l->stacks, was->meta.id) : NULL;
	if (s && ev->new)
		on_changed(s, was, ev->new);
	else if (s)
		stack_free(map_del(&l->stacks, was->meta.id));
	if (ev->object == STORE_FOLLOW || (ev->object == STORE_RELEASE && l->stacks.count))
		r->due = 0;
}

static void close_all(struct runner *r)
{
	map_fini_with(&((struct follower *)r->data)->stacks, stack_free);
}

const struct feature_jobs follow_jobs = { sizeof(struct follower), .pass = pass,         .close = close_all,
	                                  .settled = settled,      .on_event = on_event, .on_status = on_status };
