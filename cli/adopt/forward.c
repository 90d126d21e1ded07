/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From Swarm to meshd. Each step ends on all machines before the next one begins. */
#include "cli/adopt/cluster.h"
#include "cli/adopt/directions.h"
#include "cli/adopt/objects.h"
#include "cli/adopt/observe.h"
#include "cli/adopt/ports.h"
#include "cli/adopt/prepare.h"
#include "cli/core/encryption.h"
#include "cli/core/units.h"
#include "cli/machine/join.h"

#define READY_SECONDS 120

/* ---- leaving the swarm ---- */

static int free_ports(struct host *h, struct mesh_err *err)
{
	CLEAN_FREE char *call = xasprintf("free_ports %.0f", jf(h->a->plan, "Init.DataPathPort") ?: 4789);
	const json_t *machine = list_find(jo(h->a->survey, "Machines"), "Name", host_name(h));
	CLEAN_BUF struct buf ports = { 0 };

	buf_puts(&ports, "2377|7946");
	EACH(s, jo(h->a->survey, "Services"))
		EACH(p, jo(s, "Endpoint.Ports"))
			if (!standalone_with_port(machine, ji(p, "PublishedPort"), NULL))
				buf_printf(&ports, "|%.0f", jf(p, "PublishedPort"));
	return host_do(h, call, buf_str(&ports), err);
}

static int leave(struct host *h, struct mesh_err *err)
{
	machine_say(host_machine(h), "leaving the swarm");
	return host_do(h, "await_tasks docker 60; leave_swarm", NULL, err);
}

static int leave_with_data(struct host *h, struct mesh_err *err)
{
	int rc = leave(h, err);

	rc = rc ?: volumes_copy(h, DOCKER, MESHD, true, err);
	return rc ?: free_ports(h, err);
}

/* Engines that leave at the same moment may need a restart, so those with standalone containers go first, one by one. */
static int leave_all(struct adoption *a, struct mesh_err *err)
{
	for (size_t i = 0; i < a->hosts.len; i++) {
		struct host *h = a->hosts.data[i];
		int rc = jb(list_find(jo(a->plan, "Machines"), "Name", host_name(h)), "Standalone")
		                 ? leave(h, err) ?: free_ports(h, err)
		                 : 0;
		if (rc)
			return mesh_wrap(err, rc, "%s", host_name(h));
	}
	return hosts_each(a, leave_with_data, err);
}

static int mark_moved(struct host *h, struct mesh_err *err)
{
	return host_do(h, "mark", MARK_MOVED, err);
}

static int stop_swarm(struct adoption *a, struct mesh_err *err)
{
	int rc = 0;

	if (hosts_in_swarm(a) == a->hosts.len) {
		adoption_say(a, "Stopping the services");
		rc = swarm_drain(a, err);
	}
	if (!rc && !hosts_marked(a, MARK_MOVED))
		rc = leave_all(a, err);
	return rc ?: hosts_each(a, mark_moved, err);
}

/* ---- the new cluster ---- */

static int join(struct host *h, struct mesh_err *err)
{
	struct machine *m = host_machine(h);
	JSON_CLEAN body = host_node_request(h);

	if (m->node)
		return 0;
	machine_say(m, h->index ? "joining" : "beginning the cluster");
	if (h->index) {
		jset(body, "JoinToken", json_string(js(h->a->tokens, node_rank(host_node(h)) ? "Manager" : "Worker")));
		jset(body, "RemoteAddrs", json_deep_copy(m->fleet->managers));
	} else {
		/* The services are stopped, so no join may be refused. Docker has sent in clear too. */
		jset(body, "Spec.EncryptionConfig.Mode", json_string("never"));
	}
	return join_enter(m, h->index ? "/swarm/join" : "/swarm/init", body, err);
}

/* A task would start on an empty volume if the managers did not know of the copy yet. */
static int check_ready(struct adoption *a, void *client, struct mesh_err *err)
{
	JSON_CLEAN nodes = NULL;
	JSON_CLEAN known = NULL;
	int rc = api_get(client, &nodes, err, "/nodes") ?: api_get(client, &known, err, "/_mesh/volumes");

	VEC_EACH(&a->fleet.all, const struct machine, m) {
		const json_t *node = list_find(nodes, "ID", m->node);
		if (!rc &&
		    (!streq(js(node, "Status.State"), "ready") || !streq(js(node, "Description.Hostname"), m->name)))
			rc = mesh_fail(err, MESH_E_TIMEOUT, "the new cluster has no ready node %s", m->name);
	}
	EACH(v, jo(a->plan, "Volumes"))
		if (!rc && jb(v, "Copy") &&
		    !list_find(jo(list_find(jo(known, "Volumes"), "Name", js(v, "Name")), "Copies"), "Hostname",
		               js(v, "Node")))
			rc = mesh_fail(err, MESH_E_TIMEOUT, "the managers do not learn of volume %s on %s",
			               js(v, "Name"), js(v, "Node"));
	return rc;
}

