/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From any step of an adoption back to Swarm. */
#include "cli/adopt/cluster.h"
#include "cli/adopt/directions.h"
#include "cli/adopt/objects.h"
#include "cli/adopt/observe.h"
#include "cli/core/units.h"

#define READY_SECONDS 180

static enum engine source_of(const struct adoption *a)
{
	return jb(a->plan, "FromMeshd") ? MESHD : DOCKER;
}

/* ---- while meshd's services run ---- */

static int check_saved(struct host *h, struct mesh_err *err)
{
	return host_do(h, "check_saved", NULL, err);
}

/* *now gets the survey of meshd, if that has the data. */
static int plan_back(struct adoption *a, bool measure, json_t **now, struct mesh_err *err)
{
	int rc = hosts_marked(a, MARK_MOVED) ? observe_meshd(a, measure, now, err) : 0;

	if (rc)
		return rc;
	json_decref(a->plan);
	a->plan = adopt_plan_back(a->survey, *now);
	for (size_t i = 0; i < a->hosts.len; i++) {
		const struct host *h = a->hosts.data[i];
		if (jo(*now, "Nodes") && streq(js(h->look, "Mesh"), "active") &&
		    !list_find(jo(*now, "Nodes"), "ID", js(h->look, "MeshID")))
			plan_error(a->plan, "machine %s belongs to another cluster of meshd", host_name(h));
		if (!host_in_swarm(h) && ji(h->info, "ContainersRunning"))
			plan_note(a->plan,
			          "machine %s: Docker restarts, and its containers with it. Those run with --rm end",
			          host_name(h));
	}
	return 0;
}

static int copy_live(struct host *h, struct mesh_err *err)
{
	return volumes_create(h, MESHD, DOCKER, err) ?: volumes_copy(h, MESHD, DOCKER, false, err);
}

/* Leaving removes the tasks that show where the data is, so the plan is made while no task can move, and is recorded. */
static int prepare_back(struct adoption *a, const json_t *nodes, struct mesh_err *err)
{
	struct cli *manager = a->meshd_manager;
	JSON_CLEAN now = NULL;
	struct mesh_err second;

	adoption_say(a, "Preparing, while the services run");
	int rc = hosts_each(a, copy_live, err);
	if (rc)
		return rc;
	if (manager && nodes_make(manager, nodes, "pause", &second))
		adoption_say(a, "meshd's nodes cannot be paused: %s", second.msg);
	rc = plan_back(a, false, &now, err);
	if (!rc && json_array_size(jo(a->plan, "Errors")))
		rc = mesh_fail(err, MESH_E_CONFLICT, "%s", js(json_array_get(jo(a->plan, "Errors"), 0), ""));
	rc = rc ?: hosts_each(a, copy_live, err);
	if (rc && manager && nodes_make(manager, nodes, NULL, &second))
		fprintf(stderr, "meshd's nodes stay paused: %s\n", second.msg);
	if (hosts_marked(a, MARK_DONE))
		a->stopped_ns = clock_wall_ns();
	return rc;
}

/* ---- machines ---- */

static int bring_data(struct host *h, struct mesh_err *err)
{
	CLEAN_FREE char *seconds = xasprintf("%.0f", swarm_stop_seconds(h->a));
	enum engine from = source_of(h->a);
	int rc;

	if (from == MESHD) {
		machine_say(host_machine(h), "leaving the cluster");
		rc = *js(h->look, "MeshID") ? book_forget(js(h->look, "MeshID"), err) : 0;
		rc = rc ?: host_do(h, "leave_cluster; await_tasks meshctl", seconds, err);
	} else {
		rc = host_do(h, "await_tasks docker", seconds, err) ?: volumes_create(h, DOCKER, DOCKER, err);
	}
	return rc ?: volumes_copy(h, from, DOCKER, true, err);
}

static int rejoin(struct host *h, struct mesh_err *err)
{
	machine_say(host_machine(h), "returning to the swarm");
	host_disconnect(h, DOCKER);
	return host_do(h, "mark " MARK_RETURNED "; start_docker; restore_swarm; await_gossip", NULL, err);
}

static int rejoin_manager(struct host *h, struct mesh_err *err)
{
	return node_rank(host_node(h)) ? rejoin(h, err) : 0;
}

