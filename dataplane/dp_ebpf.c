/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The ebpf driver behind struct dp_driver. */
#include <netinet/in.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/ebpf/ended.h"
#include "dataplane/ebpf/tasks.h"

/* Adds to the node's status how programs are attached and who encapsulates: known once something has been attached. */
static void say_how(struct dp *d)
{
	const char *why = ebpf_device_reason(d->ebpf);
	size_t n = strlen(d->driver);
	n += (size_t)snprintf(d->driver + n, sizeof(d->driver) - n, "; attached by %s",
	                      ebpf_has_tcx(d->ebpf) ? "tcx links" : "clsact filters, for want of tcx (Linux 6.6)");
	if (n >= sizeof(d->driver))
		return;
	n += (size_t)snprintf(d->driver + n, sizeof(d->driver) - n, "; tunnels by %s%s",
	                      why ? "the VXLAN device: " : "its own programs", why ? why : "");
	if (n < sizeof(d->driver))
		(void)dp_xdp_format(d, d->driver + n, sizeof(d->driver) - n);
}

static void attach_wireguard(struct dp *d)
{
	struct mesh_err err = { 0 };
	const char *why = ebpf_headers_reason(d->ebpf);
	const struct dp_secret_link *w = d->wireguard.link;
	if (!w[0].ifindex)
		return;
	int rc = why ? 0 : ebpf_attach(d->ebpf, EBPF_WIREGUARD, (unsigned)w[0].ifindex, &err);
	if (!rc && !why && w[1].ifindex)
		rc = ebpf_attach(d->ebpf, EBPF_WIREGUARD, (unsigned)w[1].ifindex, &err);
	dp_wireguard_ready(d, rc ? mesh_err_text(&err, rc) : why);
}

static int ebpf_drv_open(struct dp *d, struct mesh_err *err)
{
	dp_wireguard_open(d);
	struct ebpf_config ec = {
		.pin_dir = d->pin_dir,
		.cgroup = d->cgroup,
		.self = d->self,
		.source = dp_is_underlay6(d) ? d->self : d->underlay,
		.underlay6 = dp_is_underlay6(d) ? d->underlay : (struct ip_addr){ 0 },
		.vxlan_ifindex = (unsigned)d->vxlan_ifindex,
		.flows_max = d->flows_max,
		.grows = true,
		.xdp = d->xdp,
		.tunnel_port = d->vxlan_port,
	};
	int rc = fib_open(&d->fib, err);
	if (!rc)
		rc = ebpf_open(&ec, &d->ebpf, err);
	if (!rc)
		rc = ebpf_attach(d->ebpf, EBPF_VXLAN, (unsigned)d->vxlan_ifindex, err);
	if (!rc)
		rc = ebpf_attach(d->ebpf, EBPF_LO, 1, err);
	if (!rc)
		attach_wireguard(d);
	if (!rc) {
		/* Removes what an earlier run with the nft driver left. */
		steer_remove(d->wire.k, d->name, d->vxlan_ifindex);
		if (!dp_addresses_have_senders(d))
			wire_tunnel6(&d->wire, false);
		/* The status names the underlay's link only; others come later and are logged. */
		dp_xdp_attach(d, d->underlay_ifindex);
		say_how(d);
	}
	return rc;
}

static void ebpf_drv_close(struct dp *d)
{
	fib_close(d->fib);
	vec_fini(&d->xdp_uplinks);
	vec_fini(&d->stale.gateways);
	ebpf_close(d->ebpf);
	d->fib = NULL;
	d->ebpf = NULL;
}

static void ebpf_drv_destroy(struct dp *d)
{
	fib_close(d->fib);
	vec_fini(&d->xdp_uplinks);
	vec_fini(&d->stale.gateways);
	ebpf_destroy(d->ebpf);
}

static int attach_vxlan(struct dp *d, struct mesh_err *err)
{
	return ebpf_attach(d->ebpf, EBPF_VXLAN, (unsigned)d->vxlan_ifindex, err);
}

