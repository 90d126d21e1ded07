/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/follow/follower_uv.h"

#include "base/clock.h"
#include "base/log.h"
#include "control/features/follow/job.h"
#include "control/features/follow/webhook.h"
#include "control/model/json.h"
#include "control/process/helper_uv.h"

#define RETRY_NS (60 * NS_PER_SEC) /* after a fetch that has failed, if the interval is longer */

enum job_kind { JOB_POLL, JOB_DEPLOY, JOB_POST, JOB_KIND_MAX };
static const struct {
	unsigned at_once, minutes;
} limits[JOB_KIND_MAX] = { [JOB_POLL] = { 16, 1 }, [JOB_DEPLOY] = { 3, 60 }, [JOB_POST] = { 8, 1 } };

struct job {
	struct follower *owner; /* NULL: it was dropped, and waits for its child's end */
	enum job_kind kind;
	struct child *child; /* NULL: it has ended */
	struct follow_result result;
	struct webhook_event event;
	bool in_tx; /* the result is in the transaction under way */
};

/* Runs one job at a time. */
struct queue {
	struct job *job;
	int64_t due;
};

struct stack {
	struct queue fetch, post;
};

struct follower {
	struct follower_config config;
	struct map stacks; /* id of the md_follow -> struct stack */
	unsigned jobs[JOB_KIND_MAX];
	int64_t at;     /* of the next pass that has work; 0: at once */
	int64_t passed; /* when the last one was */
};

static void wake(struct follower *l)
{
	l->at = 0;
	l->config.wake_at(l->config.arg, 0);
}

/* ---- one job ---- */

static void job_free(struct job *j)
{
	sch_clear(&follow_result_schema, &j->result);
	free(j);
}

static void drop(struct queue *q)
{
	struct job *j = TAKE(q->job);
	if (!j)
		return;
	TAKE(j->owner)->jobs[j->kind]--;
	if (j->child)
		child_cancel(j->child);
	else
		job_free(j);
}

static void on_done(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	struct follow_result *r = &j->result;
	j->child = NULL;
	if (!j->owner) {
		job_free(j);
		return;
	}
	if (!code && j->kind != JOB_POST)
		code = md_json_decode(&follow_result_schema, r, buf_str(out), out->len, NULL, NULL);
	r->log = xstrdup(buf_str(errout));
	if (code) {
		free(r->error);
		r->final = code == UV_ETIMEDOUT && j->kind == JOB_DEPLOY;
		r->error = helper_failure(code, errout, limits[j->kind].minutes);
	}
	wake(j->owner);
}

static void run(struct job *j, const struct buf *input)
{
	CLEAN_FREE char *host = helper_host(j->owner->config.socket);
	const char *const fetch[] = { "meshctl", "--host", host, "stack", "follow-job", NULL };
	const char *const post[] = { "mesh-registry", "post", NULL };
	const struct child_spec spec = { { .argv = j->kind == JOB_POST ? post : fetch },
		                         .timeout_ms = limits[j->kind].minutes * UINT64_C(60000),
		                         .on_done = on_done,
		                         .arg = j };
	j->child = helper_run(j->owner->config.loop, j->owner->config.shim, spec, input);
}

/* False: it is too early, or too many of its kind run. */
static bool start(struct follower *l, struct queue *q, enum job_kind kind, const struct md_follow *f)
{
	if (q->due > l->passed && q->due < l->at)
		l->at = q->due;
	if (q->due > l->passed || l->jobs[kind] == limits[kind].at_once)
		return false;
	CLEAN_FREE char *folder = xasprintf("%s/checkout", l->config.run_dir);
	CLEAN_BUF struct buf input = { 0 };
	struct mesh_err err = { 0 };
	q->job = XNEW(struct job);
	*q->job = (struct job){ l, kind };
	l->jobs[kind]++;
	if (kind == JOB_POST ? webhook_input(l->config.store, f, &input, &err)
	                     : follow_job_input(l->config.store, f, folder, &input, &err)) {
		q->job->result.error = xstrdup(err.msg);
		l->at = 0;
	} else {
		run(q->job, &input);
	}
	mesh_wipe(input.data, input.len);
	return true;
}