/* A worker that starts before the managers resolves no names of other nodes' tasks for a minute. */
static int rejoin_worker(struct host *h, struct mesh_err *err)
{
	return node_rank(host_node(h)) ? 0 : rejoin(h, err);
}

/* The restored managers may still have "ready" from before, so each engine is asked too. */
static int check_swarm(struct adoption *a, void *, struct mesh_err *err)
{
	JSON_CLEAN nodes = NULL;
	int rc = api_get(manager_api(a, DOCKER), &nodes, err, "/nodes");

	for (size_t i = 0; !rc && i < a->hosts.len; i++) {
		struct host *h = a->hosts.data[i];
		JSON_CLEAN info = NULL;
		rc = api_get(host_api(h, DOCKER), &info, err, "/info");
		if (!rc && (!streq(js(info, "Swarm.LocalNodeState"), "active") ||
		            !streq(js(list_find(nodes, "ID", js(host_node(h), "ID")), "Status.State"), "ready")))
			rc = mesh_fail(err, MESH_E_TIMEOUT,
			               "%s does not become ready in the swarm: journalctl -u docker", host_name(h));
	}
	return rc;
}

/* ---- services ---- */

/* The number of tasks that have a node and are meant to run, or a negative code. */
static int count_placed(struct adoption *a, const json_t *s, struct mesh_err *err)
{
	CLEAN_FREE char *filter = api_filter1("service", js(s, "Name"));
	JSON_CLEAN tasks = NULL;
	int n = api_get(manager_api(a, DOCKER), &tasks, err, "/tasks?filters=%s", filter);

	EACH(t, tasks)
		n += *js(t, "NodeID") &&
		     (streq(js(t, "DesiredState"), "running") || streq(js(t, "DesiredState"), "ready"));
	return n;
}

static int scale(struct adoption *a, const json_t *s, int64_t replicas, struct mesh_err *err)
{
	JSON_CLEAN spec = json_deep_copy(jo(s, "Spec"));

	if (jo(spec, "Mode.Replicated"))
		jset(spec, SPEC_REPLICAS, json_integer(replicas));
	return object_update(manager_api(a, DOCKER), "services", js(s, "Name"), spec, err);
}

/* The drain has left tasks that wait for a node, with a spec that does not say where their data is. */
static int check_none_waits(struct adoption *a, void *scaled_down, struct mesh_err *err)
{
	JSON_CLEAN tasks = NULL;
	int rc = api_get(manager_api(a, DOCKER), &tasks, err, "/tasks");

	EACH(t, tasks) {
		const char *name = js(list_find(jo(a->survey, "Services"), "ID", js(t, "ServiceID")), "Spec.Name");
		if (list_find(scaled_down, "", name) &&
		    (streq(js(t, "DesiredState"), "running") || streq(js(t, "DesiredState"), "ready")))
			rc = mesh_fail(err, MESH_E_TIMEOUT, "Swarm does not scale %s down", name);
	}
	return rc;
}

static int hold_services(struct adoption *a, struct mesh_err *err)
{
	JSON_CLEAN scaled_down = json_array();

	EACH(s, jo(a->plan, "Services")) {
		int placed = count_placed(a, s, err), rc = placed ?: scale(a, s, 0, err);
		if (rc < 0)
			return rc;
		if (!placed)
			jadd_once(scaled_down, js(s, "Name"));
	}
	return adoption_await(a, READY_SECONDS, check_none_waits, scaled_down, err);
}

static int check_placed(struct adoption *a, void *service, struct mesh_err *err)
{
	int placed = count_placed(a, service, err);

	if (placed >= ji(service, "Placing"))
		return 0;
	return placed < 0 ? placed
	                  : mesh_fail(err, MESH_E_TIMEOUT, "Swarm finds no node for %s.%d", js(service, "Name"),
	                              placed + 1);
}

/* No constraint names a slot. So the service grows slot by slot, and only the node with the slot's volume is active. */
static int place_slots(struct adoption *a, json_t *s, struct mesh_err *err)
{
	struct cli *c = manager_api(a, DOCKER);
	const json_t *nodes = jo(a->survey, "Nodes");
	int placed = count_placed(a, s, err), rc = placed < 0 ? placed : 0;

	for (int slot = placed + 1; !rc && (size_t)slot <= json_array_size(jo(s, "Slots")); slot++) {
		const json_t *node = list_find(nodes, "Description.Hostname",
		                               js(json_array_get(jo(s, "Slots"), (size_t)slot - 1), ""));
		jset(s, "Placing", json_integer(slot));
		rc = nodes_make(c, nodes, "pause", err);
		rc = rc ?: node_make(c, js(node, "ID"), "active", err);
		rc = rc ?: scale(a, s, slot, err);
		rc = rc ?: adoption_await(a, READY_SECONDS, check_placed, s, err);
	}
	return rc;
}

