/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One pass: plans what the driver's tables should hold, changes them, and lets the parts do their share. */
#include <netinet/in.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/node/mtu.h"
#include "dataplane/parts/addresses/part.h"
#include "dataplane/parts/host/part.h"
#include "dataplane/thread/thread.h"

#define RETRY_NS (1 * NS_PER_SEC)

/* ---- the driver's tables -------------------------------------------------------------------------- */

static bool is_open(const struct node *node, uint8_t proto, uint16_t port)
{
	struct item like = { .kind = ITEM_PORT };
	like.port.proto = proto;
	like.port.published = port;
	const struct item *have = plan_table_get(&node->have, &like);
	return have && !have->port.closed_here;
}

/* Records that i is in force now under like's key; NULL: nothing is. */
static void note(struct node *node, const struct item *like, const struct item *i)
{
	if (i)
		plan_table_put(&node->have, item_ref(i));
	else
		plan_table_del(&node->have, like);
	if (like->kind != ITEM_PORT)
		return;

	struct ebpf_port port = like->port;
	bool tcp = is_open(node, IPPROTO_TCP, port.published);
	port_set_put(&node->published_tcp, port.published, tcp);
	port_set_put(&node->published, port.published, tcp || is_open(node, IPPROTO_UDP, port.published));
}

/* A failure here keeps the version from being in force. */
static void fail(struct pass *pass, int rc, const char *problem)
{
	strs_add(&pass->problems, problem);
	pass->code = pass->code ?: rc;
}

static void note_gone(struct node *node, const struct plan_op *op)
{
	gone_note(&node->gone, &node->have, op, &(struct gone_sink){ node->driver->refuse, node });
}

/* The next pass plans an item again that could not be set. */
static void set_item(struct dp *d, const struct plan_op *op, struct pass *pass)
{
	struct node *node = &d->node;
	struct mesh_err err = { 0 };
	char what[96];

	d->ops++;
	note_gone(node, op);
	int rc = node->driver->set(node, op->item, &err);
	if (!rc) {
		note(node, op->item, op->item);
		return;
	}

	d->op_failures++;
	if (op->key)
		map_put(&node->desired.dirty, op->key, node);
	else
		node->desired.all_dirty = true;
	CLEAN_FREE char *text = xasprintf("%s: %s", item_format(op->item, what), mesh_err_text(&err, rc));
	fail(pass, rc, text);
}

static void set_items(struct dp *d, struct pass *pass)
{
	struct node *node = &d->node;
	struct mesh_err err = { 0 };

	VEC_EACH(&pass->ops, const struct plan_op, op)
		if (!op->del)
			set_item(d, op, pass);
	int rc = node->driver->flush ? node->driver->flush(node, &err) : 0;
	if (rc)
		fail(pass, rc, mesh_err_text(&err, rc));
}

static void remove_items(struct dp *d, const struct pass *pass)
{
	struct node *node = &d->node;

	VEC_EACH(&pass->ops, const struct plan_op, op) {
		if (!op->del)
			continue;
		d->ops++;
		note_gone(node, op);
		if (node->driver->del)
			node->driver->del(node, op->item);
		note(node, op->item, NULL);
	}
}

static bool commit(struct node *node, struct pass *pass)
{
	struct mesh_err err = { 0 };

	int rc = node->driver->commit(node, &err);
	node->nft_stands = !rc;
	if (rc)
		fail(pass, rc, mesh_err_text(&err, rc));
	return !rc;
}

/* The bans of an earlier run stay until this one knows the cluster's state. */
static void set_bans(struct node *node, struct pass *pass)
{
	struct mesh_err err = { 0 };
	if (!node->desired.whole)
		return;

	int rc = node->driver->ban(node, &err);
	bans_settled(&node->desired.bans, !rc);
	if (rc)
		fail(pass, rc, mesh_err_text(&err, rc));
}

/* Makes before it breaks. With held, the driver does not commit. */
static void change_tables(struct dp *d, struct pass *pass, bool held)
{
	struct node *node = &d->node;

	set_items(d, pass);
	bool committed = node->driver->commit && !held && commit(node, pass);
	parts_apply(d, BEFORE_REMOVALS, pass);
	remove_items(d, pass);
	if (committed)
		(void)commit(node, pass); /* the pass has its failure */
	set_bans(node, pass);
}

/* Removes what an earlier run left, once all that is wanted is known. */
static bool sweep(struct node *node)
{
	if (node->swept || !node->attach_done || !node->desired.whole)
		return false;

	node->driver->sweep(node);
	node->swept = true;
	log_info("taken over from before tasks=%zu", node->tasks.count);
	return true;
}

/* ---- the plan ------------------------------------------------------------------------------------- */

struct inputs {
	struct VEC(struct plan_iface) ifaces;
	struct VEC(struct plan_host_port) ports;
};

static void gather(struct node *node, struct inputs *in)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_tnet *n = &t->nets.v[i];
			vec_push(&in->ifaces, ((struct plan_iface){ t->id, n->network, n->vni, n->wire.ip }));
		}
		const struct dp_tnet *out = task_port_net(t);
		for (size_t i = 0; out && i < t->host_ports.n; i++) {
			const struct dp_host_publish *p = &t->host_ports.v[i];
			struct plan_host_port hp = { .port = { p->protocol, p->published, p->target },
				                     .vni = out->vni,
				                     .ip = out->wire.ip,
				                     .only4 = p->only4 || ip_addr_is_none(&out->wire.ip6) };
			vec_push(&in->ports, hp);
		}
	}
}

