/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's step: ends checks and moves, notes who holds each address, and takes it from nodes that are drained or cannot serve it. */
#include "base/core/mem.h"
#include "control/features/addresses/addresses.h"
#include "control/model/nodes/replace.h"

struct step {
	struct store_tx *tx;
	const struct store *s;
	struct md_address *a; /* the transaction's copy */
	int64_t now, next;
};

static const struct md_node *node_of(const struct step *p, const char *id)
{
	return store_get(p->s, STORE_NODE, id);
}

/* Has the present wait lasted that long? It begins again if the clock was set back. */
static bool waited(struct step *p, int64_t ns)
{
	if (!p->a->waits_since || p->a->waits_since > p->now)
		p->a->waits_since = p->now;
	int64_t end = p->a->waits_since + ns;
	if (end > p->now && end < p->next)
		p->next = end;
	return end <= p->now;
}

/* Takes reason. */
static void set_reason(struct step *p, char *reason)
{
	free(p->a->reason);
	p->a->reason = reason;
}

static void set_state(struct step *p, enum md_address_state state, char *reason)
{
	p->a->state = state;
	p->a->since = p->now;
	p->a->waits_since = 0;
	set_reason(p, reason);
}

static void renew_nodes(struct step *p)
{
	struct str_list nodes = { 0 };
	address_nodes(p->s, p->a, &nodes);
	strs_clear(&p->a->nodes);
	p->a->nodes = nodes;
}

/* ---- a new address ---- */

static char *conflict_text(const struct dp_address_status *st, const char *node)
{
	if (!st->detail || !strchr(st->detail, ':')) /* no MAC address */
		return xasprintf("node %s says that it belongs to %.40s", node,
		                 st->detail ? st->detail : "another machine");
	return xasprintf("another machine (%.40s) answers for it on %.16s of node %s", st->detail,
	                 st->link ? st->link : "a link", node);
}

static void check(struct step *p)
{
	struct md_address *a = p->a;
	size_t free_on = 0, off_link = 0, awaited = 0;
	for (size_t i = 0; i < a->nodes.n; i++) {
		const struct md_node *n = node_of(p, a->nodes.v[i]);
		const struct dp_address_status *st = md_address_status(n, a);
		if (n->status.state != MD_NODE_READY)
			continue;
		if (st && st->state == DP_ADDRESS_CONFLICT) {
			set_state(p, MD_ADDRESS_REFUSED, conflict_text(st, store_node_name(p->s, n->meta.id)));
			return;
		}
		awaited += !st || st->state == DP_ADDRESS_CHECKING;
		off_link += st && st->state == DP_ADDRESS_OFF_LINK;
		free_on += st && st->state == DP_ADDRESS_STANDBY;
	}
	if (free_on && (!awaited || waited(p, ADDRESS_LAGGARDS_NS)))
		set_state(p, MD_ADDRESS_ACTIVE, NULL);
	else if (off_link && !free_on && !awaited)
		set_state(p, MD_ADDRESS_REFUSED,
		          xstrdup(a->routed ? "no node can take packets for it"
		                            : "no node can answer ARP or neighbour discovery for it: its link is down, "
		                              "or has no Ethernet. If a router sends it to the nodes, use --routed"));
	else if (waited(p, ADDRESS_CHECK_NS))
		set_state(p, MD_ADDRESS_REFUSED,
		          xstrdup("no node has checked whether it is free; meshctl doctor may say why"));
}

/* ---- who holds it ---- */

static bool holds_now(const struct step *p, const char *node)
{
	const struct md_node *n = node_of(p, node);
	return address_held_by(p->a, n) && !md_node_absent(n);
}

/* The last report of a node that has died says for ever that it holds the address. */
static void forget_superseded(struct step *p)
{
	struct str_list *l = &p->a->superseded, left = { 0 };
	for (size_t i = 0; i < l->n; i++)
		if (address_held_by(p->a, node_of(p, l->v[i])) && !streq(l->v[i], p->a->holder.s))
			strs_add(&left, l->v[i]);
	strs_clear(l);
	*l = left;
}

/* The node whose claim is news, or else the one that is left of several; NULL: the holder stays. */
static const struct md_node *new_holder(const struct step *p)
{
	const struct md_node *left = NULL;
	STORE_EACH(p->s, STORE_NODE, struct md_node, n) {
		if (streq(n->meta.id, p->a->holder.s) || !holds_now(p, n->meta.id))
			continue;
		if (!strs_has(&p->a->superseded, n->meta.id))
			return n;
		left = n;
	}
	return holds_now(p, p->a->holder.s) ? NULL : left;
}

