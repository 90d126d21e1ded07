/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docker update: limits and the restart policy of a running container. Other members are refused by name. */
#include "base/core/mem.h"
#include "control/agent/task/pause.h"
#include "control/api/common/body.h"
#include "control/api/engine/containers.h"
#include "control/api/engine/run_limits.h"
#include "control/api/engine/run_spec.h"
#include "control/model/container/host_config.h"

static void on_updated(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (!req_goes_on(r, code, err))
		return;
	struct jw w = jw_begin('{');
	jw_kraw(&w, "Warnings", "[]");
	req_reply_close(r, 200, &w);
}

static void take(const json_t *body, const char *key, int64_t *to)
{
	*to = body_number(body, key) ? body_number(body, key) : *to;
}

/* A request gives the limit of CPUs in billionths of a CPU, or as quota and period; the first clears the others. */
static void read_cpus(const json_t *body, const struct md_task *t, struct agent_update *want)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(t);
	take(body, "NanoCpus", &want->limits.nano_cpus);
	if (body_has(body, "NanoCpus"))
		return;
	want->cpu_quota = hc.cpu_quota;
	want->cpu_period = hc.cpu_period;
	take(body, "CpuQuota", &want->cpu_quota);
	take(body, "CpuPeriod", &want->cpu_period);
	if (want->cpu_quota > 0 && (body_has(body, "CpuQuota") || body_has(body, "CpuPeriod")))
		want->limits.nano_cpus = run_limits_nano_cpus(want->cpu_quota, want->cpu_period);
}

/* minor: clients before API 1.40 sent 0 processes for "no change". */
static void read_limits(const json_t *body, int minor, struct md_limit *l)
{
	const json_t *pids = json_object_get(body, "PidsLimit");
	take(body, "Memory", &l->memory_bytes);
	if (json_is_integer(pids) && (json_integer_value(pids) > 0 || !(minor && minor < 40)))
		l->pids = json_integer_value(pids) > 0 ? json_integer_value(pids) : 0;
	if (body_number(body, "CpuQuota") < 0)
		l->nano_cpus = 0; /* no limit */
}

/* Limits that only standalone containers have. more holds the present ones, and borrows strings of body. */
static int read_more(const json_t *body, const struct md_limit *l, struct md_privilege_spec *more, struct mesh_err *err)
{
	const char *cpus = json_string_value(json_object_get(body, "CpusetCpus"));
	const char *mems = json_string_value(json_object_get(body, "CpusetMems"));
	take(body, "CpuShares", &more->cpu_shares);
	take(body, "MemoryReservation", &more->memory_reservation);
	take(body, "MemorySwap", &more->memory_swap);
	if (cpus && *cpus)
		more->cpuset_cpus = (char *)(uintptr_t)cpus;
	if (mems && *mems)
		more->cpuset_mems = (char *)(uintptr_t)mems;
	if (more->memory_swap > 0 && more->memory_swap < l->memory_bytes)
		return mesh_fail(err, MESH_E_INVALID,
		                 "Memory limit should be smaller than already set memoryswap limit, update the "
		                 "memoryswap at the same time");
	return 0;
}

static int refuse_others(json_t *body, struct mesh_err *err)
{
	static const char *const known[] = { "Memory",     "MemorySwap", "MemoryReservation", "NanoCpus",
		                             "CpuQuota",   "CpuPeriod",  "CpuShares",         "CpusetCpus",
		                             "CpusetMems", "PidsLimit",  "RestartPolicy" };
	const char *key;
	json_t *v;
	json_object_foreach(body, key, v) {
		bool ok = !body_given(v);
		for (size_t i = 0; i < ARRAY_SIZE(known); i++)
			ok = ok || streq(key, known[i]);
		if (!ok)
			return mesh_fail(err, MESH_E_UNSUPPORTED, "%.60s cannot be changed by an update", key);
	}
	return 0;
}

/* *again is -1 when the policy does not change. */
static int read_policy(const struct agent_container *c, const json_t *policy, uint32_t *max, int *again,
                       struct mesh_err *err)
{
	const char *name = json_string_value(json_object_get(policy, "Name"));
	int64_t n = body_number(policy, "MaximumRetryCount");
	*again = -1;
	if (!name || !*name)
		return 0;
	if (!md_task_standalone(c->task))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "the restart policy of a task is its service's");
	if (c->task->spec.attachment->auto_remove && !streq(name, "no"))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "Restart policy cannot be updated because AutoRemove is enabled for the container");
	*again = sch_enum_parse(&md_again_names, name);
	if (*again < 0)
		return mesh_fail(err, MESH_E_INVALID, "invalid restart policy: unknown policy '%.60s'", name);
	*max = (uint32_t)n;
	return run_retries_check(*again, n, err);
}

void api_container_update(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	json_auto_t *body = req_container(r, &c) ? body_read(r, body_update) : NULL;
	if (!body)
		return;
	const struct md_resource_requirements *res = c.task->spec.resources;
	const struct md_attachment_spec *at = c.task->spec.attachment;
	struct agent_update want = { .again = -1 };
	struct md_privilege_spec more = { 0 };
	if (res && res->limits)
		want.limits = *res->limits;
	if (at && at->privileges)
		more = *at->privileges;
	int rc = refuse_others(body, &err);
	if (!rc)
		rc = run_limits_check(body, &err);
	if (!rc)
		rc = run_limits_available(body, &err);
	if (!rc)
		rc = run_limits_enforced(api_agent(r->api), body, &err);
	if (!rc) {
		read_cpus(body, c.task, &want);
		read_limits(body, r->minor, &want.limits);
		rc = read_more(body, &want.limits, &more, &err);
	}
	if (!rc && !md_task_standalone(c.task) &&
	    (more.cpu_shares || more.memory_swap || more.memory_reservation || more.cpuset_cpus || more.cpuset_mems))
		rc = mesh_fail(&err, MESH_E_UNSUPPORTED,
		               "a service's task has limits of memory, CPUs and processes only");
	if (!rc)
		rc = read_policy(&c, json_object_get(body, "RestartPolicy"), &want.again_max, &want.again, &err);
	want.more = &more;
	if (rc)
		req_fail(r, rc, &err);
	else
		agent_update_container(api_agent(r->api), c.id, &want, on_updated, req_ref(r));
}
