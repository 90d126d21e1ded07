// SPDX-License-Identifier: GPL-2.0-or-later
#include <netinet/in.h>
#include <stdio.h>

#include "bpf/published/shared_abi.h"
#include "dataplane/drivers/ebpf/internal.h"

static struct ebpf_network *network_of(const struct ebpf *e, uint32_t vni)
{
	char name[16];

	snprintf(name, sizeof(name), "%u", vni);
	return map_get(&e->networks, name);
}

static void network_forget(struct ebpf *e, uint32_t vni)
{
	char name[16];

	if (e->runtime->ingress_vni == vni)
		e->runtime->ingress_vni = 0;
	snprintf(name, sizeof(name), "%u", vni);
	free(map_del(&e->networks, name));
}

static struct abi_subnet_key subnet_key(const struct ebpf_network *n)
{
	struct abi_subnet_key k = { .prefix = addr_prefix(&n->subnet, n->prefix) };
	struct abi_addr net = ebpf_addr(&n->subnet);

	k.net = addr_masked(&net, k.prefix);
	return k;
}

/* That of its IPv6 addresses. */
static struct abi_subnet_key subnet6_key(const struct ebpf_network *n)
{
	return (struct abi_subnet_key){ .prefix = IP_ADDR_NET6_BITS, .net = ebpf_addr(&n->net6) };
}

/* ---- life ---- */

int ebpf_open(const struct ebpf_config *c, struct ebpf **out, struct mesh_err *err)
{
	CLEAN_FREE char *map_dir = ebpf_map_dir(c);
	struct ebpf *e;
	int rc;

	ebpf_hand_over(c, map_dir);
	rc = ebpf_open_in(c, map_dir, NULL, &e, err);
	if (rc)
		return rc;
	rc = watch_open(e, err);
	if (!rc && c->cgroup)
		rc = ebpf_attach_socks(e, c->cgroup, err);
	if (rc) {
		ebpf_close(e);
		return rc;
	}
	*out = e;
	return 0;
}

void ebpf_destroy(struct ebpf *e)
{
	if (!e)
		return;
	ebpf_detach_all(e);
	ebpf_close(e);
}

void ebpf_remove(const char *pin_dir)
{
	CLEAN_FREE char *links = xasprintf("%s/links", pin_dir), *dir = xstrdup(pin_dir);
	struct ebpf left = { .pin_dir = dir, .link_dir = links };

	ebpf_log_libbpf();
	ebpf_detach_all(&left);
}

void ebpf_set_tunnel_mtu(struct ebpf *e, uint32_t mtu)
{
	e->runtime->tunnel_mtu = mtu;
}

void ebpf_set_ipsec(struct ebpf *e, bool ipsec)
{
	e->runtime->ipsec = ipsec;
}

void ebpf_set_hold(struct ebpf *e, unsigned ifindex)
{
	e->runtime->hold_ifindex = ifindex;
}

void ebpf_set_firewall(struct ebpf *e, bool ipv4, bool ipv6, unsigned ifindex)
{
	if (ipv4 || ipv6)
		growth_prepare(e, TABLE_ADMITTED);
	e->runtime->firewall_ifindex = ifindex;

	uint32_t flags = 0;
	if (ipv4)
		flags |= FIREWALL_IPV4 | (e->runtime->firewall & ABI_SHARED_BITS);
	if (ipv6)
		flags |= FIREWALL_IPV6;
	__atomic_store_n(&e->runtime->firewall, flags, __ATOMIC_RELEASE);
}

void ebpf_set_bridges(struct ebpf *e, uint64_t bridges)
{
	e->runtime->bridges = bridges;
}

bool ebpf_has_clients6(const struct ebpf *e)
{
	return e->clients6_on;
}

void ebpf_set_wireguard(struct ebpf *e, unsigned ifindex)
{
	e->runtime->wireguard_ifindex = ifindex;
}

static void on_subnet_gone(void *arg, const void *key, const void *value)
{
	uint32_t vni;

	memcpy(&vni, value, sizeof(vni));
	const struct ebpf_network *n = network_of(arg, vni);
	struct abi_subnet_key now = n ? subnet_key(n) : (struct abi_subnet_key){ 0 };
	/* A network may have got another subnet since. */
	if (n && memcmp(&now, key, sizeof(now)) == 0)
		network_forget(arg, vni);
}

