/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/macvlan/part.h"

#include <errno.h>
#include <fcntl.h>

#include "base/os/log.h"
#include "dataplane/wire/wire_lan.h"

static bool has_network(const struct dp_task_lans *l, const char *network)
{
	for (size_t i = 0; i < l->n; i++)
		if (streq(l->v[i].want.network.s, network))
			return true;
	return false;
}

bool macvlan_same(const struct dp_task_lans *l, const struct dp_attach *a)
{
	for (size_t i = 0; i < a->lans.n; i++)
		if (!has_network(l, a->lans.v[i].network.s))
			return false;
	return l->n == a->lans.n;
}

/* ---- parents ---- */

static const struct dp_lan *child_in(const struct dp_task_lans *l, const char *parent)
{
	for (size_t i = 0; i < l->n; i++)
		if (streq(l->v[i].want.link.parent, parent))
			return &l->v[i].want.link;
	return NULL;
}

/* An interface of any task on that link; NULL: there is none. */
static const struct dp_lan *child_of(const struct node *node, const char *parent)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_lan *child = child_in(&((const struct dp_task *)e->value)->lans, parent);
		if (child)
			return child;
	}
	return NULL;
}

static bool is_awaited(const struct node *node, const char *parent)
{
	for (size_t i = 0; i < node->waiting.len; i++)
		LIST_EACH(&node->waiting.data[i].attach->lans, const struct dp_attach_lan, l)
			if (streq(l->link.parent, parent))
				return true;
	return !node->attach_done;
}

static void delete_vlans(struct node *node, bool used_too)
{
	CLEAN_VEC struct kern_links links = { 0 };
	int rc = kern_links(node->wire.k, &links);
	for (size_t i = 0; i < links.len && !rc; i++) {
		const struct kern_link *l = &links.data[i];
		if (wire_is_own_vlan(&node->wire, l) &&
		    (used_too || !(child_of(node, l->name) || is_awaited(node, l->name))))
			rc = kern_links_del(node->wire.k, &l->ifindex, 1);
	}
	if (rc)
		log_warn("cannot delete VLAN links error=%s", mesh_code_text(rc));
}

/* The kernel keeps one mode and flag for all ipvlan interfaces of a parent: the newest would change the others. */
static bool changes_mode(const struct dp_lan *l, const struct dp_lan *other)
{
	return other && streq(l->driver, "ipvlan") && streq(other->driver, "ipvlan") &&
	       (!streq(l->mode ?: "l2", other->mode ?: "l2") || !streq(l->flag ?: "bridge", other->flag ?: "bridge"));
}

/* ---- tasks ---- */

static int wire_one(struct node *node, const task_id *task, const struct dp_task_lans *all, struct dp_task_lan *l,
                    struct mesh_err *err)
{
	const struct dp_lan *k = &l->want.link;
	int rc = changes_mode(k, child_of(node, k->parent) ?: child_in(all, k->parent))
	                 ? mesh_fail(err, MESH_E_CONFLICT,
	                             "another network uses the link with another ipvlan_mode or ipvlan_flag")
	                 : wire_lan(&node->wire, all->ns, task, &l->want, err);
	l->parent = rc < 0 ? 0 : rc;
	return rc < 0 ? mesh_wrap(err, rc, "%s on %s", k->driver, k->parent) : 0;
}

static bool is_unwanted(const void *arg, const char *task, const char *network)
{
	const struct dp_task *t = arg;
	return streq(t->id.s, task) && !has_network(&t->lans, network);
}

/* Frees old, and deletes those of its interfaces that t has no longer. */
static void drop(struct node *node, const struct dp_task *t, struct dp_task_lans *old)
{
	if (!old->n)
		return;
	wire_lan_delete(&node->wire, old->ns, is_unwanted, t);
	task_lans_fini(old);
	delete_vlans(node, false);
}

int macvlan_attach(struct node *node, struct dp_task *t, int ns, const struct dp_attach *a, struct mesh_err *err)
{
	struct dp_task_lans old = t->lans, now = { .ns = a->lans.n ? fcntl(ns, F_DUPFD_CLOEXEC, 0) : 0 };
	if (now.ns < 0)
		return mesh_fail(err, -errno, "the task's network namespace");

	LIST_EACH(&a->lans, const struct dp_attach_lan, want) {
		struct dp_task_lan *l = LIST_ADD(&now);
		l->want.network = want->network;
		sch_copy(&dp_lan_schema, &l->want.link, &want->link);
		strs_add_all(&l->want.addrs, &want->addrs);
		memcpy(l->want.mac, want->mac, sizeof(want->mac));
		int rc = wire_one(node, &t->id, &now, l, err);
		/* A task that has lost a parent keeps its other networks, also when the daemon starts again. */
		if (!rc || (rc == -ENODEV && (!node->attach_done || has_network(&old, want->network.s))))
			continue;
		drop(node, t, &now);
		return rc;
	}

	t->lans = now;
	drop(node, t, &old);
	return 0;
}

