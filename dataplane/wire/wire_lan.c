/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/wire/wire_lan.h"

#include <errno.h>
#include <linux/ip.h>
#include <stdio.h>

#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/net/vlan.h"
#include "dataplane/netlink/child_link.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/source.h"
#include "dataplane/wire/lan.h"

static int set_conf6(const char *link, const char *key, const char *value)
{
	CLEAN_FREE char *path = xasprintf("net/ipv6/conf/%s/%s", link, key);
	int rc = sysctl_set(path, value);
	return rc == -ENOENT ? 0 : rc; /* a kernel without IPv6 */
}

/* ---- parents ---- */

bool wire_is_own_vlan(const struct wire *w, const struct kern_link *l)
{
	char note[KERN_NOTE_MAX];
	return streq(l->kind, "vlan") && !kern_note_get(w->k, l->ifindex, note) && streq(note, w->mark);
}

static int make_vlan(struct wire *w, const char *name, struct kern_link *out)
{
	int len = 0;
	unsigned id = vlan_of_name(name, &len);
	CLEAN_FREE char *trunk = xstrndup(name, (size_t)len);
	if (!id || kern_link_get(w->k, trunk, out) || !out->up)
		return -ENODEV;
	int rc = child_link_add_vlan(out->ifindex, name, id);
	if (!rc)
		rc = kern_link_get(w->k, name, out);
	return rc ? rc : kern_note_set(w->k, out->ifindex, w->mark);
}

static int find_parent(struct wire *w, const char *name, struct kern_link *out)
{
	/* The host itself takes nothing from the VLAN: it has no route there, so the reverse path filter drops all. */
	static const struct kern_setting closed[] = { { IPV4_DEVCONF_RP_FILTER, 1 }, { IPV4_DEVCONF_ARP_IGNORE, 8 } };
	int rc = kern_link_get(w->k, name, out);
	if (rc == -ENODEV)
		rc = make_vlan(w, name, out);
	if (rc || out->up || !wire_is_own_vlan(w, out))
		return rc;
	rc = set_conf6(name, "disable_ipv6", "1");
	return rc ? rc : kern_link_up_with(w->k, out->ifindex, 0, closed, ARRAY_SIZE(closed));
}

/* Link-local addresses do not count. */
static bool has_address(struct wire *w, int ifindex)
{
	CLEAN_VEC struct kern_addrs addrs = { 0 };
	bool has = kern_addrs(w->k, &addrs) != 0;
	for (size_t i = 0; i < addrs.len; i++)
		has |= addrs.data[i].ifindex == ifindex && addrs.data[i].ip.b[0] != 0xfe;
	return has;
}

/* ---- a task's namespace ---- */

struct inside {
	int ns;
	struct kern *k;
	struct kern_links links;
};

static void inside_close(struct inside *in)
{
	kern_close(in->k);
	vec_fini(&in->links);
}
#define CLEAN_INSIDE __attribute__((cleanup(inside_close)))

static int inside_open(struct inside *in, struct mesh_err *err)
{
	int prev = netns_enter(in->ns, err);
	if (prev < 0)
		return prev;
	int rc = kern_open(&in->k, err);
	netns_leave(prev);
	return rc ? rc : kern_links(in->k, &in->links);
}

struct owner {
	char task[KERN_NOTE_MAX], network[KERN_NOTE_MAX];
};

static bool owner_of(const struct wire *w, const struct inside *in, const struct kern_link *l, struct owner *out)
{
	char note[KERN_NOTE_MAX];
	return !kern_note_get(in->k, l->ifindex, note) && starts_with(note, w->mark) &&
	       sscanf(note, "%*s %64s %64s", out->task, out->network) == 2;
}

void wire_lan_delete(struct wire *w, int ns, bool (*doomed)(const void *arg, const char *task, const char *network),
                     const void *arg)
{
	CLEAN_INSIDE struct inside in = { .ns = ns };
	struct owner o;
	int rc = inside_open(&in, NULL);
	for (size_t i = 0; i < in.links.len && !rc; i++)
		if (owner_of(w, &in, &in.links.data[i], &o) && doomed(arg, o.task, o.network))
			rc = kern_links_del(in.k, &in.links.data[i].ifindex, 1);
	if (rc)
		log_warn("cannot delete a task's interface on a LAN error=%s", mesh_code_text(rc));
}

/* ---- an interface ---- */

static bool parse(const struct dp_attach_lan *l, struct source *out)
{
	const struct dp_lan *k = &l->link;
	return k->driver && k->parent && l->addrs.n && !ip_addr_parse(l->addrs.v[0], &out->ip, &out->prefix) &&
	       (l->addrs.n < 2 || !ip_addr_parse(l->addrs.v[1], &out->ip6, &out->prefix6)) &&
	       (!k->gateway || !ip_addr_parse(k->gateway, &out->gateway, NULL)) &&
	       (!k->gateway6 || !ip_addr_parse(k->gateway6, &out->gateway6, NULL));
}

