/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What users ask of addresses: create, move, remove. */
#include "base/core/mem.h"
#include "base/net/cidr.h"
#include "control/features/addresses/addresses.h"
#include "control/manager/admission/checks.h"
#include "control/manager/scheduler/constraint.h"
#include "control/model/labels/egress.h"
#include "control/model/labels/labels.h"
#include "control/model/network/lan.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

int address_find(const struct store *s, const char *ref, const struct md_address **out, struct mesh_err *err)
{
	char text[IP_ADDR_TEXT_MAX];
	struct ip_addr ip;
	const void *found = NULL;
	bool is_address = !strchr(ref, '/') && !ip_addr_parse(ref, &ip, NULL);
	int rc = store_find(s, STORE_ADDRESS, is_address ? ip_addr_format(&ip, text) : ref, &found, err);
	*out = found;
	return rc;
}

/* ---- create ---- */

/* NULL: a machine can have it. */
static const char *special_kind(const struct ip_addr *ip)
{
	const uint8_t *v4 = ip_addr_is_v4(ip) ? ip->b + 12 : NULL;
	if (ip_addr_is_loopback(ip))
		return "a loopback address";
	if (v4 ? v4[0] == 169 && v4[1] == 254 : ip->b[0] == 0xfe && (ip->b[1] & 0xc0) == 0x80)
		return "link-local";
	if (v4 ? (v4[0] & 0xf0) == 0xe0 : ip->b[0] == 0xff)
		return "a multicast address";
	return (v4 ? v4[0] == 0 || v4[0] >= 0xf0 : ip->b[0] == 0) ? "reserved" : NULL;
}

static int parse(const char *asked, char out[IP_ADDR_TEXT_MAX], struct mesh_err *err)
{
	struct ip_addr ip;
	unsigned bits;
	if (!asked || ip_addr_parse(asked, &ip, &bits))
		return mesh_fail(err, MESH_E_INVALID, "'%.80s' is no address such as 192.0.2.50 or 2001:db8::50",
		                 asked ? asked : "");
	ip_addr_format(&ip, out);
	if (strchr(asked, '/') && bits != (ip_addr_is_v4(&ip) ? 32 : 128))
		return mesh_fail(err, MESH_E_INVALID, "'%.80s' has a prefix: give one address, such as %s", asked, out);
	const char *kind = special_kind(&ip);
	return kind ? mesh_fail(err, MESH_E_INVALID, "%s is %s, and cannot be an address of the cluster", out, kind)
	            : 0;
}

/* Is addr the first or the last address of an IPv4 subnet that has more than two? */
static bool is_edge(const char *addr, const char *subnet)
{
	struct cidr c;
	uint32_t ip;
	return !cidr_parse_addr(addr, &ip) && !cidr_parse(subnet, &c) && c.bits < 31 &&
	       (ip == c.base || ip == c.base + cidr_size(c) - 1);
}

static int check_node(const struct store *s, const struct md_node *n, const char *addr, struct mesh_err *err)
{
	const struct str_list *own = &n->description.host_addrs;
	if (address_is_own(n, addr))
		return mesh_fail(err, MESH_E_IN_USE, "%s is an address of node %s: choose one that no machine has",
		                 addr, store_node_name(s, n->meta.id));
	for (size_t i = 0; i < own->n; i++)
		if (is_edge(addr, own->v[i]))
			return mesh_fail(err, MESH_E_INVALID,
			                 "%s is the network or broadcast address of the link on which node %s has %s",
			                 addr, store_node_name(s, n->meta.id), own->v[i]);
	return 0;
}

/* The subnet that contains addr; NULL: none does. ipam may be NULL. */
static const char *subnet_with(const struct md_ipam_options *ipam, const char *addr)
{
	for (size_t i = 0; ipam && i < ipam->configs.n; i++)
		if (address_within(addr, ipam->configs.v[i].subnet))
			return ipam->configs.v[i].subnet;
	return NULL;
}

static int check_free(const struct store *s, const char *addr, struct mesh_err *err)
{
	struct ip_addr ip;
	if (!ip_addr_parse(addr, &ip, NULL))
		STORE_EACH(s, STORE_TASK, struct md_task, t)
			if (!md_task_ended(t) && md_task_has_lan_address(t, &ip))
				return mesh_fail(err, MESH_E_IN_USE, "%s is the address of task %s: choose a free one",
				                 addr, t->meta.id);
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		const char *subnet = subnet_with(n->ipam.configs.n ? &n->ipam : n->spec.ipam, addr);
		if (subnet && !md_network_lan(&n->spec))
			return mesh_fail(
				err, MESH_E_IN_USE,
				"%s is inside %s of network '%s', which only tasks reach: choose a free address of "
				"the nodes' own network",
				addr, subnet, n->spec.name);
	}
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		int rc = check_node(s, n, addr, err);
		if (rc)
			return rc;
	}
	return 0;
}