void ebpf_sweep(struct ebpf *e)
{
	ports_sweep(e);
	table_sweep(&e->vips, e->pass, NULL, NULL);
	lb_sweep(e);
	table_sweep(&e->ranges, e->pass, NULL, NULL);
	table_sweep(&e->split_ranges, e->pass, NULL, NULL);
	endpoints_sweep(e);
	policy_sweep(e);
	table_sweep(&e->ifaces, e->pass, NULL, NULL);
	table_sweep(&e->subnets, e->pass, on_subnet_gone, e);
	places_sweep(e);
	ebpf_sweep_attached(e);
	programs_sweep(e);
}

/* ---- devices ---- */

int ebpf_attach(struct ebpf *e, enum ebpf_hook hook, unsigned ifindex, struct mesh_err *err)
{
	static const enum ebpf_prog progs[] = {
		[EBPF_UPLINK] = PROG_UPLINK,
		[EBPF_LO] = PROG_LO,
		[EBPF_VXLAN] = PROG_VXLAN,
		[EBPF_WIREGUARD] = PROG_WIREGUARD,
	};
	int rc = 0;

	if (hook == EBPF_UPLINK)
		rc = bare_note(e, ifindex, err);
	else if (hook == EBPF_VXLAN)
		rc = ebpf_attach_prog(e, PROG_TO_VXLAN, ifindex, err);
	else if (hook == EBPF_WIREGUARD)
		rc = ebpf_attach_prog(e, PROG_TO_WIREGUARD, ifindex, err);
	return rc ? rc : ebpf_attach_prog(e, progs[hook], ifindex, err);
}

void ebpf_detach(struct ebpf *e, unsigned ifindex)
{
	ebpf_detach_xdp(e, ifindex);
	for (int p = 0; p < PROG_MAX; p++)
		if (p != PROG_TASK)
			ebpf_detach_prog(e, p, ifindex);
	bare_forget(e, ifindex);
}

/* Makes the interfaces of a task a ring, and stores its address for published ports in each, in whichever order they come. */
static int join_ifaces(struct ebpf *e, uint32_t task, struct mesh_err *err)
{
	uint32_t ingress = e->runtime->ingress_vni, last = 0;
	struct abi_addr published = {};

	HSET_FOREACH(&e->ifaces.entries, struct table_entry, en) {
		const struct abi_iface *i = (const void *)en->value;
		if (i->task == task)
			memcpy(&last, table_key(&e->ifaces, en), sizeof(last));
		if (i->task == task && i->vni == ingress)
			published = i->ip;
	}
	HSET_FOREACH(&e->ifaces.entries, struct table_entry, en) {
		struct abi_iface i;
		memcpy(&i, en->value, sizeof(i));
		if (i.task != task)
			continue;
		if (ingress)
			i.published = i.vni == ingress ? (struct abi_addr){} : published;
		i.next = last;
		memcpy(&last, table_key(&e->ifaces, en), sizeof(last));
		int rc = table_set(&e->ifaces, table_key(&e->ifaces, en), &i, en->pass, "ifaces", err);
		if (rc)
			return rc;
	}
	return 0;
}

int ebpf_attach_task(struct ebpf *e, const struct ebpf_iface *w, struct mesh_err *err)
{
	struct ebpf_network *n = network_of(e, w->vni);
	struct abi_iface i = { .ip = ebpf_addr(&w->ip), .vni = w->vni, .task = w->task };
	uint32_t ifindex = w->ifindex;
	const struct abi_iface *known = table_get(&e->ifaces, &ifindex);
	int rc;

	if (known && known->task == w->task) {
		i.published = known->published;
		i.next = known->next;
		i.backend = known->backend;
		i.who = known->who;
		i.ruled = known->ruled;
		i.flags = known->flags & PROXY_FLAGS;
	}
	if (!n)
		return mesh_fail(err, MESH_E_NOT_FOUND, "network with VNI %u", w->vni);
	i.grantee = who_of(w->grantee);
	i.netns[0] = (uint32_t)w->netns;
	i.netns[1] = (uint32_t)(w->netns >> 32);
	i.gateway = ebpf_addr(&n->gateway);
	i.mask = addr_mask(addr_prefix(&n->subnet, n->prefix));
	i.net = subnet_key(n).net;
	i.net6 = ebpf_addr(ip_addr_is_none(&w->ip6) ? &n->net6 : &w->ip6);
	i.net6.w[3] = 0;
	i.flags |= (n->internal || w->internal ? IFACE_INTERNAL : 0) | (w->out6 ? IFACE_OUT6 : 0) |
	           (w->router ? IFACE_ROUTER : 0);
	dp_mac_given(w->mac, &w->ip, i.mac);
	memcpy(i.host_mac, w->host_mac, sizeof(i.host_mac));
	rc = table_set(&e->ifaces, &ifindex, &i, e->pass, "ifaces", err);
	rc = rc ? rc : join_ifaces(e, i.task, err);
	if (!rc && w->serves6)
		rc = ebpf_set_clients6(e, true, err);
	rc = rc ? rc : ebpf_attach_prog(e, PROG_TASK, w->ifindex, err);
	if (rc)
		return rc;
	lb_set_ifindex(e, w->vni, &i.ip, ifindex, i.mac);
	endpoint_refresh(e, w->vni, &i.ip);
	return 0;
}

