/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Attaches and detaches tasks, with the parts that have a share in that. */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/interfaces/part.h"
#include "dataplane/parts/listeners/part.h"
#include "dataplane/parts/macvlan/part.h"
#include "dataplane/parts/outcomes/part.h"
#include "dataplane/parts/refusals/part.h"
#include "dataplane/thread/thread.h"

#define WAIT_NS (10 * NS_PER_SEC) /* for a delta with the task's network */
#define ATTACH_BATCH 8            /* tasks attached before a pass; each takes the kernel some milliseconds */

struct ifindexes VEC(int);

static uint32_t task_number(const struct node *node, const task_id *id)
{
	uint32_t n = hash32(id->s, strlen(id->s));
	for (;; n++) {
		bool taken = !n;
		MAP_FOREACH(&node->tasks, e)
			taken |= ((const struct dp_task *)e->value)->number == n;
		if (!taken)
			return n;
	}
}

bool tasks_networks_known(const struct node *node, const struct dp_attach *a)
{
	for (size_t i = 0; i < a->nets.n; i++)
		if (!ID_EMPTY(a->nets.v[i].network) && !map_has(&node->desired.networks, a->nets.v[i].network.s))
			return false;
	return true;
}

static int open_diag(int ns, struct mesh_err *err)
{
	int prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;
	int fd = sd_open(err);
	netns_leave(prev);
	return fd;
}

static struct dp_task *task_new(struct node *node, const struct dp_attach *a)
{
	struct dp_task *t = XNEW(struct dp_task);
	t->kind = a->kind;
	t->id = a->task;
	t->service = a->service;
	t->pid = a->pid;
	t->router = a->router;
	t->egress = a->egress;
	t->sd = -1;
	t->number = task_number(node, &a->task);
	t->host_ports.n = a->host_ports.n;
	if (a->host_ports.n)
		t->host_ports.v = xmemdup(a->host_ports.v, a->host_ports.n * sizeof(*a->host_ports.v));
	return t;
}

/* Makes the next pass look at the task's interfaces and host ports. */
static void touch_wired(struct node *node, const struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++)
		desired_touch_endpoint(&node->desired, &t->nets.v[i].network, &t->nets.v[i].wire.ip);
	for (size_t i = 0; i < t->host_ports.n; i++)
		desired_touch_port(&node->desired, t->host_ports.v[i].protocol, t->host_ports.v[i].published);
}

/* Makes the next pass build the names of the task's networks again. */
static void touch_zones(struct node *node, const struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++)
		map_put(&node->desired.dirty_nets, t->nets.v[i].network.s, node);
	for (size_t i = 0; i < t->lans.n; i++)
		map_put(&node->desired.dirty_nets, t->lans.v[i].want.network.s, node);
}

static bool has_net(const struct dp_task *t, const network_id *n)
{
	for (size_t i = 0; i < t->nets.n; i++)
		if (ID_EQ(t->nets.v[i].network, *n))
			return true;
	return false;
}

static bool same_nets(const struct dp_task *t, const struct dp_attach *a)
{
	bool same = t->nets.n == a->nets.n && macvlan_same(&t->lans, a);
	for (size_t i = 0; i < a->nets.n && same; i++)
		same = has_net(t, &a->nets.v[i].network);
	return same;
}

static void drop_waiting(struct node *node, const task_id *task)
{
	for (size_t i = node->waiting.len; i-- > 0;) {
		if (!ID_EQ(node->waiting.data[i].attach->task, *task))
			continue;
		dp_attach_free(node->waiting.data[i].attach);
		vec_remove(&node->waiting, i);
	}
}

static bool is_waited_for(const struct node *node, const char *host_name)
{
	char name[IFNAMSIZ];
	for (size_t i = 0; i < node->waiting.len; i++) {
		const struct dp_attach *a = node->waiting.data[i].attach;
		for (size_t k = 0; k < a->nets.n; k++) {
			wire_host_name(&node->wire, a->task.s, a->nets.v[k].network.s, name);
			if (strcmp(name, host_name) == 0)
				return true;
		}
	}
	return false;
}

/* Programs go with their devices: detaching them first would wait for the kernel once for each. Empties links. */
static int delete_links(struct node *node, struct ifindexes *links)
{
	int rc = kern_links_del(node->wire.k, links->data, links->len);
	for (size_t i = 0; node->driver->detach_task && i < links->len; i++)
		node->driver->detach_task(node, links->data[i]);
	vec_fini(links);
	return rc;
}

