/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/addresses.h"

#include <stdio.h>

#include "base/net/cidr.h"
#include "control/agent/core/agent_state.h"
#include "control/agent/standalone/leases.h"
#include "control/model/network/ipam.h"
#include "control/model/network/lan.h"
#include "control/model/labels/publish.h"

/* ---- ports ---- */

bool agent_host_ip_valid(const char *text)
{
	struct ip_addr ip;
	return !ip_addr_parse(text, &ip, NULL) && ip_addr_is_v4(&ip) && !strchr(text, '/');
}

static int port_refused(const struct md_task *t, const struct md_port *p, const char *who, struct mesh_err *err)
{
	return mesh_fail(
		err, MESH_E_RUNTIME,
		"driver failed programming external connectivity on endpoint %s: Bind for %s:%u failed: port is "
		"already allocated%s%s",
		t->spec.attachment->name, p->host_ip && *p->host_ip ? p->host_ip : "0.0.0.0", p->published,
		*who ? " to " : "", who);
}

/* Has another port of e the number of p, on one of its addresses? */
static bool publishes(const struct md_endpoint_spec *e, const struct md_port *p, bool own)
{
	for (size_t i = 0; i < e->ports.n; i++) {
		struct md_port *o = &e->ports.v[i];
		const struct str_list at = { .v = &o->host_ip, .n = o->host_ip != NULL };
		/* Within one container, a number leads to one target. */
		if (o != p && o->published == p->published && o->protocol == p->protocol &&
		    (own || md_port_meets(NULL, p, &at)))
			return true;
	}
	return false;
}

/* who: "" if a container has the port. */
static bool port_in_use(const struct agent *a, const struct md_task *t, const struct md_port *p, char who[96])
{
	if (p->published && a->ops->port_taken && a->ops->port_taken(a->arg, p, who))
		return true;
	*who = '\0';
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *o = e->value;
		bool holds = atask_holds(o) || tk_has_shim(&o->sm);
		if (holds && !streq(e->key, t->meta.id) && publishes(&o->rec.task.endpoint, p, false))
			return true;
	}
	return p->name && publishes(&t->endpoint, p, true);
}

bool agent_port_range(const char *text, unsigned *first, unsigned *last)
{
	char tail;
	return text && sscanf(text, "%5u-%5u%c", first, last, &tail) == 2 && *first && *first <= *last &&
	       *last <= 65535;
}

static int take_ports(const struct agent *a, struct md_task *t, struct mesh_err *err)
{
	char who[96];
	for (size_t k = 0; k < t->endpoint.ports.n; k++) {
		struct md_port *p = &t->endpoint.ports.v[k];
		unsigned next, last;
		bool range = agent_port_range(p->name, &next, &last);
		while (port_in_use(a, t, p, who)) {
			if (!range || next > last)
				return port_refused(t, p, who, err);
			p->published = next++;
		}
	}
	return 0;
}

/* ---- addresses ---- */

static bool in_use(const struct agent *a, const struct md_network *n, uint32_t addr)
{
	const struct str_map *reserved = &n->ipam.configs.v[0].reserved;
	uint32_t x;
	for (size_t i = 0; i < reserved->n; i++)
		if (!cidr_parse_addr(reserved->v[i].value, &x) && x == addr)
			return true;
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		const struct md_attachment *at = atask_holds(t) ? md_task_attachment(&t->rec.task, n->meta.id) : NULL;
		if (at && at->addresses.n && !cidr_parse_addr(at->addresses.v[0], &x) && x == addr)
			return true;
	}
	return false;
}

/*
 * Adds an unused address of n, as "172.17.0.2/16". want (nullable): this one or an error; like (nullable): preferred if
 * unused.
 */
