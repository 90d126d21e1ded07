/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes a cluster of simulated daemons from a seed, and ends it. */
#pragma once

#include "control/manager/swarm/bootstrap.h"
#include "control/manager/orchestrator/orchestrator.h"
#include "tests/sim/orders.h"

static bool calm, over;
static uint64_t snapshot_entries;

static struct machine *leader(void)
{
	for (int i = 0; i < n_machines; i++)
		if (machines[i].d && machines[i].d->m.manager && manager_leads(machines[i].d->m.manager))
			return &machines[i];
	return NULL;
}

static void start_others(void *, uint64_t)
{
	for (int i = 1; i < n_machines; i++)
		daemon_start(&machines[i], resume);
}

static void on_formed(void *arg, int code, const char *, const struct mesh_err *err)
{
	struct daemon *d = arg;
	CHECK(!code, "the first commit: %s", mesh_err_text(err, code));
	d->m.session = session_open(&d->m);
	later(NULL, 0, start_others, NULL, 0);
}

static void put_first_objects(struct daemon *d, struct store_tx *tx, uint64_t managers)
{
	struct md_cluster cluster = { 0 };
	struct md_node first = { .spec.role = MD_ROLE_MANAGER, .status.state = MD_NODE_READY };
	char id[MESH_ID_LEN + 1];
	mesh_id_set(cluster.meta.id, d->m.st.cluster.s);
	cluster.spec.raft.snapshot_interval = snapshot_entries; /* often enough for a short run */
	cluster.spec.raft.log_entries_for_slow_followers = snapshot_entries / 4;
	if (sim.seed % 4 == 1) { /* lost managers are replaced by themselves */
		smap_set(&cluster.spec.labels, "mesh.managers", "3");
		smap_set(&cluster.spec.labels, "mesh.managers.after", "3s");
	}
	mesh_id_set(first.meta.id, d->m.st.node.s);
	first.description.hostname = xstrdup(d->mc->name);
	first.manager = XNEW(struct md_manager_status);
	*first.manager = (struct md_manager_status){ true, MD_REACH_REACHABLE, xstrdup(d->m.st.announced), 1 };
	orch_bootstrap(tx, &cluster, &first, &d->m.rng);
	sch_clear(&md_node_schema, &first);
	sch_clear(&md_cluster_schema, &cluster);
	for (int i = 1; i < n_machines; i++) {
		struct md_node *n = store_tx_create(tx, STORE_NODE, machines[i].id.peer.node.s);
		n->spec.role = (uint64_t)i < managers ? MD_ROLE_MANAGER : MD_ROLE_WORKER;
		str_set(&n->status.addr, machines[i].addr);
	}
	struct md_config *c = store_tx_create(tx, STORE_CONFIG, REGISTER);
	str_set(&c->spec.name, "register");
	mesh_id_make(&sim.rng, id);
	struct md_network *blue = store_tx_create(tx, STORE_NETWORK, id);
	str_set(&blue->spec.name, "blue");
	str_set(&blue->spec.driver.name, "overlay");
	str_set(&blue->spec.scope, "swarm");
}

static uint64_t managers_wanted;

static void form(void *arg, uint64_t)
{
	struct daemon *d = arg;
	CHECK(manager_leads(d->m.manager), "the first manager does not lead");
	struct store_tx *tx = store_tx_new(manager_store(d->m.manager), clock_wall_ns());
	put_first_objects(d, tx, managers_wanted);
	manager_commit(d->m.manager, tx, on_formed, d);
}

static void found(struct daemon *d)
{
	struct mesh_err err = { 0 };
	sch_copy(&node_state_schema, &d->m.st, &d->mc->st);
	d->m.identity = &d->mc->id;
	d->m.in_swarm = true;
	int rc = manager_open(&d->m, true, &d->m.manager, &err);
	CHECK(!rc, "no first manager: %s", mesh_err_text(&err, rc));
	later(&d->p, MS, form, d, 0);
}

static void machine_make(int i, const char *cluster)
{
	struct machine *mc = &machines[i];
	struct node_state *st = &mc->st;
	*mc = (struct machine){ .host = i };
	snprintf(mc->name, sizeof(mc->name), "n%d", i);
	snprintf(mc->addr, sizeof(mc->addr), "10.0.0.%d", i + 1);
	mesh_id_make(&sim.rng, st->node.s);
	mesh_id_set(st->cluster.s, cluster);
	st->manager = i == 0;
	str_set(&st->advertise_addr, mc->addr);
	str_set(&st->listen_addr, "0.0.0.0:2377");
	st->announced = xasprintf("%s:2377", mc->addr);
	struct wire_manager *first = LIST_ADD(&st->managers);
	first->node = machines[0].st.node;
	first->addr = xstrdup(machines[0].st.announced);
	mc->id.peer = (struct net_peer){
		.cluster = st->cluster, .node = st->node, .manager = i == 0, .not_after = INT64_MAX
	};
	char addr[sizeof(mc->id.peer.addr)];
	snprintf(addr, sizeof(addr), "%s:40000", mc->addr);
	memcpy(mc->id.peer.addr, addr, sizeof(addr));
	links.id[i] = &mc->id;
	links.on[i] = true;
	disks[i].slow = 2 * MS;
}

/* It has up to two workers more than these. */
static void cluster_begin_with(uint64_t seed, uint64_t managers, int workers)
{
	char id[MESH_ID_LEN + 1];
	sim_begin(seed);
	truth_begin();
	calm = over = flaky = false;
	snapshot_entries = 30 + below(400);
	managers_wanted = managers;
	n_machines = (int)managers + workers + (int)below(3);
	links.slow = 4 * MS;
	mesh_id_make(&sim.rng, id);
	for (int i = 0; i < n_machines; i++)
		machine_make(i, id);
	daemon_start(&machines[0], found);
}

SIM_UNUSED static void cluster_begin(uint64_t seed)
{
	cluster_begin_with(seed, seed % 10 == 0 ? 7 : seed % 3 == 0 ? 5 : 3 + seed % 2, 1);
}

/* The daemons end as if killed, and give back what they hold. */
static void cluster_end(void)
{
	over = calm = true;
	n_machines += machines[n_machines].clone;
	for (int i = 0; i < n_machines; i++) {
		MAP_FOREACH(&machines[i].boxes, e)
			((struct box *)e->value)->gone = true;
		if (machines[i].d)
			machine_off(&machines[i], true);
	}
	while (sim.queue.heap.len)
		(void)sim_turn(INT64_MAX);
	sim.running = NULL;
	for (int i = 0; i < n_machines; i++) {
		MAP_FOREACH(&machines[i].boxes, e)
			sch_clear(&md_task_status_schema, &((struct box *)e->value)->status);
		map_fini(&machines[i].boxes);
		map_fini(&machines[i].routes);
		sch_clear(&node_state_schema, &machines[i].st);
		disk_forget(&disks[i]);
		disk_forget(&copies[i]);
	}
	memset(marks, 0, sizeof(marks));
	links_end();
	truth_end();
	orders_end();
	sim_end();
	memset(machines, 0, sizeof(machines));
}
