/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/effects/jobs.h"

#include <libgen.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/effects/webhooks.h"
#include "control/manager/store/restoring.h"

struct jobs {
	struct jobs_env env;
	struct VEC(struct runner) runners;
};

/* ---- one job ---- */

static void record_free(struct buf *b)
{
	buf_fini(b);
	free(b);
}

void job_free(struct job *j)
{
	if (!j)
		return;
	j->runner = NULL;
	if (j->child) {
		child_cancel(j->child);
		return;
	}

	rpc_ask_cancel(j->ask);
	map_fini_with(&j->records, record_free);
	buf_fini(&j->out);
	buf_fini(&j->log);
	free(j->error);
	free(j->folder);
	free(j);
}

static void on_end(void *job)
{
	struct job *j = job;
	j->ended = true;
	j->child = NULL;
	j->ask = NULL;
	if (j->runner)
		runner_wake(j->runner);
	else
		job_free(j);
}

static struct job *job_of(struct runner *r)
{
	struct job *j = XNEW(struct job);
	j->runner = r;
	return j;
}

struct job *job_refused(struct runner *r, const char *why)
{
	struct job *j = job_of(r);
	j->error = xstrdup(why);
	j->ended = true;
	r->due = 0;
	return j;
}

/* ---- a program ---- */

/* meshctl is beside mesh-shim in a built tree, and in PREFIX/bin when that is in PREFIX/libexec/mesh. */
static char *program_path(const char *shim, const char *name)
{
	CLEAN_FREE char *copy = xstrdup(shim);
	const char *dir = dirname(copy);
	CLEAN_FREE char *beside = xasprintf("%s/%s", dir, name), *installed = xasprintf("%s/../../bin/%s", dir, name);
	return xstrdup(!access(beside, X_OK) ? beside : !access(installed, X_OK) ? installed : name);
}

static char *failure_text(int code, struct buf *errout, unsigned seconds)
{
	if (code == UV_ETIMEDOUT)
		return xasprintf("no result within %u min", seconds / 60);
	if (errout->len && code < 128)
		return xasprintf("%.500s", child_complaint(errout));
	return xasprintf("the leader's child program has ended with status %d", code);
}

static void on_done(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	j->code = code;
	buf_put(&j->out, out->data, out->len);
	buf_put(&j->log, errout->data, errout->len);
	if (code)
		j->error = failure_text(code, errout, j->spec.seconds);

	if (j->folder)
		fs_remove_tree(j->folder);
	on_end(j);
}

static void on_line(void *arg, const char *line)
{
	struct job *j = arg;
	if (j->runner)
		j->spec.on_line(j->spec.arg, line);
}

struct job *job_spawn(struct runner *r, const struct job_spec *spec)
{
	const struct jobs_env *env = r->env;
	CLEAN_FREE char *file = spec->in_shim ? xstrdup(env->shim) : program_path(env->shim, spec->argv[0]);
	CLEAN_FREE char *socket = realpath(env->socket, NULL),
			*host = xasprintf("--host=unix://%s", socket ?: env->socket);
	CLEAN_VEC struct VEC(const char *) argv = { 0 };
	for (const char *const *word = spec->argv; *word; word++) {
		vec_push(&argv, *word);
		if (argv.len == 1 && streq(*word, "meshctl"))
			vec_push(&argv, host);
	}
	vec_push(&argv, NULL);

	struct job *j = job_of(r);
	j->spec = *spec;
	j->folder = xstrdup(spec->folder);
	j->child = child_run(env->loop, &(struct child_spec){ { file, argv.data, .close_others = true },
	                                                      .timeout_ms = spec->seconds * UINT64_C(1000),
	                                                      .out_bytes = spec->out_bytes,
	                                                      .input = spec->input || spec->asks,
	                                                      .on_line = spec->on_line ? on_line : NULL,
	                                                      .on_done = on_done,
	                                                      .arg = j });
	if (spec->input) {
		(void)child_write(j->child, spec->input->data, spec->input->len); /* it queues all */
		(void)child_write(j->child, NULL, 0);
	}
	return j;
}

void job_write(struct job *j, const char *text)
{
	(void)child_write(j->child, text, strlen(text)); /* it queues all */
}