int address_check_network(const struct store *s, const struct md_network_spec *spec, struct mesh_err *err)
{
	STORE_EACH(s, STORE_ADDRESS, struct md_address, a) {
		const char *subnet = a->state == MD_ADDRESS_REFUSED ? NULL : subnet_with(spec->ipam, a->addr);
		if (subnet && !md_network_lan(spec))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "network '%s': subnet %s contains %s, an address of the cluster", spec->name,
			                 subnet, a->addr);
	}
	return 0;
}

/* A refused one gives way to a new attempt. */
static int make_room(struct store_tx *tx, const char *addr, struct mesh_err *err)
{
	size_t others = 0;
	STORE_EACH(store_tx_base(tx), STORE_ADDRESS, struct md_address, a) {
		if (a->state == MD_ADDRESS_REFUSED && streq(a->addr, addr))
			store_tx_delete(tx, STORE_ADDRESS, a->meta.id);
		else if (streq(a->addr, addr))
			return mesh_fail(err, MESH_E_CONFLICT, "%s is an address of the cluster already", addr);
		others += a->state != MD_ADDRESS_REFUSED;
	}
	return others < MD_ADDRESSES_MAX
	               ? 0
	               : mesh_fail(err, MESH_E_INVALID, "a cluster has %d addresses at most", MD_ADDRESSES_MAX);
}

/* "n1 is not ready, n2 is not on its link". The caller frees it. */
static char *reasons_of(const struct store *s, const struct md_address *a, const char *but)
{
	struct buf b = { 0 };
	size_t said = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const char *why = streq(n->meta.id, but) ? NULL : address_unfit(s, a, n);
		if (why && said++ < 4)
			buf_printf(&b, "%s%s %s", b.len ? ", " : "", store_node_name(s, n->meta.id), why);
	}
	buf_puts(&b, said > 4 ? ", ..." : said ? "" : "there is no other node");
	return buf_take_str(&b);
}

static void warn(struct str_list *warnings, char *text)
{
	strs_add(warnings, text);
	free(text);
}

static void add_warnings(const struct store *s, const struct md_address *a, bool asked_routed, struct str_list *out)
{
	if (a->routed && !asked_routed)
		warn(out,
		     xasprintf("no node has %s on a link, so it is routed: clients reach it only if a router or your "
		               "cloud sends it to the nodes",
		               a->addr));
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (n->spec.ingress && !n->spec.ipv6_enabled && strchr(a->addr, ':'))
			strs_add(out,
			         "published ports do not answer on it, because the ingress network has no IPv6. To "
			         "change that: meshctl network update --ipv6 ingress");
}

static bool on_any_link(const struct store *s, const char *addr)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (address_is_on_link(n, addr))
			return true;
	return false;
}

int address_create(struct store_tx *tx, const char *id, const struct md_address *asked, struct str_list *warnings,
                   struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	char addr[IP_ADDR_TEXT_MAX];
	int rc = parse(asked->addr, addr, err);
	if (rc)
		return rc;
	rc = admission_check_constraints(&asked->constraints, err);
	if (rc)
		return rc;
	rc = make_room(tx, addr, err);
	if (rc)
		return rc;
	rc = check_free(s, addr, err);
	if (rc)
		return rc;
	struct md_address *a = store_tx_create(tx, STORE_ADDRESS, id);
	a->addr = xstrdup(addr);
	a->routed = asked->routed || !on_any_link(s, addr);
	/* A routed one waits too, or the first node that hears of it would take it before the best one. */
	a->state = MD_ADDRESS_CHECKING;
	a->since = store_tx_now(tx);
	strs_add_all(&a->constraints, &asked->constraints);
	struct str_list nodes = { 0 };
	address_nodes(s, a, &nodes);
	a->nodes = nodes;
	const struct md_node *first = address_best(tx, a, &a->nodes);
	if (!first) {
		CLEAN_FREE char *why = reasons_of(s, a, NULL);
		return mesh_fail(err, MESH_E_INVALID, "no node can hold %s: %s", addr, why);
	}
	address_put_first(&a->nodes, first->meta.id);
	add_warnings(s, a, asked->routed, warnings);
	return 0;
}

