/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/cluster.h"

#include "cli/core/units.h"

#define UPDATE_TRIES 20

static const char *const clients[] = { [DOCKER] = "docker", [MESHD] = "meshctl" };

/* ---- nodes ---- */

int object_update(struct cli *c, const char *kind, const char *id, json_t *members, struct mesh_err *err)
{
	CLEAN_FREE char *escaped = url_dup(id);

	for (int tries = 1;; tries++) {
		JSON_CLEAN o = NULL;
		int rc = api_get(c, &o, err, "/%s/%s", kind, escaped);
		JSON_CLEAN spec = json_copy(jo(o, "Spec"));
		json_object_update(spec, members);
		if (rc || json_equal(spec, jo(o, "Spec")))
			return rc;
		rc = api_post(c, spec, NULL, err, "/%s/%s/update?version=%lld", kind, escaped,
		              (long long)ji(o, "Version.Index"));
		if (!rc || tries == UPDATE_TRIES || err->cause != CAUSE_OUT_OF_SEQUENCE)
			return rc;
	}
}

int node_make(struct cli *c, const char *id, const char *availability, struct mesh_err *err)
{
	JSON_CLEAN members = json_pack("{s:s}", "Availability", availability);

	return object_update(c, "nodes", id, members, err);
}

int nodes_make(struct cli *c, const json_t *nodes, const char *availability, struct mesh_err *err)
{
	int rc = 0;

	EACH(n, nodes)
		if (!rc && !streq(js(n, "Spec.Availability"), "drain"))
			rc = node_make(c, js(n, "ID"), availability ?: js(n, "Spec.Availability"), err);
	return rc;
}

double swarm_stop_seconds(const struct adoption *a)
{
	double longest = 0;

	EACH(s, jo(a->survey, "Services")) {
		double grace = jf(s, "Spec." SPEC_CONTAINER ".StopGracePeriod") / 1e9;
		longest = grace > longest ? grace : longest;
	}
	return longest + 120;
}

static int check_stopped(struct adoption *a, void *, struct mesh_err *err)
{
	JSON_CLEAN tasks = NULL;
	int rc = api_get(manager_api(a, DOCKER), &tasks, err, "/tasks");

	EACH(t, tasks) {
		const json_t *service = list_find(jo(a->survey, "Services"), "ID", js(t, "ServiceID"));
		if (service && list_find(jo(a->survey, "Nodes"), "ID", js(t, "NodeID")) &&
		    (streq(js(t, "Status.State"), "running") || streq(js(t, "Status.State"), "starting")))
			return mesh_fail(err, MESH_E_TIMEOUT, "service %s does not stop", js(service, "Spec.Name"));
	}
	return rc;
}

int swarm_drain(struct adoption *a, struct mesh_err *err)
{
	int rc = nodes_make(manager_api(a, DOCKER), jo(a->survey, "Nodes"), "drain", err);

	return rc ?: adoption_await(a, swarm_stop_seconds(a), check_stopped, NULL, err);
}

/* ---- services ---- */

static void tell_running(struct adoption *a, json_t *s)
{
	double away = (double)((clock_wall_ns() - a->stopped_ns) / 100000000) / 10;

	jset(s, "Runs", json_true());
	if (!a->stopped_ns) {
		adoption_say(a, "service %s runs", js(s, "Name"));
		return;
	}
	jset(s, "MeasuredSeconds", json_real(away));
	adoption_say(a, "service %s runs, and was away for %.1f s (estimated: %.0f s)", js(s, "Name"), away,
	             jf(s, "AwaySeconds"));
}

