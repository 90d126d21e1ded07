/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/observe/top_outcomes.h"

#include <stdio.h>

#include "cli/core/api.h"
#include "cli/observe/top_names.h"

#define LATELY_MS 60000

const char *const top_outcome_keys[TOP_OUTCOMES] = { "Answered", "Refused", "TimedOut", "Aborted", "Dropped" };

static bool was_lately(const json_t *task, int64_t at_ms)
{
	return at_ms && (double)ji(task, "Now") - (double)at_ms < LATELY_MS;
}

/* A peer of the VPN has no socket in the cluster, so only the called task counts its calls. */
static bool is_from_vpn(const json_t *call)
{
	return jb(call, "Inbound") && streq(js(call, "Kind"), "service") && starts_with(js(call, "Peer"), "vpn:");
}

static const json_t *same_call(const json_t *task, const json_t *call)
{
	const json_t *c;
	size_t i;
	json_array_foreach(jo(task, "Calls"), i, c)
		if (jb(c, "Inbound") == jb(call, "Inbound") && ji(c, "Port") == ji(call, "Port") &&
		    streq(js(c, "Peer"), js(call, "Peer")) && streq(js(c, "Kind"), js(call, "Kind")))
			return c;
	return NULL;
}

static void add_call(struct top_outcomes *out, const json_t *task, const json_t *was, const json_t *is, double seconds)
{
	const char *own = js(task, *js(task, "Service") ? "Service" : "Task"), *other = js(is, "Peer");
	const char *service = is_from_vpn(is) ? other : own;
	const char *peer = is_from_vpn(is) ? own : other;
	bool ipv6 = !streq(js(is, "Kind"), "service") && strchr(peer, ':');
	CLEAN_FREE char *to = xasprintf(ipv6 ? "[%s]:%lld" : "%s:%lld", peer, (long long)ji(is, "Port"));
	CLEAN_FREE char *key = xasprintf("%s %s", service, to);
	struct call_rates *r = MAP_ENSURE(&out->calls, key, struct call_rates);
	r->service = service;
	snprintf(r->peer, sizeof(r->peer), "%s", ji(is, "Port") ? to : peer);
	for (int i = 0; i < TOP_OUTCOMES; i++) {
		double then = (double)ji(was, top_outcome_keys[i]), now = (double)ji(is, top_outcome_keys[i]);
		r->v[i] += (now >= then ? now - then : now) / seconds;
	}
}

static void add_troubles(struct top_outcomes *out, const json_t *node, const json_t *task)
{
	static const struct {
		const char *list, *time, *what, *text;
	} kinds[] = { { "Limits", "Reached.Last", "Resource", "limit of" },
		      { "Names", "Last", "Name", "unresolved name" } };
	const json_t *e;
	size_t i;
	for (size_t k = 0; k < ARRAY_SIZE(kinds); k++)
		json_array_foreach(jo(task, kinds[k].list), i, e) {
			struct task_trouble t = { task, node, .count = ji(e, "Count") };
			snprintf(t.text, sizeof(t.text), "%s %s", kinds[k].text, js(e, kinds[k].what));
			if (was_lately(task, ji(e, kinds[k].time)))
				vec_push(&out->troubles, t);
		}
}

/* Health checks call localhost all the time. */
static bool is_shown(const json_t *task, const json_t *call)
{
	return (!jb(call, "Inbound") || is_from_vpn(call)) &&
	       (was_lately(task, ji(call, "Failures.Last")) ||
	        (was_lately(task, ji(call, "LastAnswer")) && !streq(js(call, "Kind"), "localhost")));
}

void top_outcomes_add(struct top_outcomes *out, const json_t *before, const json_t *after)
{
	CLEAN_MAP struct map earlier = { 0 };
	double seconds = top_seconds(before, after);
	EACH(task, jo(before, "Stats.Outcomes"))
		map_put(&earlier, js(task, "TaskID"), task);
	EACH(task, jo(after, "Stats.Outcomes")) {
		if (seconds <= 0 || !*js(task, "Task"))
			continue;
		EACH(call, jo(task, "Calls"))
			if (is_shown(task, call))
				add_call(out, task, same_call(map_get(&earlier, js(task, "TaskID")), call), call,
				         seconds);
		add_troubles(out, after, task);
	}
}

void top_outcomes_fini(struct top_outcomes *o)
{
	map_free_values(&o->calls);
	vec_fini(&o->troubles);
}