/* ---- the leader's passes ---- */

static void pass_fetch(struct follower *l, struct queue *q, const struct md_follow *f, struct store_tx *tx)
{
	if (q->job && !q->job->child) {
		follow_job_ended(tx, f, &q->job->result);
		q->job->in_tx = true;
		if (q->job->result.error && q->due > l->passed + RETRY_NS)
			q->due = l->passed + RETRY_NS;
	}
	if (q->job || !f->repository || f->status.state == MD_FOLLOW_SUSPENDED)
		return;
	if (start(l, q, f->status.state == MD_FOLLOW_DEPLOYING ? JOB_DEPLOY : JOB_POLL, f))
		q->due = l->passed + f->repository->interval;
}

static void pass_post(struct follower *l, struct queue *q, const struct md_follow *f, struct store_tx *tx)
{
	struct webhook_event event;
	if (q->job && !q->job->child) {
		const char *error = q->job->result.error;
		unsigned before = f->notify ? f->notify->attempts : 0;
		webhook_posted(tx, f, &q->job->event, error);
		q->job->in_tx = true;
		q->due = error && before + 1 < WEBHOOK_ATTEMPTS ? l->passed + (NS_PER_SEC << 2 * before) : 0;
	}
	if (!q->job && webhook_next(l->config.store, f, &event) && start(l, q, JOB_POST, f))
		q->job->event = event;
}

int64_t follower_pass(struct follower *l, struct store_tx *tx)
{
	bool set_back = store_tx_now(tx) < l->passed;
	if (l->at > store_tx_now(tx) && !set_back)
		return l->at;
	l->passed = store_tx_now(tx);
	l->at = INT64_MAX;
	STORE_EACH(l->config.store, STORE_FOLLOW, struct md_follow, f) {
		struct stack *s = MAP_ENSURE(&l->stacks, f->meta.id, struct stack);
		if (set_back)
			s->fetch.due = s->post.due = 0;
		pass_post(l, &s->post, f, tx);
		pass_fetch(l, &s->fetch, f, tx);
	}
	return l->at;
}

static void settle(struct follower *l, struct queue *q, bool applied)
{
	if (!q->job || !q->job->in_tx)
		return;
	q->job->in_tx = false;
	if (applied)
		drop(q);
	wake(l);
}

void follower_settled(struct follower *l, bool applied)
{
	MAP_FOREACH(&l->stacks, e) {
		struct stack *s = e->value;
		settle(l, &s->fetch, applied);
		settle(l, &s->post, applied);
	}
}

/* ---- news ---- */

void follower_pushed(struct follower *l, const struct str_list *stacks)
{
	for (size_t i = 0; i < stacks->n; i++) {
		const struct md_follow *f = store_by_name(l->config.store, STORE_FOLLOW, stacks->v[i]);
		if (!f)
			continue;
		MAP_ENSURE(&l->stacks, f->meta.id, struct stack)->fetch.due = 0;
		wake(l);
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
	bool entered = was->status.state != st->state;
	if (was->generation != is->generation)
		drop(&s->fetch);
	if (was->generation != is->generation || (entered && st->state == MD_FOLLOW_DEPLOYING))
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

static void on_store(void *arg, const struct store_event *ev)
{
	struct follower *l = arg;
	const struct md_follow *was = ev->object == STORE_FOLLOW ? ev->old : NULL;
	struct stack *s = was ? map_get(&l->stacks, was->meta.id) : NULL;
	if (s && ev->new)
		on_changed(s, was, ev->new);
	else if (s)
		stack_free(map_del(&l->stacks, was->meta.id));
	if (ev->object == STORE_FOLLOW || (ev->object == STORE_RELEASE && l->stacks.count))
		wake(l);
}

struct follower *follower_open(const struct follower_config *config)
{
	struct follower *l = XNEW(struct follower);
	l->config = *config;
	store_watch(config->store, on_store, l);
	return l;
}

void follower_close(struct follower *l)
{
	if (!l)
		return;
	store_unwatch(l->config.store, on_store, l);
	map_fini_with(&l->stacks, stack_free);
	free(l);
}
