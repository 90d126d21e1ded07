/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Waits until a cluster of simulated daemons is as ordered, and says what is not. */
#pragma once

#include "control/meshd/manager/lost_log.h"
#include "tests/sim/orders.h"

static const char *odd_machine(const struct machine *mc)
{
	const struct md_node *n = store_get(truth.s, STORE_NODE, mc->id.peer.node.s);
	if (!mc->d || n->status.state != MD_NODE_READY)
		return "is not there";
	if ((n->spec.role == MD_ROLE_MANAGER) != (mc->d->m.manager != NULL))
		return "is not what it is to be";
	if (!mc->d->m.manager)
		return NULL;
	if (lost_log(mc->d->m.manager))
		return "has lost its log and is no new member";
	const struct raft_conf *c = raft_node_members(manager_raft(mc->d->m.manager));
	size_t managers = 0;
	STORE_EACH(truth.s, STORE_NODE, struct md_node, m)
		managers += m->spec.role == MD_ROLE_MANAGER;
	for (unsigned i = 0; i < c->n; i++)
		if (!c->m[i].voter)
			return "knows of a member that does not vote";
	if (c->n != managers)
		return "does not know who the managers are";
	return store_index(manager_store(mc->d->m.manager)) == truth.index ? NULL : "is behind";
}

static const char *odd_service(const struct md_service *v)
{
	struct store_list l = store_tasks_of_service(truth.s, v->meta.id);
	uint64_t serve = 0;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (!md_task_wanted(t) && !md_task_ended(t))
			return "has a task that does not end";
		const struct machine *on = NULL;
		for (int k = 0; k < n_machines; k++)
			if (streq(machines[k].id.peer.node.s, t->node.s))
				on = &machines[k];
		const struct box *b = on ? map_get(&on->boxes, t->meta.id) : NULL;
		serve += md_task_wanted(t) && t->status.traffic == MD_TRAFFIC_SERVING && b && b->runs;
	}
	return serve == md_service_replicas(&v->spec) ? NULL : "has more or fewer tasks than ordered";
}

/* NULL when all is. */
static const char *odd(void)
{
	static char text[120];
	const char *what = orders_open() ? "has no answer" : NULL;
	if (what)
		return "an order has no answer";
	const struct machine *clone = &machines[n_machines];
	if (clone->clone && (!clone->d->m.clone || clone->d->m.manager))
		return "the clone is not refused";
	MAP_FOREACH(&clone->boxes, e)
		if (((const struct box *)e->value)->runs)
			return "a task runs on its node and on the clone";
	for (int i = 0; i < n_machines; i++) {
		what = odd_machine(&machines[i]);
		snprintf(text, sizeof(text), "%s %s", machines[i].name, what ? what : "");
		if (what)
			return text;
	}
	STORE_EACH(truth.s, STORE_SERVICE, struct md_service, v) {
		what = odd_service(v);
		snprintf(text, sizeof(text), "service %s %s", v->spec.name, what ? what : "");
		if (what)
			return text;
	}
	return NULL;
}

static void show_session(void *, const char *node, bool connected, uint64_t sent, uint64_t acked)
{
	tell("session of %s: %s, %llu sent, %llu acknowledged", node, connected ? "open" : "closed",
	     (unsigned long long)sent, (unsigned long long)acked);
}

/* For the end of a trace. */
static void show_all(void)
{
	for (int i = 0; i < n_machines; i++)
		if (machines[i].d && machines[i].d->m.manager && manager_leads(machines[i].d->m.manager)) {
			tell("%s leads", machines[i].name);
			manager_each_session(machines[i].d->m.manager, show_session, NULL);
		}
	for (int i = 0; i < n_machines; i++)
		if (machines[i].d && machines[i].d->m.manager) {
			const struct raft_conf *c = raft_node_members(manager_raft(machines[i].d->m.manager));
			for (unsigned k = 0; k < c->n; k++)
				tell("%s knows member %llx%s", machines[i].name, (unsigned long long)c->m[k].id,
				     c->m[k].voter ? "" : ", which does not vote");
		}
	STORE_EACH(truth.s, STORE_NODE, struct md_node, n)
		tell("%s is %s, %s, to be a %s, member %llx", n->description.hostname ? n->description.hostname : "?",
		     md_node_state_names.names[n->status.state], md_availability_names.names[n->spec.availability],
		     md_node_role_names.names[n->spec.role], n->manager ? (unsigned long long)n->manager->raft_id : 0);
	STORE_EACH(truth.s, STORE_SERVICE, struct md_service, v)
		tell("service %s replicas %llu", v->spec.name, (unsigned long long)md_service_replicas(&v->spec));
	STORE_EACH(truth.s, STORE_TASK, struct md_task, t) {
		const struct md_node *n = store_get(truth.s, STORE_NODE, t->node.s);
		tell("task %s %s.%llu on %s: %s, wanted %s, traffic %d, drained %d, known %d: %s", t->meta.id,
		     t->service_name, (unsigned long long)t->slot, n ? n->description.hostname : "-",
		     md_task_state_names.names[t->status.state], md_task_state_names.names[t->desired_state],
		     t->status.traffic, t->drained, t->known, t->status.message ? t->status.message : "");
	}
}

static void settle(int64_t patience)
{
	int64_t end = sim.now + patience;
	const char *what;
	do {
		run_until(sim.now + 500 * MS);
		what = odd();
	} while (what && sim.now < end);
	if (what)
		show_all();
	CHECK(!what, "after %lld s: %s", (long long)(patience / SEC), what);
}

SIM_UNUSED static void check_stores(void)
{
	struct buf all = { 0 }, own = { 0 };
	store_snapshot_encode(truth.s, &all);
	for (int i = 0; i < n_machines; i++) {
		if (!machines[i].d->m.manager)
			continue;
		buf_clear(&own);
		store_snapshot_encode(manager_store(machines[i].d->m.manager), &own);
		CHECK(own.len == all.len && !memcmp(own.data, all.data, all.len), "the store of %s is another one",
		      machines[i].name);
	}
	buf_fini(&all);
	buf_fini(&own);
}