static int choose_address(struct agent *a, const struct md_network *n, const char *want, const char *like,
                          struct md_attachment *out, struct mesh_err *err)
{
	const struct md_ipam_config *c = n->ipam.configs.v;
	struct cidr subnet, range;
	char text[CIDR_TEXT_MAX];
	uint32_t gateway = 0, addr = 0;
	if (cidr_parse(c->subnet, &subnet) || cidr_parse_addr(c->gateway, &gateway) ||
	    cidr_parse(c->ip_range ? c->ip_range : c->subnet, &range))
		return mesh_fail(err, MESH_E_CORRUPT, "network %s has no subnet", n->spec.name);
	uint32_t last = subnet.base + (uint32_t)(cidr_size(subnet) - 1);
	if (want && *want) {
		if (cidr_parse_addr(want, &addr) || !cidr_has(subnet, addr) || addr == subnet.base || addr == last)
			return mesh_fail(err, MESH_E_INVALID, "invalid address %.60s: it is not of the subnet %s", want,
			                 c->subnet);
		if (addr == gateway || in_use(a, n, addr))
			return mesh_fail(err, MESH_E_FORBIDDEN, "Address already in use");
	} else if (!like || cidr_parse_addr(like, &addr) || !cidr_has(range, addr) || addr == gateway ||
	           in_use(a, n, addr)) {
		uint64_t i = 0, size = cidr_size(range);
		uintptr_t from = (uintptr_t)map_get(&a->cursors, n->meta.id);
		for (; i < size; i++) {
			addr = range.base + (uint32_t)((from + i) % size);
			if (addr != subnet.base && addr != last && addr != gateway && !in_use(a, n, addr))
				break;
		}
		if (i == size)
			return mesh_fail(err, MESH_E_EXHAUSTED, "no available IPv4 addresses on network %s (%s)",
			                 n->spec.name, c->subnet);
		if (md_ipam_serial(&n->spec, false))
			map_put(&a->cursors, n->meta.id, (void *)(uintptr_t)(addr - range.base + 1));
	}
	strs_addf(&out->addresses, "%s/%u", cidr_format_addr(addr, text), subnet.bits);
	return 0;
}

struct lan_users {
	const struct agent *a;
	const struct md_task *own;
};

static bool in_use_on_lan(void *arg, const struct ip_addr *ip)
{
	const struct lan_users *u = arg;
	MAP_FOREACH(&u->a->tasks, e) {
		const struct atask *t = e->value;
		if ((atask_holds(t) || tk_has_shim(&t->sm)) && md_task_has_lan_address(&t->rec.task, ip))
			return true;
	}
	return md_task_has_lan_address(u->own, ip);
}

/* The same on a macvlan or ipvlan network. */
static int choose_on_lan(struct lan_users *u, const struct md_network *n, const char *want, const char *like,
                         struct md_attachment *out, struct mesh_err *err)
{
	struct md_lan_request q = { &n->spec, &n->spec, want, 0, in_use_on_lan, u };
	if (like && cidr_parse_addr(like, &q.first))
		q.first = 0;
	return md_lan_attach(&q, out, err);
}

int address_take(struct agent *a, const struct md_network_config *c, const struct md_task *before, struct md_task *out,
                 struct mesh_err *err)
{
	const struct md_network *n = map_get(&a->networks, c->target);
	const struct md_attachment *had = before ? md_task_attachment(before, c->target) : NULL;
	const char *like = had && had->addresses.n ? had->addresses.v[0] : NULL;
	struct md_attachment at = { 0 };
	if (!n)
		return mesh_fail(err, MESH_E_NOT_FOUND, "network %s not found", c->target);
	if (n->spec.config_only)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "network %s is config-only: use one that was created from it with --config-from",
		                 n->spec.name);
	int rc = md_network_lan(&n->spec) ? choose_on_lan(&(struct lan_users){ a, out }, n, c->ipv4, like, &at, err)
	                                  : choose_address(a, n, c->ipv4, like, &at, err);
	if (rc)
		return rc;
	mesh_id_set(at.network.s, n->meta.id);
	strs_add_all(&at.aliases, &c->aliases);
	*LIST_ADD(&out->attachments) = at;
	return 0;
}

void addresses_clear(struct md_task *t)
{
	struct md_task gone = { .attachments = t->attachments };
	t->attachments = (struct md_task){ 0 }.attachments;
	sch_clear(&md_task_schema, &gone);
}

int addresses_take(struct agent *a, struct md_task *t, const struct md_task *before, struct mesh_err *err)
{
	struct md_task got = { 0 };
	int rc = take_ports(a, t, err);
	for (size_t i = 0; i < t->spec.networks.n && !rc; i++)
		if (!streq(t->spec.networks.v[i].target, "host"))
			rc = address_take(a, &t->spec.networks.v[i], before, &got, err);
	if (!rc)
		rc = leases_attach(a, t->spec.attachment->container_id, &got, err);
	addresses_clear(t);
	t->attachments = got.attachments;
	if (rc)
		addresses_clear(t);
	return rc;
}