static int form_cluster(struct adoption *a, struct mesh_err *err)
{
	struct cli *c = manager_api(a, MESHD);
	JSON_CLEAN swarm = NULL;
	JSON_CLEAN info = NULL;
	int rc = join(a->hosts.data[0], err);

	rc = rc ?: api_get(c, &swarm, err, "/swarm");
	rc = rc ?: api_get(c, &info, err, "/info");
	a->tokens = json_incref(jo(swarm, "JoinTokens"));
	EACH(manager, jo(info, "Swarm.RemoteManagers"))
		jadd_once(a->fleet.managers, js(manager, "Addr"));
	rc = rc ?: hosts_each(a, join, err);
	rc = rc ?: swarm_set_encryption(c, "auto", err); /* A pair that cannot switch stays in clear. */
	if (rc)
		return rc;
	VEC_EACH(&a->fleet.all, struct machine, m) {
		if (!m->facts)
			m->facts = json_pack("{s:s}", "host", m->name);
		join_remember(m, &(struct cluster){ .info = info });
	}
	return adoption_await(a, READY_SECONDS, check_ready, c, err);
}

/* A paused node had tasks, so it is paused only when they run again. */
static int describe_nodes(struct adoption *a, bool with_pause, struct mesh_err *err)
{
	int rc = 0;

	for (size_t i = 0; !rc && i < a->hosts.len; i++) {
		JSON_CLEAN members = jpick(jo(host_node(a->hosts.data[i]), "Spec"),
		                           with_pause ? "Availability" : "Labels Availability");
		if (with_pause != streq(js(members, "Availability"), "pause"))
			jdel(members, "Availability");
		rc = object_update(manager_api(a, MESHD), "nodes", a->fleet.all.data[i].node, members, err);
	}
	return rc;
}

static int finish(struct host *h, struct mesh_err *err)
{
	return host_do(h, "drop_secrets", NULL, err) ?: machine_await_driver(host_machine(h), err);
}

static int start_services(struct adoption *a, struct mesh_err *err)
{
	struct cli *c = manager_api(a, MESHD);
	int rc = describe_nodes(a, false, err) ?: secrets_fetch(a, err);

	adoption_say(a, "Starting the services");
	rc = rc ?: objects_create(a, c, err);
	if (!rc)
		a->on_failure = "The services are in meshd. The same command goes on, and --undo returns to Swarm.";
	rc = rc ?: services_await(a, MESHD, err);
	rc = rc ?: objects_unpin(a, c, err);
	rc = rc ?: describe_nodes(a, true, err);
	rc = rc ?: hosts_each(a, finish, err);
	return rc ?: host_do(a->hosts.data[0], "mark", MARK_DONE, err);
}

/* ---- the whole ---- */

static int begin(struct adoption *a, struct mesh_err *err)
{
	int rc = prepare_plan(a, err) ?: adoption_confirm(a, "Set up meshd and try it? No service is stopped.", err);

	if (rc)
		return rc;
	a->on_failure = "No service was stopped. The same command tries again, and --undo removes the copies.";
	rc = prepare_install(a, err) ?: adoption_ask(a, "meshd takes the swarm. Move it now?", "the swarm stays", err);
	if (rc)
		return rc;

	adoption_say(a, "Preparing, while the services run");
	rc = prepare_all(a, err);
	a->stopped_ns = clock_wall_ns();
	return rc;
}

static int resume(struct adoption *a, struct mesh_err *err)
{
	a->plan = adopt_plan(a->survey);
	plan_note(a->plan, "an earlier run has stopped the services in Swarm, and %zu of %zu machines have left it",
	          a->hosts.len - hosts_in_swarm(a), a->hosts.len);
	return adoption_confirm(a, "Go on?", err);
}

static int compare(struct adoption *a, struct mesh_err *err)
{
	a->on_failure =
		"The services are in meshd. The same command compares the ports again, as after a change of the "
		"firewall, and --undo returns to Swarm.";
	return ports_compare(a, err);
}

int adopt_forward(struct adoption *a, struct mesh_err *err)
{
	bool stopping;

	if (a->record_back)
		return mesh_fail(err, MESH_E_CONFLICT, "the way back has begun: finish it with --undo first");
	if (hosts_marked(a, MARK_DONE)) {
		adoption_say(a, "This swarm has been adopted already.");
		a->plan = json_object();
		return compare(a, err);
	}
	int rc = observe_stopping(a, &stopping, err);
	rc = rc ?: stopping ? resume(a, err) : begin(a, err);
	if (rc)
		return rc;
	a->on_failure = "Services are stopped. The same command goes on, and --undo returns to Swarm.";
	rc = stop_swarm(a, err);
	rc = rc ?: form_cluster(a, err);
	rc = rc ?: start_services(a, err);
	rc = rc ?: compare(a, err);
	if (!rc)
		adoption_say(a,
		             "\nThe swarm is adopted; --undo is the way back. To use the cluster from here:\n  export "
		             "MESH_HOST=ssh://%s\n"
		             "  meshctl service ls",
		             a->hosts.data[0]->target);
	return rc;
}