static int check_running(struct adoption *a, void *client, struct mesh_err *err)
{
	CLEAN_BUF struct buf missing = { 0 };
	JSON_CLEAN services = NULL;
	JSON_CLEAN tasks = NULL;
	int rc = api_get(client, &services, err, "/services") ?: api_get(client, &tasks, err, "/tasks");

	EACH(s, rc ? NULL : jo(a->plan, "Services")) {
		const json_t *service = list_find(services, "Spec.Name", js(s, "Name"));
		const char *why = "", *condition = js(service, "Spec.TaskTemplate.RestartPolicy.Condition");
		int64_t running = 0, wanted = ji(s, "Running");
		if (!wanted || jb(s, "Runs"))
			continue;
		if (jo(service, "Spec." SPEC_REPLICAS) && ji(service, "Spec." SPEC_REPLICAS) < wanted)
			wanted = ji(service, "Spec." SPEC_REPLICAS); /* the user has scaled it down since */
		EACH(t, tasks) {
			if (!streq(js(t, "ServiceID"), js(service, "ID")))
				continue;
			running += streq(js(t, "Status.State"), "running") && streq(js(t, "DesiredState"), "running");
			running += streq(js(t, "Status.State"), "complete") && *condition && !streq(condition, "any");
			why = *js(t, "Status.Err") ? js(t, "Status.Err") : why;
		}
		if (running >= wanted)
			tell_running(a, s);
		else
			buf_printf(&missing, "%sservice %s runs %lld of %lld tasks%s%s", missing.len ? "; " : "",
			           js(s, "Name"), (long long)running, (long long)wanted, *why ? ": " : "", why);
	}
	return missing.len ? mesh_fail(err, MESH_E_TIMEOUT, "%s", buf_str(&missing)) : rc;
}

int services_await(struct adoption *a, enum engine e, struct mesh_err *err)
{
	int rc = adoption_await(a, (double)flag_int(a->c, "timeout") / 1e9, check_running, manager_api(a, e), err);

	if (rc != MESH_E_TIMEOUT)
		return rc;
	a->late = *err;
	return 0;
}

/* ---- volumes ---- */

/* meshd would take a volume of the same name on another node for a copy. */
static void list_claimed(const struct host *h, enum engine to, struct str_list *words)
{
	strs_add(words, clients[to]);
	EACH(v, jo(h->a->plan, "Volumes"))
		if (jb(v, "Copy") && (streq(js(v, "Node"), host_name(h)) || to == MESHD))
			strs_add(words, js(v, "Name"));
}

void volumes_check(struct host *h, enum engine to)
{
	CLEAN_STRS struct str_list claimed = { 0 };
	struct mesh_err why;

	list_claimed(h, to, &claimed);
	if (claimed.n > 1 && host_step(h, "check_claim", &claimed, NULL, &why))
		plan_error(h->a->plan, "machine %s: %s", host_name(h), why.msg);
}

int volumes_create(struct host *h, enum engine from, enum engine to, struct mesh_err *err)
{
	CLEAN_STRS struct str_list claimed = { 0 }, own = { 0 }, anonymous = { 0 };

	list_claimed(h, to, &claimed);
	strs_add(&anonymous, clients[from]);
	EACH(v, jo(h->a->plan, "Volumes")) {
		if (!streq(js(v, "Node"), host_name(h)))
			continue;
		strs_add(&own, js(v, "Name"));
		if (jb(v, "Anonymous"))
			strs_add(&anonymous, js(v, "From"));
	}
	int rc = to == MESHD ? host_step(h, "discard", &own, NULL, err) : 0;
	rc = rc ?: host_step(h, "hold", &anonymous, NULL, err);
	rc = rc ?: host_step(h, "claim", &claimed, NULL, err);
	EACH(v, jo(h->a->plan, "Volumes"))
		if (!rc && streq(js(v, "Node"), host_name(h)) &&
		    (rc = api_post(host_api(h, to), jo(v, "Create"), NULL, err, "/volumes/create")))
			mesh_wrap(err, rc, "volume %s", js(v, "Name"));
	return rc;
}

int volumes_copy(struct host *h, enum engine from, enum engine to, bool last, struct mesh_err *err)
{
	CLEAN_FREE char *call = xasprintf("copy %s %s %s", last ? "last" : "live", clients[from], clients[to]);
	CLEAN_STRS struct str_list words = { 0 };

	EACH(v, jo(h->a->plan, "Volumes"))
		if (jb(v, "Copy") && streq(js(v, "Node"), host_name(h))) {
			strs_add(&words, js(v, "Name"));
			strs_add(&words, js(v, "From"));
			strs_add(&words, js(v, "Path"));
		}
	if (words.n)
		machine_say(host_machine(h), last ? "copying the last changes" : "copying volumes");
	return host_step(h, call, &words, NULL, err);
}