static void unwire(struct node *node, struct dp_task *t)
{
	struct ifindexes links = { 0 };
	macvlan_detach(node, t);
	for (size_t i = 0; i < t->nets.n; i++) {
		if (!t->nets.v[i].wire.ifindex)
			continue;
		vec_push(&links, t->nets.v[i].wire.ifindex);
	}

	int rc = delete_links(node, &links);
	if (rc)
		log_warn("cannot delete a task's interfaces task=%s error=%s", t->id.s, mesh_code_text(rc));
}

/* ---- attach --------------------------------------------------------------------------------------- */

static int wire_up(struct dp *d, const struct dp_attach *a, struct dp_task *t, struct mesh_err *err)
{
	CLEAN_CLOSE int ns = netns_open(a->pid, err);
	if (ns < 0)
		return ns;
	if (netns_is_current(ns))
		return mesh_fail(err, MESH_E_INVALID, "process %d is in the host's own network namespace", (int)a->pid);

	int rc = macvlan_attach(&d->node, t, ns, a, err);
	if (!rc)
		rc = interfaces_resolve(d->parts.interfaces, ns, a, t, err);
	if (!rc) {
		t->sd = open_diag(ns, err);
		rc = t->sd < 0 ? t->sd : 0;
		t->netns = rc || a->kind == DP_ATTACH_PEER ? 0 : sd_netns(t->sd); /* No socket there is a peer's. */
	}
	if (!rc)
		rc = interfaces_wire(&d->node, ns, t, err);
	if (!rc)
		rc = dns_attach(d->parts.dns, a, t, ns, err);
	if (rc)
		unwire(&d->node, t);
	return rc;
}

/* Moves a running task to other networks. Interfaces on networks that it keeps are not touched. */
static int rewire(struct dp *d, const struct dp_attach *a, struct dp_task *t, struct mesh_err *err)
{
	struct node *node = &d->node;
	struct dp_task now = {
		.id = t->id, .number = t->number, .pid = t->pid, .netns = t->netns, .router = t->router
	};
	struct ifindexes gone = { 0 };
	CLEAN_CLOSE int ns = netns_open(a->pid, err);
	int rc = ns < 0 ? ns : macvlan_attach(node, t, ns, a, err);

	now.lans = t->lans; /* borrowed */
	if (!rc)
		rc = interfaces_resolve(d->parts.interfaces, ns, a, &now, err);
	touch_wired(node, t);
	for (size_t i = 0; i < t->nets.n && !rc; i++)
		if (!has_net(&now, &t->nets.v[i].network))
			vec_push(&gone, t->nets.v[i].wire.ifindex);
	if (gone.len && delete_links(node, &gone))
		log_warn("cannot delete a task's interfaces task=%s", t->id.s);
	if (!rc)
		rc = interfaces_wire(node, ns, &now, err);
	if (rc) {
		free(now.nets.v);
		return rc;
	}

	touch_zones(node, t);
	free(t->nets.v);
	t->nets = now.nets;
	t->way_out = now.way_out;
	listeners_rewired(t);
	interfaces_unreserve(d->parts.interfaces, t);
	touch_wired(node, t);
	dns_reattach(d->parts.dns, a, t);
	node->dirty = true;
	return 0;
}

static int attach_again(struct dp *d, const struct dp_attach *a, struct dp_task *t, struct mesh_err *err)
{
	if (!same_nets(t, a) && d->version_due)
		pass_run(d);
	if (same_nets(t, a)) {
		node_report_task(&d->node, DP_ATTACHED, &a->task, 0, "");
		return 0;
	}

	int rc = rewire(d, a, t, err);
	if (!rc)
		vec_push(&d->attached, t->id); /* the next pass fills the tables for its new interfaces */
	return rc;
}

bool tasks_is_attached(const struct node *node, const struct dp_attach *a)
{
	const struct dp_task *t = map_get(&node->tasks, a->task.s);
	return t && t->pid == a->pid && same_nets(t, a);
}

int tasks_attach_now(struct dp *d, const struct dp_attach *a, struct mesh_err *err)
{
	struct node *node = &d->node;
	struct dp_task *t = map_get(&node->tasks, a->task.s);
	if (t && t->pid == a->pid)
		return attach_again(d, a, t, err);

	if (t) /* another process with the same id: the old one has ended */
		tasks_detach(d, &a->task, 1);
	/* The driver must know the networks before their interfaces. */
	if (d->version_due)
		pass_run(d);
	t = task_new(node, a);
	int rc = wire_up(d, a, t, err);
	if (rc) {
		dns_detach(d->parts.dns, &t->id);
		task_free(t);
		return rc;
	}

	map_put(&node->tasks, t->id.s, t);
	listeners_rewired(t);
	interfaces_unreserve(d->parts.interfaces, t);
	touch_wired(node, t);
	if (map_has(&node->down, t->id.s)) {
		map_del(&node->down, t->id.s);
		node_touch_named(node, &t->id);
		touch_zones(node, t);
	}
	vec_push(&d->attached, t->id);
	node->dirty = true;
	if (d->attached.len >= ATTACH_BATCH)
		pass_run(d);
	return 0;
}