static char *takeover_text(const struct step *p)
{
	const struct md_node *from = node_of(p, p->a->holder.s);
	const char *name = store_node_name(p->s, p->a->holder.s);
	const char *why = address_fault(p->a, from) ? address_unfit(p->s, p->a, from) : NULL;
	return why ? xasprintf("%s %s", name, why) : xasprintf("taken over from %s", name);
}

static void follow_holder(struct step *p)
{
	struct md_address *a = p->a;
	const struct md_node *n = new_holder(p);
	if (n && !streq(n->meta.id, a->target.s))
		set_reason(p, ID_EMPTY(a->holder) ? NULL : takeover_text(p));
	if (n) {
		strs_add(&a->superseded, a->holder.s);
		mesh_id_set(a->holder.s, n->meta.id);
		a->since = p->now;
	}
	forget_superseded(p);
}

/* ---- planned moves ---- */

static void put_last(struct str_list *nodes, const char *node)
{
	for (size_t i = 0; i + 1 < nodes->n; i++) {
		if (!streq(nodes->v[i], node))
			continue;
		char *other = nodes->v[i + 1];
		nodes->v[i + 1] = nodes->v[i];
		nodes->v[i] = other;
	}
}

static void end_move(struct md_address *a)
{
	a->target = (node_id){ 0 };
	a->waits_since = 0;
}

static void follow_move(struct step *p)
{
	struct md_address *a = p->a;
	const struct md_node *to = node_of(p, a->target.s);
	if (ID_EQ(a->holder, a->target) && holds_now(p, a->target.s)) {
		end_move(a);
		return;
	}
	if (to && strs_has(&a->nodes, to->meta.id) && !address_unable(a, to) && !waited(p, ADDRESS_MOVE_NS))
		return;
	CLEAN_FREE char *why = xasprintf("%s did not take it", store_node_name(p->s, a->target.s));
	put_last(&a->nodes, a->target.s);
	/* A new turn keeps the target from taking it later. */
	if (strs_has(&a->nodes, a->holder.s))
		address_begin_move(p->s, a, a->holder.s, why);
	str_set(&a->reason, why);
	end_move(a);
}

static void relieve_holder(struct step *p)
{
	struct md_address *a = p->a;
	const struct md_node *from = node_of(p, a->holder.s), *to = address_best(p->tx, a, &a->nodes);
	if (!to || !holds_now(p, a->holder.s))
		return;
	const char *unfit = address_unfit(p->s, a, from);
	CLEAN_FREE char *why =
		xasprintf("%s %s", store_node_name(p->s, from->meta.id), unfit ? unfit : "is not needed");
	address_begin_move(p->s, a, to->meta.id, why);
}

/* A node with a fault would hand the address back by itself. */
static bool should_go_to_encrypting_node(const struct step *p)
{
	if (!address_lacks_encryption(p->s, p->a, node_of(p, p->a->holder.s)))
		return false;
	const struct md_node *to = address_best(p->tx, p->a, &p->a->nodes);
	return to && to->description.wireguard.n && !address_unfit(p->s, p->a, to) && !address_fault(p->a, to);
}

static void keep(struct step *p)
{
	struct md_address *a = p->a;
	follow_holder(p);
	if (!ID_EMPTY(a->target))
		follow_move(p);
	if (ID_EMPTY(a->target) && (!strs_has(&a->nodes, a->holder.s) || should_go_to_encrypting_node(p)))
		relieve_holder(p);
	if (!ID_EMPTY(a->target)) {
		address_put_first(&a->nodes, a->target.s);
		(void)waited(p, ADDRESS_MOVE_NS); /* starts the time */
	} else if (address_held_by(a, node_of(p, a->holder.s)) && strs_has(&a->nodes, a->holder.s)) {
		/* This holds for a silent one too: its kernel may still answer. */
		address_put_first(&a->nodes, a->holder.s);
	}
}

static void decide(struct step *p)
{
	if (p->a->state != MD_ADDRESS_REFUSED)
		renew_nodes(p);
	if (p->a->state == MD_ADDRESS_CHECKING)
		check(p);
	if (p->a->state == MD_ADDRESS_ACTIVE)
		keep(p);
	if (p->a->state == MD_ADDRESS_REFUSED)
		strs_clear(&p->a->nodes);
	if (p->a->state == MD_ADDRESS_REFUSED && waited(p, ADDRESS_REFUSED_NS))
		store_tx_delete(p->tx, STORE_ADDRESS, p->a->meta.id);
}

int64_t addresses_step(struct store_tx *tx)
{
	struct step p = { .tx = tx, .s = store_tx_base(tx), .now = store_tx_now(tx), .next = INT64_MAX };
	STORE_EACH(p.s, STORE_ADDRESS, struct md_address, a) {
		p.a = store_tx_edit(tx, STORE_ADDRESS, a->meta.id);
		decide(&p);
	}
	return p.next;
}