/* ---- move, remove ---- */

int address_move(struct store_tx *tx, const struct md_address *a, const struct md_node *to, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	if (a->state != MD_ADDRESS_ACTIVE)
		return mesh_fail(err, MESH_E_INVALID, "%s %s", a->addr,
		                 a->state == MD_ADDRESS_CHECKING ? "is still being checked" : "was refused");
	if (to && streq(to->meta.id, a->holder.s) && address_held_by(a, to) && ID_EMPTY(a->target) &&
	    to->status.state == MD_NODE_READY)
		return 0;
	if (!to && !(to = address_best(tx, a, &a->nodes))) {
		CLEAN_FREE char *why = reasons_of(s, a, a->holder.s);
		return mesh_fail(err, MESH_E_INVALID, "no other node can hold %s: %s", a->addr, why);
	}
	const struct md_node *from = store_get(s, STORE_NODE, a->holder.s);
	bool worse = address_fault(a, to) > address_fault(a, from) ||
	             (address_lacks_encryption(s, a, to) && !address_lacks_encryption(s, a, from));
	const char *why = strs_has(&a->nodes, to->meta.id) && !worse ? address_unable(a, to) : address_unfit(s, a, to);
	if (why)
		return mesh_fail(err, MESH_E_INVALID, "%s cannot move to node %s, which %s", a->addr,
		                 store_node_name(s, to->meta.id), why);
	address_begin_move(s, store_tx_edit(tx, STORE_ADDRESS, a->meta.id), to->meta.id, "moved on request");
	return 0;
}

/* Is the range this address alone, in any spelling? */
static bool is_only(const char *range, const char *addr)
{
	char text[IP_ADDR_TEXT_MAX];
	return !parse(range, text, NULL) && streq(text, addr);
}

static bool has_names_on(const struct md_service *v, const struct md_address *a)
{
	struct md_labels l;
	bool named = false;
	if (!md_has_names(&v->spec.labels))
		return false;
	if (md_labels_parse(&v->spec.labels, &l, NULL) == 0)
		for (size_t i = 0; i < l.addresses.n; i++)
			named |= is_only(l.addresses.v[i], a->addr);
	md_labels_fini(&l);
	return named;
}

static bool has_ports_on(const struct md_service *v, const struct md_address *a)
{
	CLEAN_STRS struct str_list on = { 0 };
	for (size_t i = 0; v->spec.endpoint && i < v->spec.endpoint->ports.n; i++)
		md_port_addresses(&v->spec.labels, &v->spec.endpoint->ports.v[i], &on);
	return strs_has(&on, a->addr);
}

void address_services(const struct store *s, const struct md_address *a, struct str_list *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (has_ports_on(v, a) || has_names_on(v, a) || md_egress_names(&v->spec.labels, a->addr))
			strs_add(out, v->spec.name);
}

/* A service that leaves from the address, or that has wanted tasks which still do; NULL: none. */
static const char *egress_user(const struct store *s, const struct md_address *a)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (md_egress_names(&v->spec.labels, a->addr))
			return v->spec.name;
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (md_task_wanted(t) && md_egress_names(&t->service_labels, a->addr) &&
		    store_get(s, STORE_SERVICE, t->service.s))
			return t->service_name;
	return NULL;
}

int address_remove(struct store_tx *tx, const struct md_address *a, bool force, struct mesh_err *err)
{
	CLEAN_STRS struct str_list users = { 0 };
	int rc = 0;
	const char *sender = force || a->state != MD_ADDRESS_ACTIVE ? NULL : egress_user(store_tx_base(tx), a);
	if (sender)
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"service %s reaches the outside from %s (mesh.egress), and would have no outbound access: "
			"change that first, or use --force",
			sender, a->addr);
	if (!force && a->state == MD_ADDRESS_ACTIVE)
		address_services(store_tx_base(tx), a, &users);
	if (users.n)
		rc = mesh_fail(err, MESH_E_CONFLICT,
		               "service %s%s publishes ports or names on %s, and would not be reached there any more: "
		               "change that first, or use --force",
		               users.v[0], users.n > 1 ? ", among others," : "", a->addr);
	else
		store_tx_delete(tx, STORE_ADDRESS, a->meta.id);
	return rc;
}