static void attach_now(struct dp *d, const struct dp_attach *a)
{
	struct mesh_err err = { 0 };
	int rc = tasks_attach_now(d, a, &err);
	if (rc)
		node_report_task(&d->node, DP_ATTACHED, &a->task, rc, mesh_err_text(&err, rc));
}

void tasks_attach(struct dp *d, struct dp_attach *a, int64_t now)
{
	if (!tasks_networks_known(&d->node, a)) {
		struct dp_waiting w = { .attach = a, .deadline = d->node.desired.whole ? now + WAIT_NS : 0 };
		vec_push(&d->node.waiting, w);
		return;
	}
	attach_now(d, a);
	dp_attach_free(a);
}

void tasks_retry_waiting(struct dp *d, int64_t now)
{
	struct node *node = &d->node;
	for (size_t i = 0; i < node->waiting.len;) {
		struct dp_waiting *w = &node->waiting.data[i];
		struct dp_attach *a = w->attach;
		bool known = tasks_networks_known(node, a);
		if (!w->deadline && node->desired.whole)
			w->deadline = now + WAIT_NS;
		if (!known && (!w->deadline || now < w->deadline)) {
			i++;
			continue;
		}
		vec_remove(&node->waiting, i);
		if (known)
			attach_now(d, a);
		else
			node_report_task(node, DP_ATTACHED, &a->task, MESH_E_NOT_FOUND,
			                 "a network of the task is not known on this node");
		dp_attach_free(a);
	}
}

/* ---- detach --------------------------------------------------------------------------------------- */

/*
 * First removes the tasks from tables and names, so that others get their clients; then deletes all devices together.
 */
void tasks_detach(struct dp *d, const task_id *tasks, size_t n)
{
	struct node *node = &d->node;
	struct VEC(struct dp_task *) gone = { 0 };
	struct ifindexes links = { 0 };

	outcomes_take(d->parts.outcomes);
	refusals_take(d->parts.refusals);
	for (size_t i = 0; i < n; i++) {
		drop_waiting(node, &tasks[i]);
		outcomes_end_task(d->parts.outcomes, &tasks[i]);
		struct dp_task *t = map_del(&node->tasks, tasks[i].s);
		map_put(&node->down, tasks[i].s, node);
		map_del(&node->ended, tasks[i].s);
		node_touch_named(node, &tasks[i]);
		dns_detach(d->parts.dns, &tasks[i]);
		if (!t)
			continue;
		touch_wired(node, t);
		touch_zones(node, t);
		vec_push(&gone, t);
	}

	pass_run(d);
	for (size_t i = 0; i < gone.len; i++)
		for (size_t k = 0; k < gone.data[i]->nets.n; k++)
			vec_push(&links, gone.data[i]->nets.v[k].wire.ifindex);
	int rc = delete_links(node, &links);
	for (size_t i = 0; i < gone.len; i++) {
		macvlan_detach(node, gone.data[i]);
		task_free(gone.data[i]);
	}

	for (size_t i = 0; i < n; i++)
		node_report_task(node, DP_DETACHED, &tasks[i], rc, rc ? "interfaces cannot be deleted" : "");
	vec_fini(&gone);
}

void tasks_attach_done(struct dp *d)
{
	struct node *node = &d->node;
	struct kern_links links = { 0 };
	struct ifindexes doomed = { 0 };

	node->attach_done = true;
	macvlan_sweep(node);
	interfaces_unreserve(d->parts.interfaces, NULL);
	int rc = kern_links(node->wire.k, &links);
	for (size_t i = 0; i < links.len && !rc; i++) {
		const struct kern_link *l = &links.data[i];
		if (!wire_is_veth(&node->wire, l) || node_iface(node, l->ifindex) || is_waited_for(node, l->name))
			continue;
		vec_push(&doomed, l->ifindex);
	}

	if (!rc)
		rc = delete_links(node, &doomed);
	if (rc)
		log_warn("cannot remove interfaces of tasks that are gone error=%s", mesh_code_text(rc));
	vec_fini(&links);
	node->dirty = true;
}