static void renew_wireguard(struct dp *d)
{
	ebpf_set_wireguard(d->ebpf, 0);
	for (int i = 0; i < 2; i++)
		if (d->wireguard.link[i].ifindex)
			ebpf_detach(d->ebpf, (unsigned)d->wireguard.link[i].ifindex);
	dp_wireguard_close(d);
	dp_wireguard_open(d);
	attach_wireguard(d);
}

static int attach_uplink(struct dp *d, int ifindex, struct mesh_err *err)
{
	int rc = ebpf_attach(d->ebpf, EBPF_UPLINK, (unsigned)ifindex, err);
	if (!rc)
		dp_xdp_attach(d, ifindex);
	return rc;
}

static void detach_uplink(struct dp *d, int ifindex)
{
	dp_xdp_detach(d, ifindex);
	ebpf_detach(d->ebpf, (unsigned)ifindex);
}

static int attach_task(struct dp *d, const struct dp_task *t, const struct dp_tnet *n, struct mesh_err *err)
{
	struct ebpf_iface f = { .ifindex = (unsigned)n->wire.ifindex,
		                .vni = n->vni,
		                .ip = n->wire.ip,
		                .ip6 = n->wire.ip6,
		                .serves6 = t->publishes && !ip_addr_is_none(&n->wire.ip6),
		                .task = t->number,
		                .netns = t->netns,
		                .internal = n->internal || n->ingress,
		                .router = t->router && n->vni && !n->ingress,
		                .out6 = n->wire.out6 };
	memcpy(f.mac, n->wire.mac, 6);
	memcpy(f.host_mac, n->wire.host_mac, 6);
	return ebpf_attach_task(d->ebpf, &f, err);
}

static void detach_task(struct dp *d, int ifindex)
{
	ebpf_detach_task(d->ebpf, (unsigned)ifindex);
}

static void tunnel_mtu(struct dp *d, uint32_t mtu)
{
	ebpf_set_tunnel_mtu(d->ebpf, mtu);
}

static void hold(struct dp *d, int ifindex)
{
	ebpf_set_hold(d->ebpf, (unsigned)ifindex);
}

static int set_node(struct dp *d, const struct item *i, struct mesh_err *err)
{
	struct ebpf_route route = { .underlay6 = i->addr6 };
	/* Packets through the NAT device have to pass its filter, which may translate them. */
	if (!dp_is_underlay6(d) && !underlay_is_behind_nat(&d->self) && !underlay_is_behind_nat(&i->addr)) {
		struct fib_route w = fib_route_to(d->fib, &i->addr, &d->underlay);
		route = (struct ebpf_route){ .ifindex = (unsigned)w.ifindex, .next_hop = w.next_hop, .mtu = w.mtu };
	}
	return ebpf_set_node(d->ebpf, &i->addr, &route, err);
}

static void check_ipsec(struct dp *d)
{
	bool ipsec = fib_has_ipsec(d->fib);
	if (ipsec != d->ipsec)
		log_info(ipsec ? "IPsec policies found, tunnels go through the VXLAN device and the stack"
		               : "no IPsec policies any more, tunnels are written by our own programs again");
	d->ipsec = ipsec;
	ebpf_via_device(d->ebpf, ipsec);
	ebpf_set_ipsec(d->ebpf, ipsec);
	/* The stack forwards the answers to clients then. */
	int rc = ipsec && !d->wire.forwards6 && ebpf_has_clients6(d->ebpf) ? wire_forward6(&d->wire) : 0;
	if (rc)
		log_debug("IPv6 forwarding stays off error=%s", mesh_code_text(rc));
}

static void check_flows(struct dp *d)
{
	if (d->swept) /* before that, tasks may run that are not attached again yet */
		ebpf_delete_ended(d->ebpf, clock_mono_ns(), dp_connections_of, d);
	bool full = ebpf_flows_full(d->ebpf);
	d->dirty |= full != d->flows_full;
	d->flows_full = full;
}