void macvlan_detach(struct node *node, struct dp_task *t)
{
	struct dp_task_lans old = t->lans;
	t->lans = (struct dp_task_lans){ 0 };
	drop(node, t, &old);
}

static bool has_ended(const void *arg, const char *task, const char *)
{
	const struct node *node = arg;
	for (size_t i = 0; i < node->waiting.len; i++)
		if (streq(node->waiting.data[i].attach->task.s, task))
			return false;
	return !map_has(&node->tasks, task);
}

void macvlan_sweep(struct node *node)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		if (t->shared && t->lans.n) /* other namespaces end with their tasks */
			wire_lan_delete(&node->wire, t->lans.ns, has_ended, node);
	}
	delete_vlans(node, false);
}

/* ---- the node's own addresses ---- */

struct macvlan_part {
	struct node *node;
	struct kern_addrs own; /* with those of the cluster that it holds */
};

static bool is_parent(const struct dp_task_lans *l, int ifindex)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->v[i].parent == ifindex)
			return true;
	return false;
}

/* No interface reaches the addresses of its parent, so a task that also has a veth takes that. */
static void set_detours(const struct macvlan_part *self, struct dp_task *t)
{
	CLEAN_VEC struct ip_addrs to = { 0 };
	struct mesh_err err = { 0 };
	if (!t->lans.n || t->way_out >= t->nets.n)
		return;

	VEC_EACH(&self->own, const struct kern_addr, a)
		if (is_parent(&t->lans, a->ifindex) && a->ip.b[0] != 0xfe)
			vec_push(&to, a->ip);
	const struct wire_iface *veth = &t->nets.v[t->way_out].wire;
	uint64_t hash = (hash64(to.data ?: &veth->ip, to.len * sizeof(*to.data)) + (uint64_t)veth->ifindex * 2) | 1;
	if (hash == t->lans.detours)
		return;

	int rc = wire_lan_detours(t->lans.ns, veth, &to, &err);
	if (rc)
		log_warn("a task on a LAN does not reach its node task=%s error=%s", t->id.s, mesh_err_text(&err, rc));
	t->lans.detours = hash;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static void on_observe(void *arg, struct dump *l)
{
	struct macvlan_part *self = arg;
	struct node *node = self->node;
	self->own.len = 0;
	for (size_t i = 0; i < l->addrs.len + l->held.len; i++)
		vec_push(&self->own, i < l->addrs.len ? l->addrs.data[i] : l->held.data[i - l->addrs.len]);

	/* The kernel deletes interfaces with their parent. They are made again when it is back. */
	MAP_FOREACH(&node->tasks, e) {
		struct dp_task *t = e->value;
		LIST_EACH(&t->lans, struct dp_task_lan, lan) {
			struct mesh_err err = { 0 };
			bool had = lan->parent;
			if (dump_link(l, lan->parent))
				continue;
			if (!wire_one(node, &t->id, &t->lans, lan, &err)) {
				t->shaped = false;
				node->dirty = true;
				log_info("a task is on its LAN again task=%s parent=%s", t->id.s,
				         lan->want.link.parent);
			} else if (had) {
				log_warn("a task has lost its LAN task=%s reason=\"%s\"", t->id.s, err.msg);
			}
		}
		set_detours(self, t);
	}
}

static void on_apply(void *arg, struct pass *)
{
	struct macvlan_part *self = arg;
	MAP_FOREACH(&self->node->tasks, e)
		set_detours(self, e->value);
}

static void on_close(void *arg)
{
	vec_fini(&((struct macvlan_part *)arg)->own);
}

static void on_remove(void *arg)
{
	struct node *node = ((struct macvlan_part *)arg)->node;
	MAP_FOREACH(&node->tasks, e)
		macvlan_detach(node, e->value);
	delete_vlans(node, true);
}

const struct part macvlan_part = {
	.size = sizeof(struct macvlan_part),
	.observe = on_observe,
	.apply[AFTER_TABLES] = on_apply,
	.remove = on_remove,
	.close = on_close,
};