/* Tasks that ended here are remembered only until the manager stops naming them. */
static void forget_down(struct node *node)
{
	MAP_FOREACH(&node->down, e)
		if (!desired_has_here(&node->desired, e->key))
			map_del(&node->down, e->key);
}

static void make_plan(struct node *node, struct plan *plan, struct plan_ops *ops, struct map *problems)
{
	struct inputs in = { 0 };
	gather(node, &in);
	struct plan_in pi = { .desired = &node->desired,
		              .all = node->desired.all_dirty,
		              .self = node->self,
		              .host_addrs = node->host_addrs.data,
		              .n_host_addrs = node->host_addrs.len,
		              .ifaces = in.ifaces.data,
		              .n_ifaces = in.ifaces.len,
		              .host_ports = in.ports.data,
		              .n_host_ports = in.ports.len,
		              .down = &node->down,
		              .ended = &node->ended,
		              .silent = &node->silent,
		              .pairs = &node->pairs,
		              .proxied = &node->proxied,
		              .leaderless = node->leaderless,
		              .local = node->local,
		              .taken = host_takes,
		              .arg = node,
		              .only4 = mtu_of_tunnel(node) < WIRE_MTU_MIN6,
		              .encrypts = node->encrypts,
		              .have = &node->have };
	plan_want(&pi, plan, problems);
	plan_diff(&node->have, plan, ops);
	/* The operations keep their items until the pass ends. The tables reuse the memory of the rest. */
	VEC_EACH(ops, struct plan_op, op)
		op->item = item_ref(op->item);
	plan_table_fini(&plan->want);
	map_fini(&node->desired.dirty);
	vec_fini(&in.ifaces);
	vec_fini(&in.ports);
}

/* ---- reports -------------------------------------------------------------------------------------- */

static void report_degraded(struct dp *d, const struct str_list *problems)
{
	char text[sizeof(d->degraded)] = "";
	size_t len = 0, shown = 0;

	for (; shown < problems->n && len + strlen(problems->v[shown]) + 24 < sizeof(text); shown++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s", len ? "; " : "", problems->v[shown]);
	if (shown < problems->n && len)
		snprintf(text + len, sizeof(text) - len, "; and %zu more", problems->n - shown);
	else if (shown < problems->n)
		snprintf(text, sizeof(text), "%s", problems->v[0]);
	if (strcmp(text, d->degraded) == 0)
		return;

	memcpy(d->degraded, text, sizeof(text));
	struct dp_report r = { .kind = DP_DEGRADED, .code = problems->n ? MESH_E_CONFLICT : 0 };
	memcpy(r.text, text, sizeof(r.text));
	node_report(&d->node, &r);
}

static void report_applied(struct dp *d, int code, const struct str_list *problems)
{
	if (!d->version_due)
		return;
	d->version_due = false;
	d->applied = d->node.desired.version;
	struct dp_report r = { .kind = DP_APPLIED, .version = d->applied, .code = code };
	if (code && problems->n)
		snprintf(r.text, sizeof(r.text), "%s", problems->v[problems->n - 1]);
	node_report(&d->node, &r);
}

/* Includes the address on the node's own network, which only the data plane knows. */
static void report_attached(struct node *node, const task_id *id)
{
	const struct dp_task *t = map_get(&node->tasks, id->s);
	char text[IP_ADDR_TEXT_MAX] = "";
	for (size_t i = 0; t && i < t->nets.n; i++)
		if (ID_EMPTY(t->nets.v[i].network))
			ip_addr_format(&t->nets.v[i].wire.ip, text);
	node_report_task(node, DP_ATTACHED, id, 0, text);
}

/* Adds the problems of all entries, also of those this pass did not look at. */
static void add_problems(const struct dp *d, struct str_list *problems)
{
	MAP_FOREACH(&d->problems, e)
		strs_add(problems, e->value);
	if (d->node.driver_problem)
		strs_add(problems, d->node.driver_problem);
}

/* ---- the pass ------------------------------------------------------------------------------------- */

void pass_run(struct dp *d)
{
	struct node *node = &d->node;
	struct plan plan = { 0 };
	struct pass pass = { 0 };

	if (addresses_need_look(d->parts.addresses))
		parts_observe(d);
	node->dirty = false;
	node->passes++;
	forget_down(node);

	parts_apply(d, BEFORE_PLAN, &pass);
	make_plan(node, &plan, &pass.ops, &d->problems);
	node->desired.secret_dirty = false;
	node->desired.all_dirty = pass.replan;

	/* A full commit now would drop tasks that are not attached again yet: the tables of before stay. */
	bool held = node->driver->commit && node_tasks_missing(node);
	parts_apply(d, BEFORE_TABLES, &pass);
	change_tables(d, &pass, held);
	parts_apply(d, AFTER_TABLES, &pass);
	pass.swept = sweep(node);
	d->retry_at = pass.code || pass.again ? clock_mono_ns() + RETRY_NS : 0;

	if (!held)
		report_applied(d, pass.code, &pass.problems);
	VEC_EACH(&d->attached, const task_id, id)
		report_attached(node, id);
	d->attached.len = 0;
	add_problems(d, &pass.problems);
	parts_apply(d, AFTER_REPORTS, &pass);
	report_degraded(d, &pass.problems);

	VEC_EACH(&pass.ops, const struct plan_op, op)
		item_free((struct item *)op->item);
	vec_fini(&pass.ops);
	strs_clear(&pass.problems);
	plan_fini(&plan);
}