static void poll_kernel(struct dp *d)
{
	check_flows(d);
	check_ipsec(d);
	dp_xdp_check(d, false);
	stale_confirm(&d->stale, d->uplinks.data, d->uplinks.len);
}

static void rerouted(struct dp *d)
{
	struct mesh_err err = { 0 };
	check_ipsec(d);
	dp_xdp_check(d, true);
	stale_find_gateways(&d->stale, d->wire.k);
	dp_firewall_rerouted(d);
	MAP_FOREACH(&d->have.items, e) {
		const struct item *i = e->value;
		int rc = i->kind == ITEM_NODE ? set_node(d, i, &err) : 0;
		if (rc)
			log_warn("cannot change the way to a node error=%s", mesh_err_text(&err, rc));
	}
}

static int set_vip(struct dp *d, const struct item *i, struct mesh_err *err)
{
	const struct item *was = plan_table_get(&d->have, i);
	/* The address may have been that of a network with another IPv6 subnet. */
	if (was && !ip_addr_is_none(&was->addr6) && memcmp(&was->addr6, &i->addr6, sizeof(i->addr6)) != 0)
		ebpf_del_vip(d->ebpf, &was->addr6);
	int rc = ebpf_set_vip(d->ebpf, &i->addr, i->service, err);
	return rc || ip_addr_is_none(&i->addr6) ? rc : ebpf_set_vip(d->ebpf, &i->addr6, i->service, err);
}

static int set_former(struct dp *d, const struct item *i, struct mesh_err *err)
{
	const struct item *was = plan_table_get(&d->have, i);
	if (was && memcmp(&was->addr6, &i->addr6, sizeof(i->addr6)) != 0)
		ebpf_del_former(d->ebpf, &was->addr6);
	int rc = ebpf_set_former(d->ebpf, &i->addr, &i->former, err);
	return rc || ip_addr_is_none(&i->addr6) ? rc : ebpf_set_former(d->ebpf, &i->addr6, &i->former, err);
}

static int set_item(struct dp *d, const struct item *i, struct mesh_err *err)
{
	switch (i->kind) {
	case ITEM_HOST_ADDR:
		if (i->of_cluster)
			return ebpf_set_cluster_addr(d->ebpf, &i->addr, err);
		return i->prefix ? ebpf_set_host_net(d->ebpf, &i->addr, i->prefix, err)
		                 : ebpf_set_host_addr(d->ebpf, &i->addr, err);
	case ITEM_NODE:
		return set_node(d, i, err);
	case ITEM_NETWORK:
		return ebpf_set_network(d->ebpf, &i->network, err);
	case ITEM_POLICY:
		return ebpf_set_policy(d->ebpf, &i->policy, err);
	case ITEM_ENDPOINT:
		return ebpf_queue_endpoint(d->ebpf, &i->endpoint, err);
	case ITEM_SERVICE:
		return ebpf_set_service(d->ebpf, &i->svc, err);
	case ITEM_VIP:
		return set_vip(d, i, err);
	case ITEM_FORMER:
		return set_former(d, i, err);
	case ITEM_PORT:
		if (i->port.host_mode)
			dp_firewall_target(d, i->port.target);
		return ebpf_set_port(d->ebpf, &i->port, err);
	default:
		return MESH_E_INVALID;
	}
}

static int flush(struct dp *d, struct mesh_err *err)
{
	return ebpf_flush_endpoints(d->ebpf, err);
}