void job_cancel(struct job *j)
{
	if (j->child)
		child_cancel(j->child);
}

/* ---- a call to nodes ---- */

static void on_record(void *job, const char *node, const char *p, size_t n)
{
	struct buf *b = MAP_ENSURE(&((struct job *)job)->records, node, struct buf);
	buf_clear(b);
	buf_put(b, p, n);
}

static void on_node_end(void *job, const char *, int code, const struct mesh_err *err)
{
	if (code)
		str_set(&((struct job *)job)->error, mesh_err_text(err, code));
}

struct job *job_ask(struct runner *r, const struct rpc_question *q)
{
	static const struct rpc_ask_ops ops = { on_record, on_node_end, on_end };
	struct job *j = job_of(r);
	j->ask = rpc_ask(r->env->loop, r->env->mux, r->env->store, q, &ops, j);
	return j;
}

/* ---- all features ---- */

#define RUNNERS_EACH(all, r, hook)                                                                                     \
	for (struct runner *r = (all) ? (all)->runners.data : NULL; r && r < (all)->runners.data + (all)->runners.len; \
	     r++)                                                                                                      \
		if (r->hooks->hook)

static int64_t next_due(const struct jobs *all)
{
	int64_t due = INT64_MAX;
	RUNNERS_EACH(all, r, pass)
		due = MIN(due, r->due);
	return due;
}

static void wake(const struct jobs *all)
{
	if (all)
		all->env.wake_at(all->env.arg, next_due(all));
}

/* Returns whether the runner has had a pass. */
static bool pass_if_due(struct runner *r, struct store_tx *tx)
{
	int64_t now = store_tx_now(tx);
	r->set_back = now < r->now;
	if (r->due > now && !r->set_back && !r->hooks->every_pass)
		return false;

	r->now = now;
	r->due = INT64_MAX;
	if (r->hooks->rests_in_drill && restoring_is_drill(r->env->store))
		return false;

	if (r->hooks->posts)
		webhooks_pass(r, tx);
	r->hooks->pass(r, tx);
	return true;
}

int64_t jobs_pass(struct jobs *all, struct store_tx *tx)
{
	RUNNERS_EACH(all, r, pass)
		if (pass_if_due(r, tx))
			r->in_tx = true;
	return next_due(all);
}

void jobs_pass_without_log(struct jobs *all, struct store_tx *tx)
{
	RUNNERS_EACH(all, r, outlasts_log)
		(void)pass_if_due(r, tx); /* Its next ordinary pass stores the result. */
}

void jobs_settled(struct jobs *all, bool applied)
{
	RUNNERS_EACH(all, r, pass) {
		if (!r->in_tx)
			continue;
		r->in_tx = false;
		if (!applied)
			r->due = 0;
		webhooks_settled(r, applied);
		if (r->hooks->settled)
			r->hooks->settled(r, applied);
	}
	wake(all);
}

void jobs_status(struct jobs *all, const struct wire_status *status)
{
	RUNNERS_EACH(all, r, on_status)
		r->hooks->on_status(r, status);
	wake(all);
}

void jobs_check(const struct jobs *all, struct findings *out)
{
	RUNNERS_EACH(all, r, check)
		r->hooks->check(r, out);
}

static void on_store(void *arg, const struct store_event *ev)
{
	struct jobs *all = arg;
	RUNNERS_EACH(all, r, on_event)
		r->hooks->on_event(r, ev);
	if (restoring_changes(ev))
		RUNNERS_EACH(all, r, pass)
			r->due = 0;
	wake(all);
}

struct jobs *jobs_open(const struct jobs_env *env)
{
	struct jobs *all = XNEW(struct jobs);
	all->env = *env;
	FEATURE_EACH(f, jobs)
		vec_push(&all->runners, ((struct runner){ &all->env, f->jobs, .data = xcalloc(1, f->jobs->size) }));
	store_watch(env->store, on_store, all);
	return all;
}

void jobs_close(struct jobs *all)
{
	if (!all)
		return;
	store_unwatch(all->env.store, on_store, all);
	RUNNERS_EACH(all, r, close) {
		webhooks_close(r);
		r->hooks->close(r);
		free(r->data);
	}
	vec_fini(&all->runners);
	free(all);
}
