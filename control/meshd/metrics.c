/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/clock.h"
#include "control/loop/loop_time.h"
#include "base/text/prom.h"
#include "base/core/version.h"
#include "control/agent/logs/status.h"
#include "control/manager/feature/feature.h"
#include "control/meshd/alert_metrics.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/metrics.h"
#include "control/meshd/worker/disk.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/outcomes.h"
#include "control/meshd/worker/session.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

static void tasks(struct buf *b, const struct store *s)
{
	uint64_t n[MD_TASK_STATE_MAX] = { 0 };
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (t->status.state >= 0 && t->status.state < MD_TASK_STATE_MAX)
			n[t->status.state]++;
	prom_family(b, "mesh_tasks", "gauge", "Tasks of the cluster by state.");
	for (int i = 0; i < MD_TASK_STATE_MAX; i++)
		prom_u64(b, "mesh_tasks", n[i], "state", md_task_state_names.names[i], PROM_END);
}

static void nodes(struct buf *b, const struct store *s)
{
	prom_family(b, "mesh_node_disk_nearly_full", "gauge", "Does the node get no new tasks for lack of disk space?");
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		prom_u64(b, "mesh_node_disk_nearly_full", n->description.disk != NULL, "node", n->description.hostname,
		         "id", n->meta.id, PROM_END);
	prom_family(b, "mesh_node_up", "gauge", "Is the node ready?");
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		prom_u64(b, "mesh_node_up", n->status.state == MD_NODE_READY, "node", n->description.hostname, "id",
		         n->meta.id, PROM_END);
}

static void replicas(struct buf *b, struct store *s)
{
	prom_family(b, "mesh_service_tasks_running", "gauge", "Running tasks of a service.");
	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		struct store_list l = store_tasks_of_service(s, v->meta.id);
		uint64_t n = 0;
		for (size_t i = 0; i < l.n; i++)
			n += ((const struct md_task *)l.v[i])->status.state == MD_TASK_RUNNING;
		prom_u64(b, "mesh_service_tasks_running", n, "service", v->spec.name, PROM_END);
	}
}

static void wanted(struct buf *b, struct store *s)
{
	prom_family(b, "mesh_service_tasks_wanted", "gauge", "Tasks that a replicated service should have now.");
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (md_service_mode_of(&v->spec) == MD_MODE_REPLICATED)
			prom_u64(b, "mesh_service_tasks_wanted", md_service_wanted(v), "service", v->spec.name,
			         PROM_END);
}

static void on_session(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked)
{
	prom_u64(arg, "mesh_node_version_behind", connected && sent > acked ? sent - acked : 0, "id", node, PROM_END);
}

static void raft(struct buf *b, struct manager *mgr)
{
	const struct raft_node *r = manager_raft(mgr);
	if (!r)
		return;
	prom_times(b, "mesh_raft_commit_seconds",
	           "From the moment this leader is given a change until a majority has it on disk and it is applied.",
	           &raft_node_times(r)->commit);
	prom_times(b, "mesh_raft_fsync_seconds", "How long the disk takes to make a write of the log durable.",
	           &raft_node_times(r)->sync);
	if (!manager_leads(mgr))
		return;
	prom_family(b, "mesh_raft_behind", "gauge", "Entries of the log that a manager does not have on disk yet.");
	STORE_EACH(manager_store(mgr), STORE_NODE, struct md_node, n)
		if (n->manager)
			prom_u64(b, "mesh_raft_behind", raft_node_behind(r, n->manager->raft_id), "node",
			         n->description.hostname, "id", n->meta.id, PROM_END);
}

static void addresses(struct buf *b, struct manager *mgr)
{
	static const char *const family[] = { "mesh_network_addresses_used", "mesh_network_addresses" };
	static const char *const help[] = { "Addresses of a network that services and tasks have.",
		                            "Addresses that services and tasks of a network can have." };
	for (int i = 0; i < 2; i++) {
		prom_family(b, family[i], "gauge", help[i]);
		STORE_EACH(manager_store(mgr), STORE_NETWORK, struct md_network, n) {
			size_t v[2];
			if (manager_network_usage(mgr, n->meta.id, &v[0], &v[1]))
				prom_u64(b, family[i], v[i], "network", n->spec.name, PROM_END);
		}
	}
}

