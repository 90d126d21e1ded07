/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs the jobs that the steps of pools want. Its state is a map: key of the pool's job -> struct job. */
#include "base/os/log.h"
#include "control/effects/jobs.h"
#include "control/features/pools/feature.h"
#include "control/model/json.h"

#define AT_ONCE 32
#define OUTPUT_MAX (2u << 20)

static const unsigned minutes[POOL_VERB_MAX] = { [POOL_LIST] = 3,    [POOL_CREATE] = 15, [POOL_JOIN] = 15,
	                                         [POOL_REMOVE] = 15, [POOL_CLEAN] = 5,   [POOL_SURVEY] = 1 };

static struct job *start(struct runner *r, const struct pool_job *job)
{
	static const char *const argv[] = { "meshctl", "machine", "pool", "job", NULL };
	unsigned seconds = 60 * minutes[job->verb];
	if (job->verb == POOL_SURVEY)
		return job_ask(r, &(struct rpc_question){ WIRE_VOLUMES_CALL, .timeout_ms = seconds * 1000,
		                                          .node = job->node.s });

	struct buf input = { 0 };
	struct mesh_err err = { 0 };
	const struct job_spec spec = { argv, .seconds = seconds, .out_bytes = OUTPUT_MAX, .input = &input };
	struct job *j =
		pool_job_input(r->env->store, job, &input, &err) ? job_refused(r, err.msg) : job_spawn(r, &spec);
	buf_fini_secret(&input);
	return j;
}

static void finish(struct runner *r, const struct pool_job *job, struct job *j)
{
	SCH_LOCAL(pool_result, result);
	struct buf *disk = map_get(&j->records, job->node.s);
	if (j->error)
		result = (struct pool_result){ xstrdup(j->error), .refused = job->verb != POOL_SURVEY && !j->code };
	else if (job->verb != POOL_SURVEY)
		pool_job_output(job->verb, buf_str(&j->out), j->out.len, &result);
	else if (!disk || md_json_decode(&wire_volumes_schema, &result.disk, buf_str(disk), disk->len, NULL, NULL))
		result.error = xstrdup("its answer cannot be read");

	pools_job_ended(r->env->orch, job->key, &result);
	r->due = 0;
}

static void pass(struct runner *r, struct store_tx *)
{
	struct map *runs = r->data;
	const struct map *wanted = pools_wanted(r->env->orch);
	MAP_FOREACH(runs, e) {
		struct job *j = e->value;
		if (j->ended && map_has(wanted, e->key))
			finish(r, map_get(wanted, e->key), j);
		if (!map_has(wanted, e->key))
			job_free(map_del(runs, e->key));
	}

	MAP_FOREACH(wanted, e)
		if (!map_has(runs, e->key) && runs->count < AT_ONCE)
			map_put(runs, e->key, start(r, e->value));
}

static void on_event(struct runner *, const struct store_event *ev)
{
	const struct md_pool *was = ev->old, *is = ev->new;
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

static void close_all(struct runner *r)
{
	map_fini_with((struct map *)r->data, job_free);
}

const struct feature_jobs pools_jobs = { sizeof(struct map), .every_pass = true, .rests_in_drill = true,
	                                 .pass = pass,       .close = close_all, .on_event = on_event };
