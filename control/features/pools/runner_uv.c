/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/runner_uv.h"

#include "base/log.h"
#include "control/features/pools/feature.h"
#include "control/model/json.h"
#include "control/process/helper_uv.h"

#define AT_ONCE 32
#define OUTPUT_MAX (2u << 20)

static const unsigned minutes[POOL_VERB_MAX] = {
	[POOL_LIST] = 3, [POOL_CREATE] = 15, [POOL_JOIN] = 15, [POOL_REMOVE] = 15, [POOL_CLEAN] = 5, [POOL_SURVEY] = 1
};

struct run {
	struct pool_runner *runner; /* NULL: it was cancelled, and waits for its child's end */
	char *key;
	enum pool_verb verb;
	struct child *child;
	struct rpc_ask *ask;
	struct pool_result result;
	bool answered;
};

struct pool_runner {
	struct pool_runner_config config;
	struct map runs; /* key of the job -> struct run */
};

static void finish(struct run *run)
{
	struct pool_runner *r = run->runner;
	if (r) {
		map_del(&r->runs, run->key);
		pools_job_ended(r->config.orch, run->key, &run->result);
		r->config.wake_at(r->config.arg, 0);
	}
	sch_clear(&pool_result_schema, &run->result);
	free(run->key);
	free(run);
}

static void cancel(struct run *run)
{
	run->runner = NULL;
	rpc_ask_cancel(run->ask);
	if (run->child)
		child_cancel(run->child);
	else
		finish(run);
}

/* ---- a survey ---- */

static void on_record(void *arg, const char *node, const char *p, size_t n)
{
	struct run *run = arg;
	(void)node;
	sch_clear(&wire_volumes_schema, &run->result.disk);
	run->answered = !md_json_decode(&wire_volumes_schema, &run->result.disk, p, n, NULL, NULL);
}

static void on_node_end(void *arg, const char *node, int code, const struct mesh_err *err)
{
	(void)node;
	if (code)
		str_set(&((struct run *)arg)->result.error, mesh_err_text(err, code));
}

static void on_end(void *arg)
{
	struct run *run = arg;
	if (!run->answered && !run->result.error)
		run->result.error = xstrdup("its answer cannot be read");
	finish(run);
}

static void survey(struct run *run, const struct pool_job *job)
{
	static const struct rpc_ask_ops ops = { on_record, on_node_end, on_end };
	const struct pool_runner_config *c = &run->runner->config;
	const struct rpc_question q = { WIRE_VOLUMES_CALL, .timeout_ms = minutes[job->verb] * 60000,
		                        .node = job->node.s };
	run->ask = rpc_ask(c->loop, c->mux, c->store, &q, &ops, run);
}

/* ---- a child ---- */

static void on_done(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct run *run = arg;
	if (code)
		run->result.error = helper_failure(code, errout, minutes[run->verb]);
	else
		pool_job_output(run->verb, buf_str(out), out->len, &run->result);
	finish(run);
}

static void spawn(struct run *run, const struct pool_job *job)
{
	const struct pool_runner_config *c = &run->runner->config;
	CLEAN_FREE char *host = helper_host(c->socket);
	const char *const argv[] = { "meshctl", "--host", host, "machine", "pool", "job", NULL };
	const struct child_spec spec = { { .argv = argv },
		                         .timeout_ms = minutes[job->verb] * UINT64_C(60000),
		                         .out_bytes = OUTPUT_MAX,
		                         .on_done = on_done,
		                         .arg = run };
	CLEAN_BUF struct buf input = { 0 };
	struct mesh_err err = { 0 };
	if (pool_job_input(c->store, job, &input, &err)) {
		run->result = (struct pool_result){ xstrdup(err.msg), .refused = true };
		finish(run);
	} else {
		run->child = helper_run(c->loop, c->shim, spec, &input);
	}
	mesh_wipe(input.data, input.len);
}

/* ---- all jobs ---- */

void pool_runner_sync(struct pool_runner *r)
{
	const struct map *jobs = pools_jobs(r->config.orch);
	MAP_FOREACH(&r->runs, e)
		if (!map_has(jobs, e->key))
			cancel(map_del(&r->runs, e->key));
	MAP_FOREACH(jobs, e) {
		const struct pool_job *job = e->value;
		if (map_has(&r->runs, job->key) || r->runs.count == AT_ONCE)
			continue;
		struct run *run = XNEW(struct run);
		*run = (struct run){ r, xstrdup(job->key), job->verb };
		map_put(&r->runs, job->key, run);
		if (job->verb == POOL_SURVEY)
			survey(run, job);
		else
			spawn(run, job);
	}
}

static void on_store(void *arg, const struct store_event *ev)
{
	const struct md_pool *was = ev->old, *is = ev->new;
	(void)arg;
	if (ev->object != STORE_POOL || !was || !is)
		return;
	LIST_EACH(&is->machines, const struct md_machine, m)
		if (m->turn > was->turns)
			log_info("a machine has a new state pool=%s machine=%s state=%s reason=\"%s\"", is->spec.name,
			         m->instance.name, md_machine_state_names.names[m->state], m->reason ?: "");
	if (is->failures > was->failures)
		log_warn("a pool gets no machine; backing off pool=%s failures=%u reason=\"%s\"", is->spec.name,
		         is->failures, is->error ?: "");
	if (is->list_error && !was->list_error)
		log_warn("cannot list the machines of a pool; trying again pool=%s reason=\"%s\"", is->spec.name,
		         is->list_error);
}

struct pool_runner *pool_runner_open(const struct pool_runner_config *config)
{
	struct pool_runner *r = XNEW(struct pool_runner);
	r->config = *config;
	store_watch(config->store, on_store, r);
	return r;
}

void pool_runner_close(struct pool_runner *r)
{
	if (!r)
		return;
	store_unwatch(r->config.store, on_store, r);
	map_fini_with(&r->runs, cancel);
	free(r);
}