static int start_services(struct adoption *a, struct mesh_err *err)
{
	adoption_say(a, "Starting the services");
	int rc = hold_services(a, err);
	EACH(s, jo(a->plan, "Services"))
		if (!rc && json_array_size(jo(s, "Nodes")) > 1 && jo(s, "Slots"))
			rc = place_slots(a, s, err);
	rc = rc ?: nodes_make(manager_api(a, DOCKER), jo(a->survey, "Nodes"), "active", err);
	EACH(s, jo(a->plan, "Services"))
		rc = rc ?: scale(a, s, ji(s, "Spec." SPEC_REPLICAS), err);
	return rc ?: services_await(a, DOCKER, err);
}

/* ---- the whole ---- */

/* The first machine forgets last, so an interrupted run still finds the records. */
static int tidy(struct host *h, struct mesh_err *err)
{
	int rc = source_of(h->a) == DOCKER ? host_do(h, "discard", NULL, err) : 0;

	return rc ?: host_do(h, h->index ? "remove_helpers; forget" : "remove_helpers", NULL, err);
}

static int finish(struct adoption *a, struct mesh_err *err)
{
	int rc = nodes_make(manager_api(a, DOCKER), jo(a->record, "Nodes"), NULL, err);

	rc = rc ?: secrets_remove_reader(a, err);
	rc = rc ?: hosts_each(a, tidy, err);
	rc = rc ?: host_do(a->hosts.data[0], "forget", NULL, err);
	if (!rc)
		adoption_say(a, "\nSwarm has the services. meshd stays installed, in no cluster.");
	return rc;
}

static int begin(struct adoption *a, struct mesh_err *err)
{
	JSON_CLEAN now = NULL;
	int rc = hosts_each(a, check_saved, err);

	rc = rc ?: plan_back(a, true, &now, err);
	for (size_t i = 0; !rc && now && i < a->hosts.len; i++)
		volumes_check(a->hosts.data[i], DOCKER);
	rc = rc ?: adoption_confirm(a, "Return to Swarm?", err);
	if (!rc && now) {
		a->on_failure = "No service of meshd was stopped. The same command tries again.";
		rc = prepare_back(a, jo(now, "Nodes"), err);
	}
	return rc ?: record_store(a, RECORD_BACK, a->plan, err);
}

int adopt_undo(struct adoption *a, struct mesh_err *err)
{
	bool stopped = a->record_back || hosts_marked(a, MARK_MOVED);
	int rc = stopped ? 0 : observe_stopping(a, &stopped, err);

	if (rc)
		return rc;
	if (!hosts_marked(a, "home")) {
		adoption_say(a, "This swarm has no adoption to undo.");
		return 0;
	}
	if (!stopped) {
		a->plan = json_object();
		plan_note(a->plan,
		          "the services run in Swarm, and go on. The copies that were made for meshd are removed");
		return adoption_confirm(a, "Go on?", err) ?: finish(a, err);
	}
	a->plan = json_incref(a->record_back);
	if ((rc = a->plan ? adoption_confirm(a, "Go on returning to Swarm?", err) : begin(a, err)))
		return rc;
	a->on_failure = "Services are stopped. The same command goes on.";
	if (!hosts_marked(a, MARK_RETURNED)) {
		adoption_say(a, "Stopping the services");
		rc = hosts_in_swarm(a) == a->hosts.len ? swarm_drain(a, err) : 0;
		rc = rc ?: hosts_each(a, bring_data, err);
	}
	rc = rc ?: hosts_each(a, rejoin_manager, err);
	rc = rc ?: hosts_each(a, rejoin_worker, err);
	rc = rc ?: adoption_await(a, READY_SECONDS, check_swarm, NULL, err);
	rc = rc ?: start_services(a, err);
	return rc ?: finish(a, err);
}
