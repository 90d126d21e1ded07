/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which nodes may hold an address, and in which order. */
#include "base/core/mem.h"
#include "control/features/addresses/addresses.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/scheduler/constraint.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

static bool matches(const char *addr, const char *other, bool whole_subnet)
{
	struct ip_addr a, b;
	unsigned bits;
	return other && !ip_addr_parse(addr, &a, NULL) && !ip_addr_parse(other, &b, &bits) &&
	       ip_addr_is_v4(&a) == ip_addr_is_v4(&b) &&
	       ip_addr_same_prefix(&a, &b,
	                           !whole_subnet       ? 128
	                           : ip_addr_is_v4(&b) ? 96 + bits
	                                               : bits);
}

bool address_within(const char *addr, const char *subnet)
{
	return matches(addr, subnet, true);
}

bool address_is_own(const struct md_node *n, const char *addr)
{
	for (size_t i = 0; i < n->description.host_addrs.n; i++)
		if (matches(addr, n->description.host_addrs.v[i], false))
			return true;
	return matches(addr, n->status.addr, false) || matches(addr, n->description.data_path_addr, false);
}

bool address_is_on_link(const struct md_node *n, const char *addr)
{
	for (size_t i = 0; i < n->description.host_addrs.n; i++)
		if (address_within(addr, n->description.host_addrs.v[i]))
			return true;
	return false;
}

const char *address_excludes(const struct md_address *a, const struct md_node *n)
{
	struct constraints c;
	if (!n->description.hostname)
		return "has never connected";
	if (n->joining)
		return "has not completed its join";
	if (!a->routed && !address_is_on_link(n, a->addr))
		return "is not on its link";
	bool meets = !constraints_parse(&a->constraints, &c, NULL) && constraints_unmet(&c, n) < 0;
	constraints_fini(&c);
	return meets ? NULL : "does not meet its constraints";
}

const char *address_unable(const struct md_address *a, const struct md_node *n)
{
	const struct dp_address_status *st = md_address_status(n, a);
	const char *why = address_excludes(a, n);
	if (why)
		return why;
	if (n->status.state != MD_NODE_READY)
		return "is not ready";
	if (st && st->state == DP_ADDRESS_OFF_LINK)
		return "cannot answer for it on any link";
	return address_fault(a, n) == DP_FAULT_LINK_DEAF ? "gets no answers on its link" : NULL;
}

static bool answers_on(const struct md_service_spec *spec, const struct md_address *a)
{
	static const struct md_port of_names = { .mode = MD_PUBLISH_INGRESS };
	CLEAN_STRS struct str_list only = { 0 };
	strs_add(&only, a->addr);
	for (size_t i = 0; spec->endpoint && i < spec->endpoint->ports.n; i++) {
		const struct md_port *p = &spec->endpoint->ports.v[i];
		if (p->mode != MD_PUBLISH_HOST && md_port_meets(&spec->labels, p, &only))
			return true;
	}
	return md_behind_door(&spec->labels) && md_port_meets(&spec->labels, &of_names, &only);
}

/* Does a service answer on the address whose clients' packets are encrypted between nodes? */
static bool needs_encryption(const struct store *s, const struct md_address *a)
{
	bool any = false, all = false;
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		any |= md_network_encrypted(&n->spec);
		all |= md_network_encrypted(&n->spec) && n->spec.ingress;
	}
	if (!any)
		return false;

	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if ((all || world_any_network(s, v, md_network_encrypted)) && answers_on(&v->spec, a))
			return true;
	return false;
}

bool address_lacks_encryption(const struct store *s, const struct md_address *a, const struct md_node *n)
{
	return n && sched_cannot_encrypt(n) && needs_encryption(s, a);
}

const char *address_unfit(const struct store *s, const struct md_address *a, const struct md_node *n)
{
	const char *why = address_unable(a, n);
	if (why)
		return why;
	if (md_node_available(n) == MD_AVAIL_DRAIN)
		return n->description.leaving ? "shuts down" : "is drained";
	if (address_lacks_encryption(s, a, n))
		return "cannot encrypt, which a service on the address needs";
	return address_lacks_proxy(n) ? "has a problem with its proxy" : NULL;
}

enum dp_fault address_fault(const struct md_address *a, const struct md_node *n)
{
	const struct dp_address_status *st = n ? md_address_status(n, a) : NULL;
	return st && st->fault < DP_FAULT_MAX ? st->fault : DP_FAULT_NONE;
}

bool address_lacks_proxy(const struct md_node *n)
{
	return n->description.proxy_problem && *n->description.proxy_problem;
}

bool address_held_by(const struct md_address *a, const struct md_node *n)
{
	const struct dp_address_status *st = n ? md_address_status(n, a) : NULL;
	return st && st->state == DP_ADDRESS_HELD;
}