void ebpf_detach_task(struct ebpf *e, unsigned ifindex)
{
	uint32_t key = ifindex;
	const struct abi_iface *known = table_get(&e->ifaces, &key);
	struct abi_iface i;

	ebpf_detach_prog(e, PROG_TASK, ifindex);
	if (!known)
		return;
	i = *known;
	table_del(&e->ifaces, &key);
	/* Shrinking cannot fail: it overwrites entries that are there. */
	(void)join_ifaces(e, i.task, NULL);
	lb_set_ifindex(e, i.vni, &i.ip, 0, i.mac);
	endpoint_refresh(e, i.vni, &i.ip);
}

/* ---- addresses and networks ---- */

/* Deletes the entry unless another network has taken the subnet over: a pass sets before it deletes. */
static void release_subnet(struct ebpf *e, struct abi_subnet_key k, uint32_t vni)
{
	const void *owner = table_get(&e->subnets, &k);

	if (owner && memcmp(owner, &vni, sizeof(vni)) == 0)
		table_del(&e->subnets, &k);
}

int ebpf_set_network(struct ebpf *e, const struct ebpf_network *n, struct mesh_err *err)
{
	struct abi_subnet_key k = subnet_key(n), old;
	const struct ebpf_network *was = network_of(e, n->vni);
	char name[16];
	int rc;

	if (was) {
		old = subnet_key(was);
		if (memcmp(&old, &k, sizeof(k)) != 0)
			release_subnet(e, old, n->vni);
		if (!ip_addr_is_none(&was->net6) && memcmp(&was->net6, &n->net6, sizeof(n->net6)) != 0)
			release_subnet(e, subnet6_key(was), n->vni);
	}
	rc = table_set(&e->subnets, &k, &n->vni, e->pass, "subnets", err);
	if (!rc && !ip_addr_is_none(&n->net6)) {
		k = subnet6_key(n);
		rc = table_set(&e->subnets, &k, &n->vni, e->pass, "subnets", err);
	}
	if (rc)
		return rc;
	snprintf(name, sizeof(name), "%u", n->vni);
	free(map_put(&e->networks, name, xmemdup(n, sizeof(*n))));
	if (!n->ingress)
		return 0;
	e->runtime->ingress_vni = n->vni;
	return ebpf_set_clients6(e, !ip_addr_is_none(&n->net6), err);
}

void ebpf_del_network(struct ebpf *e, uint32_t vni)
{
	struct ebpf_network *n = network_of(e, vni);

	if (!n)
		return;
	release_subnet(e, subnet_key(n), vni);
	if (!ip_addr_is_none(&n->net6))
		release_subnet(e, subnet6_key(n), vni);
	network_forget(e, vni);
}

/* ---- services' addresses ---- */

int ebpf_set_vip(struct ebpf *e, const struct ip_addr *vip, uint64_t service, struct mesh_err *err)
{
	return ebpf_set_proxied_vip(e, vip, service, &(struct dp_proxied){ 0 }, err);
}

int ebpf_set_proxied_vip(struct ebpf *e, const struct ip_addr *vip, uint64_t service, const struct dp_proxied *p,
                         struct mesh_err *err)
{
	struct abi_vip v = { .service = lb_service_index(e, service), .proxy = ebpf_addr(&p->proxy).w[3] };

	static_assert(ABI_PROXIED_PORTS == DP_PROXIED_PORTS, "each port has a place");
	for (size_t i = 0; i < DP_PROXIED_PORTS; i++)
		v.proxied[i] = htons(p->ports[i]);
	if (!v.service)
		return mesh_fail(err, MESH_E_NOT_FOUND, "service of a virtual address");
	v.vni = e->services[v.service].vni;
	endpoints_flush_early(e);
	return table_set(&e->vips, vip->b, &v, e->pass, "vips", err);
}

void ebpf_del_vip(struct ebpf *e, const struct ip_addr *vip)
{
	table_del(&e->vips, vip->b);
}