static void del_item(struct dp *d, const struct item *i)
{
	switch (i->kind) {
	case ITEM_HOST_ADDR:
		if (i->prefix)
			ebpf_del_host_net(d->ebpf, &i->addr, i->prefix);
		else
			ebpf_del_host_addr(d->ebpf, &i->addr);
		break;
	case ITEM_NODE:
		ebpf_del_node(d->ebpf, &i->addr);
		break;
	case ITEM_NETWORK:
		ebpf_del_network(d->ebpf, i->network.vni);
		break;
	case ITEM_POLICY:
		ebpf_del_policy(d->ebpf, i->policy.own);
		break;
	case ITEM_ENDPOINT:
		ebpf_del_endpoint(d->ebpf, i->endpoint.vni, &i->endpoint.ip);
		break;
	case ITEM_SERVICE:
		ebpf_del_service(d->ebpf, i->svc.key);
		break;
	case ITEM_VIP:
		ebpf_del_vip(d->ebpf, &i->addr);
		if (!ip_addr_is_none(&i->addr6))
			ebpf_del_vip(d->ebpf, &i->addr6);
		break;
	case ITEM_FORMER:
		ebpf_del_former(d->ebpf, &i->addr);
		ebpf_del_former(d->ebpf, &i->addr6);
		break;
	case ITEM_PORT:
		ebpf_del_port(d->ebpf, i->port.proto, i->port.published);
		break;
	default:
		break;
	}
}

static int ban(struct dp *d, struct mesh_err *err)
{
	return ebpf_set_bans(d->ebpf, &d->desired.bans, err);
}

static void sweep(struct dp *d)
{
	ebpf_sweep(d->ebpf);
}

static bool backend_stats(struct dp *d, uint64_t service, const struct ip_addr *ip, struct dp_counters *out)
{
	return ebpf_service_stats(d->ebpf, service, ip, out) == 0;
}

static uint64_t refused(struct dp *d, uint64_t service)
{
	return ebpf_refused(d->ebpf, service);
}

static void stats(struct dp *d, struct dp_stats *out)
{
	ebpf_stats(d->ebpf, out);
}

static int watch(struct dp *d, unsigned watcher, const struct dp_filter *f, struct mesh_err *err)
{
	return ebpf_watch(d->ebpf, watcher, f, err);
}

static void unwatch(struct dp *d, unsigned watcher)
{
	ebpf_unwatch(d->ebpf, watcher);
}

static uint64_t watch_read(struct dp *d, void (*fn)(void *arg, const struct dp_packet *s), void *arg)
{
	return ebpf_watch_read(d->ebpf, fn, arg);
}

static bool detour(struct dp *d, const struct dp_task *t, uint32_t vni, const struct sd_sock *s, bool syn)
{
	struct ebpf_conn c = {
		.vni = vni, .cookie = sd_cookie(s), .peer = s->peer, .port = s->port, .peer_port = s->peer_port
	};
	for (size_t i = 0; i < t->nets.n; i++)
		if (t->nets.v[i].vni == vni)
			c.ip = t->nets.v[i].wire.ip;
	return s->protocol == IPPROTO_TCP && (ebpf_is_detoured(d->ebpf, &c) || (syn && ebpf_detour(d->ebpf, &c)));
}

static void redirect(struct dp *d, const struct ip_addr *address, const struct ip_addr *from, const struct ip_addr *to)
{
	ebpf_flow_redirect(d->ebpf, address, from, to);
}

const struct dp_driver dp_driver_ebpf = {
	.name = "ebpf",
	.open = ebpf_drv_open,
	.close = ebpf_drv_close,
	.destroy = ebpf_drv_destroy,
	.attach_vxlan = attach_vxlan,
	.renew_wireguard = renew_wireguard,
	.attach_uplink = attach_uplink,
	.detach_uplink = detach_uplink,
	.rerouted = rerouted,
	.poll = poll_kernel,
	.attach_task = attach_task,
	.detach_task = detach_task,
	.tunnel_mtu = tunnel_mtu,
	.hold = hold,
	.set = set_item,
	.flush = flush,
	.del = del_item,
	.ban = ban,
	.sweep = sweep,
	.redirect = redirect,
	.policy = true,
	.pins = true,
	.sees_handshakes = true,
	.backend_stats = backend_stats,
	.refused = refused,
	.detour = detour,
	.stats = stats,
	.watch = watch,
	.unwatch = unwatch,
	.watch_read = watch_read,
};