/* Nodes that are down stay in the list: they may come back while there is no leader. */
enum rank { RANK_FIT, RANK_NO_PROXY, RANK_NO_ENCRYPTION, RANK_DRAINED, RANK_UNABLE, RANK_NONE };

struct ranking {
	const struct store *s;
	const struct md_address *a;
	bool encrypted; /* a service on the address is */
	struct str_list *out;
};

static enum rank rank_of(const struct ranking *r, const struct md_node *n)
{
	if (!n || address_excludes(r->a, n))
		return RANK_NONE;
	bool drained = md_node_available(n) == MD_AVAIL_DRAIN;
	if (address_unable(r->a, n))
		return drained ? RANK_NONE : RANK_UNABLE;
	if (drained)
		return RANK_DRAINED;
	if (r->encrypted && sched_cannot_encrypt(n))
		return RANK_NO_ENCRYPTION;
	return address_lacks_proxy(n) ? RANK_NO_PROXY : RANK_FIT;
}

static void add_if(const struct ranking *r, const struct md_node *n, enum rank rank)
{
	if (r->out->n < ADDRESS_NODES_MAX && rank_of(r, n) == rank && !strs_has(r->out, n->meta.id))
		strs_add(r->out, n->meta.id);
}

static void keep_rank(const struct ranking *r, enum rank rank)
{
	for (size_t i = 0; i < r->a->nodes.n; i++)
		add_if(r, store_get(r->s, STORE_NODE, r->a->nodes.v[i]), rank);
}

static void add_rank(const struct ranking *r, enum rank rank)
{
	keep_rank(r, rank);
	STORE_EACH(r->s, STORE_NODE, struct md_node, n)
		add_if(r, n, rank);
}

void address_nodes(const struct store *s, const struct md_address *a, struct str_list *out)
{
	const struct ranking r = { s, a, needs_encryption(s, a), out };
	add_rank(&r, RANK_FIT);
	/* Each node of a routed address gets clients, also the last one in the list. */
	if (a->routed && out->n)
		keep_rank(&r, RANK_NO_PROXY);
	else
		add_rank(&r, RANK_NO_PROXY);
	/* A node that cannot encrypt still serves the other services. */
	if (!a->routed || !out->n)
		add_rank(&r, RANK_NO_ENCRYPTION);
	/* A drained node still forwards packets, which is better than no answer. */
	if (!out->n)
		add_rank(&r, RANK_DRAINED);
	add_rank(&r, RANK_UNABLE);
}

/* Counts the moves of this transaction too, so that the addresses of a drained node go to different ones. */
static size_t others_on(const struct store_tx *tx, const struct md_address *a, const char *node)
{
	size_t n = 0;
	STORE_EACH(store_tx_base(tx), STORE_ADDRESS, struct md_address, stored) {
		const struct md_address *o = store_tx_get(tx, STORE_ADDRESS, stored->meta.id);
		n += o && !streq(o->meta.id, a->meta.id) && o->nodes.n && streq(o->nodes.v[0], node);
	}
	return n;
}

const struct md_node *address_best(const struct store_tx *tx, const struct md_address *a, const struct str_list *nodes)
{
	const struct md_node *best = NULL;
	size_t fewest = SIZE_MAX;
	bool encrypted = needs_encryption(store_tx_base(tx), a);
	for (size_t i = 0; i < nodes->n; i++) {
		const struct md_node *n = store_get(store_tx_base(tx), STORE_NODE, nodes->v[i]);
		if (!n || streq(n->meta.id, a->holder.s) || address_unable(a, n))
			continue;
		size_t others = others_on(tx, a, n->meta.id) + (address_lacks_proxy(n) ? MD_ADDRESSES_MAX : 0);
		if (encrypted && sched_cannot_encrypt(n))
			others += 2 * MD_ADDRESSES_MAX;
		if (others < fewest) {
			best = n;
			fewest = others;
		}
	}
	return best;
}

void address_put_first(struct str_list *nodes, const char *node)
{
	size_t at = 0;
	while (at < nodes->n && !streq(nodes->v[at], node))
		at++;
	if (at == nodes->n)
		strs_add(nodes, node);
	char *first = nodes->v[at];
	memmove(nodes->v + 1, nodes->v, at * sizeof(*nodes->v));
	nodes->v[0] = first;
	while (nodes->n > ADDRESS_NODES_MAX)
		free(nodes->v[--nodes->n]);
}

void address_begin_move(const struct store *s, struct md_address *a, const char *to, const char *reason)
{
	/* After a restore, nodes may have seen later turns than the store has. */
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const struct dp_address_status *st = md_address_status(n, a);
		if (st && st->turn > a->turn)
			a->turn = st->turn;
	}
	a->turn++;
	mesh_id_set(a->target.s, to);
	address_put_first(&a->nodes, a->target.s);
	str_set(&a->reason, reason);
	a->waits_since = 0;
}