static int make(struct wire *w, const struct inside *in, const struct dp_attach_lan *l, const struct ip_addr *ip,
                struct kern_link *out, struct mesh_err *err)
{
	static const uint8_t none[6];
	struct kern_link parent;
	char name[IFNAMSIZ];
	uint8_t mac[6];
	unsigned number = 0;
	bool passthru = streq(l->link.mode, "passthru"), own_mac = streq(l->link.driver, "macvlan") && !passthru;
	if (!own_mac && memcmp(l->mac, none, sizeof(none)) != 0)
		return mesh_fail(err, MESH_E_INVALID, "it has its parent's MAC address: leave out --mac-address");
	int rc = find_parent(w, l->link.parent, &parent);
	if (rc)
		return mesh_fail(err, rc, "parent link");
	if (passthru && has_address(w, parent.ifindex))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "mode passthru would take the link from the node, which has an address on it");
	do
		snprintf(name, sizeof(name), "eth%u", number++);
	while (!kern_link_get(in->k, name, out));
	dp_mac_given(l->mac, ip, mac);
	/* Linux 6.1 refuses a name that a link of the host has. For a pattern it takes the task's first free name. */
	rc = child_link_add(&l->link, parent.ifindex, in->ns, "eth%d", own_mac ? mac : NULL);
	if (rc == -EBUSY)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "a link can serve only one of macvlan, ipvlan, a bridge and a bond");
	if (rc == -EOPNOTSUPP)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "the kernel lacks this driver");
	return rc ? rc : kern_link_get(in->k, name, out);
}

/* Tells switches and neighbours where the addresses are now. */
static void announce(const struct kern_link *link, const struct source *s)
{
	const struct ip_addr *ips[] = { &s->ip, &s->ip6 };
	struct lan_sockets sockets;
	if (lan_open(&sockets, NULL))
		return; /* they learn it from the task's first packet */
	for (size_t i = 0; i < ARRAY_SIZE(ips) && !ip_addr_is_none(ips[i]); i++) {
		CLEAN_BUF struct buf frame = { 0 };
		neighbour_put_announcement(&frame, ips[i], link->mac);
		lan_send(&sockets, link->ifindex, &frame);
	}
	lan_close(&sockets);
}

/* The thread is in the task's namespace. */
static int set_up(struct kern *k, const struct kern_link *link, const struct source *s)
{
	static const struct kern_setting settings[] = {
		{ IPV4_DEVCONF_RP_FILTER, 2 },
		{ IPV4_DEVCONF_ARP_IGNORE, 1 }, /* it does not answer for addresses of other interfaces */
		{ IPV4_DEVCONF_ARP_NOTIFY, 1 }, /* it announces itself when the carrier comes */
	};
	bool six = !ip_addr_is_none(&s->ip6);
	int rc = set_conf6(link->name, "accept_ra", "0");
	if (!rc)
		rc = set_conf6(link->name, "disable_ipv6", six ? "0" : "1");
	if (!rc)
		rc = kern_link_up_with(k, link->ifindex, 0, settings, ARRAY_SIZE(settings));
	if (!rc)
		rc = kern_addr_set(k, link->ifindex, &s->ip, s->prefix);
	if (!rc && six)
		rc = kern_addr_set(k, link->ifindex, &s->ip6, s->prefix6);
	if (!rc && !link->up)
		announce(link, s);
	return rc;
}

int wire_lan(struct wire *w, int ns, const task_id *task, const struct dp_attach_lan *l, struct mesh_err *err)
{
	CLEAN_INSIDE struct inside in = { .ns = ns };
	CLEAN_FREE char *note = xasprintf("%s %s %s", w->mark, task->s, l->network.s);
	struct kern_link link = { 0 };
	struct source s = { .device = link.name };
	struct owner o;
	if (!parse(l, &s))
		return mesh_fail(err, MESH_E_INVALID, "bad address or gateway");
	int rc = inside_open(&in, err);
	for (size_t i = 0; i < in.links.len; i++)
		if (owner_of(w, &in, &in.links.data[i], &o) && streq(o.task, task->s) && streq(o.network, l->network.s))
			link = in.links.data[i];
	if (!rc && !link.ifindex)
		rc = make(w, &in, l, &s.ip, &link, err);
	if (!rc)
		rc = kern_note_set(in.k, link.ifindex, note);
	if (rc)
		return rc;
	int prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;
	rc = set_up(in.k, &link, &s);
	netns_leave(prev);
	if (!rc && !l->link.internal)
		rc = source_routes_lan(ns, &s, err);
	return rc ? rc : link.peer;
}

/* ---- addresses that the parent link does not reach ---- */

static unsigned whole_prefix(const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) ? 32 : 128;
}

int wire_lan_detours(int ns, const struct wire_iface *veth, const struct ip_addrs *to, struct mesh_err *err)
{
	CLEAN_INSIDE struct inside in = { .ns = ns };
	CLEAN_VEC struct kern_routes have = { 0 };
	struct kern_link link;
	int rc = inside_open(&in, err);
	rc = rc ?: kern_link_get(in.k, veth->name, &link);
	rc = rc ?: kern_routes(in.k, &have);

	VEC_EACH(&have, const struct kern_route, r)
		if (!rc && r->ifindex == link.ifindex && r->protocol == WIRE_PROTOCOL && r->has_via &&
		    r->prefix == whole_prefix(&r->dst) && !ip_addrs_have(to, &r->dst))
			rc = kern_route_del(in.k, r);

	VEC_EACH(to, const struct ip_addr, ip) {
		bool v4 = ip_addr_is_v4(ip);
		if (!rc && (v4 ? !veth->ipv6_only : veth->out6))
			rc = kern_route_set(in.k,
			                    &(struct kern_route){ link.ifindex, *ip, whole_prefix(ip), WIRE_PROTOCOL,
			                                          true, v4 ? veth->gateway : veth->gateway6 });
	}
	return rc;
}
