/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docker update: limits and the restart policy of a running container. Other members are refused by name. */
#include "base/mem.h"
#include "control/api/containers.h"

static void on_updated(void *arg, int code, const struct mesh_err *err)
{
	struct req *r = arg;
	struct jw w = { 0 };
	if (req_live(r) && code) {
		req_fail(r, code, err);
	} else if (req_live(r)) {
		jw_open(&w, '{');
		jw_kraw(&w, "Warnings", "[]");
		jw_close(&w, '}');
		req_reply_json(r, 200, &w);
	}
	req_unref(r);
}

static int64_t number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

static int read_limit(const json_t *body, const char *key, int64_t least, int64_t *to, struct mesh_err *err)
{
	int64_t v = number(body, key);
	if (v && (v < least || v > INT64_MAX / 4))
		return mesh_fail(err, MESH_E_INVALID, "%s: %lld is not possible: at least %lld", key, (long long)v,
		                 (long long)least);
	*to = v ? v : *to;
	return 0;
}

/* minor: clients before API 1.40 sent 0 processes for "no change". */
static int read_limits(const json_t *body, int minor, struct md_limit *l, struct mesh_err *err)
{
	const json_t *pids = json_object_get(body, "PidsLimit");
	bool old = minor && minor < 40;
	int64_t quota = number(body, "CpuQuota"), period = number(body, "CpuPeriod");
	int rc = read_limit(body, "Memory", 6 << 20, &l->memory_bytes, err);
	if (!rc)
		rc = read_limit(body, "NanoCpus", 10000000, &l->nano_cpus, err);
	if (!rc && json_is_integer(pids) && json_integer_value(pids) <= 0 && !old)
		l->pids = 0; /* no limit */
	else if (!rc && !old)
		rc = read_limit(body, "PidsLimit", 1, &l->pids, err);
	if (rc)
		return rc;
	if (quota > 0 && quota < 1000000000)
		l->nano_cpus = quota * (1000000000 / (period >= 1000 && period <= 1000000 ? period : 100000));
	else if (quota < 0)
		l->nano_cpus = 0; /* no limit */
	return 0;
}

/* The request's way to say a limit of CPUs, for inspect: in billionths of a CPU, or as a quota. NULL: none was given. */
static char *asked_cpus(const char *host_config, const json_t *body)
{
	static const char *const keys[] = { "CpuQuota", "CpuPeriod" };
	json_t *asked = host_config ? json_loads(host_config, 0, NULL) : NULL;
	bool nano = number(body, "NanoCpus") != 0, given = nano;
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		int64_t v = nano ? 0 : number(body, keys[i]);
		if (v || nano)
			(void)json_object_set_new(asked, keys[i], json_integer(v));
		given = given || v;
	}
	char *text = asked && given ? json_dumps(asked, JSON_COMPACT) : NULL;
	json_decref(asked);
	return text;
}

/* Limits that only containers run by hand have. more holds the present ones, and borrows strings of body. */
static int read_more(const json_t *body, const struct md_limit *l, struct md_privilege_spec *more, struct mesh_err *err)
{
	const char *cpus = json_string_value(json_object_get(body, "CpusetCpus"));
	const char *mems = json_string_value(json_object_get(body, "CpusetMems"));
	int64_t swap = number(body, "MemorySwap");
	int rc = read_limit(body, "CpuShares", 2, &more->cpu_shares, err);
	if (!rc)
		rc = read_limit(body, "MemoryReservation", 6 << 20, &more->memory_reservation, err);
	if (rc)
		return rc;
	if (cpus && *cpus)
		more->cpuset_cpus = (char *)(uintptr_t)cpus;
	if (mems && *mems)
		more->cpuset_mems = (char *)(uintptr_t)mems;
	more->memory_swap = swap ? swap : more->memory_swap;
	if (more->memory_swap > 0 && more->memory_swap < l->memory_bytes)
		return mesh_fail(err, MESH_E_INVALID,
		                 "Memory limit should be smaller than already set memoryswap limit, update the "
		                 "memoryswap at the same time");
	return 0;
}

static bool is_unset(const json_t *v)
{
	return json_is_null(v) || json_is_false(v) || (json_is_integer(v) && !json_integer_value(v)) ||
	       (json_is_string(v) && !*json_string_value(v)) || (json_is_array(v) && !json_array_size(v)) ||
	       (json_is_object(v) && !json_object_size(v));
}

static int refuse_others(json_t *body, struct mesh_err *err)
{
	static const char *const known[] = { "Memory",     "MemorySwap", "MemoryReservation", "NanoCpus",
		                             "CpuQuota",   "CpuPeriod",  "CpuShares",         "CpusetCpus",
		                             "CpusetMems", "PidsLimit",  "RestartPolicy" };
	const char *key;
	json_t *v;
	json_object_foreach(body, key, v) {
		bool ok = is_unset(v);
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
	int64_t n = number(policy, "MaximumRetryCount");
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
	if (n < 0 || n > UINT32_MAX || (n && *again != MD_AGAIN_ON_FAILURE))
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid restart policy: maximum retry count can only be used with 'on-failure'");
	*max = (uint32_t)n;
	return 0;
}

void api_container_update(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	json_t *body = req_container(r, &c) ? req_json(r) : NULL;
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
		rc = read_limits(body, r->minor, &want.limits, &err);
	if (!rc)
		rc = read_more(body, &want.limits, &more, &err);
	if (!rc && !md_task_standalone(c.task) &&
	    (more.cpu_shares || more.memory_swap || more.memory_reservation || more.cpuset_cpus || more.cpuset_mems))
		rc = mesh_fail(&err, MESH_E_UNSUPPORTED,
		               "a service's task has limits of memory, CPUs and processes only");
	if (!rc)
		rc = read_policy(&c, json_object_get(body, "RestartPolicy"), &want.again_max, &want.again, &err);
	if (!rc && at && want.again > 0 && !at->local)
		rc = mesh_fail(&err, MESH_E_UNSUPPORTED,
		               "container %s was made on a network of the cluster without a restart policy: make it "
		               "again with --restart",
		               c.name);
	want.more = &more;
	CLEAN_FREE char *host_config = at ? asked_cpus(at->host_config, body) : NULL;
	want.host_config = host_config;
	if (rc)
		req_fail(r, rc, &err);
	else
		agent_update_container(api_agent(r->api), c.id, &want, on_updated, req_ref(r));
	json_decref(body);
}