static void cluster(struct buf *b, struct manager *mgr)
{
	struct store *s = manager_store(mgr);
	prom_family(b, "mesh_objects", "gauge", "Objects in the cluster's store.");
	for (int k = 0; k < STORE_KIND_MAX; k++)
		prom_u64(b, "mesh_objects", store_count(s, k), "kind", store_kind_name(k), PROM_END);
	prom_family(b, "mesh_store_index", "gauge", "Last log index applied.");
	prom_u64(b, "mesh_store_index", store_index(s), PROM_END);
	prom_family(b, "mesh_raft_leader", "gauge", "Does this manager lead?");
	prom_u64(b, "mesh_raft_leader", manager_leads(mgr), PROM_END);
	prom_family(b, "mesh_raft_term", "gauge", "Term of the consensus.");
	prom_u64(b, "mesh_raft_term", manager_term(mgr), PROM_END);
	raft(b, mgr);
	prom_family(b, "mesh_sessions", "gauge", "Agents connected to this manager.");
	prom_u64(b, "mesh_sessions", manager_sessions(mgr), PROM_END);
	tasks(b, s);
	replicas(b, s);
	wanted(b, s);
	nodes(b, s);
	alert_metrics_services(b, s);
	alert_metrics_managers(b, s);
	FEATURE_CALL(prom, s, clock_wall_ns(), b);
	if (!manager_leads(mgr))
		return;
	prom_family(b, "mesh_node_version_behind", "gauge",
	            "Versions of the network state a node has not acknowledged.");
	manager_each_session(mgr, on_session, b);
	addresses(b, mgr);
}

void metrics_write(struct meshd *m, struct buf *out)
{
	struct dp_stats s;
	prom_family(out, "mesh_build_info", "gauge", "Version of meshd; always 1.");
	prom_u64(out, "mesh_build_info", 1, "version", mesh_version, PROM_END);
	bool whole = network_stats(m->network, &s);
	prom_family(out, "mesh_dataplane_up", "gauge", "Does the data plane run?");
	prom_u64(out, "mesh_dataplane_up", whole, PROM_END);
	prom_family(out, "mesh_session_up", "gauge", "Is this node connected to a manager?");
	prom_u64(out, "mesh_session_up", m->session && session_welcomed(m->session), PROM_END);
	turns_prom(out);
	disk_prom(m->disk, out);
	if (m->agent)
		agent_logs_prom(m->agent, out);
	if (whole)
		dp_stats_prom(&s, out);
	sch_clear(&dp_stats_schema, &s);
	SCH_LOCAL(node_outcomes, outcomes);
	outcomes_get(m, &outcomes);
	outcomes_prom(&outcomes, out);
	NODE_PARTS_CALL(&m->parts, prom, out);
	if (m->in_swarm && m->identity)
		alert_metrics_certificates(out, net_identity_self(m->identity),
		                           m->manager ? store_cluster(manager_store(m->manager)) : NULL);
	if (m->manager)
		cluster(out, m->manager);
}

/* TCP and UDP ports count alike: the URL has only a number. */
static bool port_health(const struct dp_stats *s, unsigned port, struct buf *out)
{
	bool known = false, well = false;
	for (size_t i = 0; i < s->ports.n; i++) {
		known |= s->ports.v[i].port == port;
		well |= s->ports.v[i].port == port && s->ports.v[i].open;
	}
	buf_printf(out, "port %u: %s\n", port,
	           !known ? "not published"
	           : well ? "ok"
	                  : "this node has no task for its clients");
	return well;
}

bool metrics_health(struct meshd *m, unsigned port, struct buf *out)
{
	struct dp_stats s;
	bool well = network_stats(m->network, &s);
	const char *of_proxy = NODE_PARTS_FIRST(&m->parts, health, port);
	if (!well) {
		buf_puts(out, "no data plane runs on this node\n");
	} else if (!s.taken_over) {
		well = false;
		buf_puts(out, "the data plane of this node is starting\n");
	} else if (of_proxy) {
		well = !*of_proxy;
		buf_printf(out, "port %u: %s\n", port, well ? "ok" : of_proxy);
	} else if (port) {
		well = port_health(&s, port, out);
	} else {
		buf_puts(out, "ok\n"); /* it forwards without a manager too */
	}
	sch_clear(&dp_stats_schema, &s);
	return well;
}
