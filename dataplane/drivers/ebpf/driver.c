/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The ebpf driver behind struct driver. */
#include <dirent.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/vfs.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/drivers/ebpf/tables/ended.h"
#include "dataplane/drivers/ebpf/tasks.h"
#include "dataplane/drivers/ebpf/uplinks.h"
#include "dataplane/netlink/conntrack.h"
#include "dataplane/netlink/fib.h"
#include "dataplane/netlink/stale.h"
#include "dataplane/node/room.h"
#include "dataplane/node/sockets.h"

#define FLOWS_FULL                                                                                                     \
	"the table of open connections is full, and the busiest services here get no new ones: raise meshd --flows"

#define UNREAD_EVERY_NS (60 * NS_PER_SEC) /* a third of a session's time */

struct ebpf_driver {
	struct fib *fib;
	bool ipsec; /* there are IPsec policies: the VXLAN device encapsulates */
	bool moved; /* node_has_moved(), as the entries of nodes reflect it */
	struct xdp_uplinks xdp_uplinks;
	struct stale_watch stale;
	int64_t unread_at; /* when check_unread() is due */
};

static struct ebpf_driver *state_of(const struct node *node)
{
	return node->driver_state;
}

/* Adds to the node's status how programs are attached and who encapsulates: known once something has been attached. */
static void say_how(struct node *node)
{
	const char *why = ebpf_device_reason(node->ebpf);
	size_t n = strlen(node->driver_text);

	n += (size_t)snprintf(node->driver_text + n, sizeof(node->driver_text) - n, "; attached by %s",
	                      ebpf_has_tcx(node->ebpf) ? "tcx links" : "clsact filters, for want of tcx (Linux 6.6)");
	if (n >= sizeof(node->driver_text))
		return;

	n += (size_t)snprintf(node->driver_text + n, sizeof(node->driver_text) - n, "; tunnels by %s%s",
	                      why ? "the VXLAN device: " : "its own programs", why ? why : "");
	if (n < sizeof(node->driver_text))
		(void)xdp_uplinks_format(&state_of(node)->xdp_uplinks, node->driver_text + n,
		                         sizeof(node->driver_text) - n);
}

static void attach_xdp(struct node *node, int ifindex)
{
	if (node->config.xdp)
		xdp_uplinks_attach(&state_of(node)->xdp_uplinks, node->ebpf, ifindex);
}

/*
 * After a move nothing leaves in clear until the leader has heard of it, because the setting may have changed meanwhile.
 * The entries of the earlier address are replaced before the new programs run.
 */
static int stop_clear_traffic(struct node *node, struct mesh_err *err)
{
	MAP_FOREACH(&node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		const struct ebpf_route route = { .send_encrypted = true };
		struct ip_addr name, addr;
		if (underlay_parse(n->addr, &name, &addr))
			continue;

		int rc = ebpf_set_node(node->ebpf, &name, &route, err);
		if (rc)
			return rc;
	}
	return 0;
}

static int ebpf_drv_open(struct node *node, struct mesh_err *err)
{
	node->driver_state = XNEW(struct ebpf_driver);
	struct ebpf_config ec = {
		.pin_dir = node->pin_dir,
		.cgroup = node->config.cgroup,
		.self = node->self,
		.source = node_is_underlay6(node) ? node->self : node->underlay,
		.underlay6 = node_is_underlay6(node) ? node->underlay : (struct ip_addr){ 0 },
		.vxlan_ifindex = (unsigned)node->vxlan_ifindex,
		.flows_max = node_flows_max(node),
		.caches_max = node->config.flows_max ? node->config.flows_max : FLOWS_LEAST,
		.grows = true,
		.xdp = node->config.xdp,
		.tunnel_port = node->config.vxlan_port,
	};
	int rc = fib_open(&state_of(node)->fib, err);
	if (!rc)
		rc = ebpf_open(&ec, &node->ebpf, err);
	state_of(node)->moved = node_has_moved(node);
	if (!rc && state_of(node)->moved)
		rc = stop_clear_traffic(node, err);
	if (!rc)
		rc = ebpf_attach(node->ebpf, EBPF_VXLAN, (unsigned)node->vxlan_ifindex, err);
	if (!rc)
		rc = ebpf_attach(node->ebpf, EBPF_LO, 1, err);
	if (rc)
		return rc;

	/* The status names the underlay's link only; others come later and are logged. */
	attach_xdp(node, node->underlay_ifindex);
	say_how(node);
	return 0;
}

static void free_state(struct node *node)
{
	CLEAN_FREE struct ebpf_driver *s = TAKE(node->driver_state);
	if (!s)
		return;
	fib_close(s->fib);
	vec_fini(&s->xdp_uplinks);
	vec_fini(&s->stale.gateways);
}

static void ebpf_drv_close(struct node *node)
{
	free_state(node);
	ebpf_close(TAKE(node->ebpf));
}

static void ebpf_drv_destroy(struct node *node)
{
	free_state(node);
	ebpf_destroy(TAKE(node->ebpf));
}

/* Is anything pinned in a directory there? At the top the kernel itself has files. */
static bool has_pins(const char *path, bool top)
{
	DIR *dir = opendir(path);
	const struct dirent *e;
	bool found = false;
	while (dir && !found && (e = readdir(dir))) {
		CLEAN_FREE char *below = xasprintf("%s/%s", path, e->d_name);
		if (e->d_name[0] != '.')
			found = e->d_type == DT_DIR ? top && has_pins(below, false) : !top;
	}

	if (dir)
		closedir(dir);
	return found;
}

/* The programs of an earlier run, or of a failed start, would go on handling packets. */
static void purge(struct node *node)
{
	struct statfs st;
	if (statfs(node->pin_dir, &st) == 0 && (unsigned long)st.f_type == BPF_FS_MAGIC &&
	    has_pins(node->pin_dir, true))
		ebpf_remove(node->pin_dir);
}

static int attach_vxlan(struct node *node, struct mesh_err *err)
{
	return ebpf_attach(node->ebpf, EBPF_VXLAN, (unsigned)node->vxlan_ifindex, err);
}

static int attach_uplink(struct node *node, int ifindex, struct mesh_err *err)
{
	int rc = ebpf_attach(node->ebpf, EBPF_UPLINK, (unsigned)ifindex, err);
	if (!rc)
		attach_xdp(node, ifindex);
	return rc;
}

static void detach_uplink(struct node *node, int ifindex)
{
	xdp_uplinks_forget(&state_of(node)->xdp_uplinks, ifindex);
	ebpf_detach(node->ebpf, (unsigned)ifindex);
}

static int attach_task(struct node *node, const struct dp_task *t, const struct dp_tnet *n, struct mesh_err *err)
{
	struct ebpf_iface f = { .ifindex = (unsigned)n->wire.ifindex,
		                .vni = n->vni,
		                .ip = n->wire.ip,
		                .ip6 = n->wire.ip6,
		                .serves6 = t->publishes && !ip_addr_is_none(&n->wire.ip6),
		                .task = t->number,
		                .netns = t->netns,
		                .grantee = plan_text_key(t->service.s),
		                .internal = n->internal || n->ingress,
		                .router = t->router && n->vni && !n->ingress,
		                .out6 = n->wire.out6 };

	memcpy(f.mac, n->wire.mac, 6);
	memcpy(f.host_mac, n->wire.host_mac, 6);
	return ebpf_attach_task(node->ebpf, &f, err);
}

static void detach_task(struct node *node, int ifindex)
{
	ebpf_detach_task(node->ebpf, (unsigned)ifindex);
}

static void tunnel_mtu(struct node *node, uint32_t mtu)
{
	ebpf_set_tunnel_mtu(node->ebpf, mtu);
}

static void hold(struct node *node, int ifindex)
{
	ebpf_set_hold(node->ebpf, (unsigned)ifindex);
}

static int set_node(struct node *node, const struct item *i, struct mesh_err *err)
{
	struct ebpf_route route = { .underlay6 = i->addr6 };
	/* Packets through the NAT device have to pass its filter, which may translate them. */
	if (!node_is_underlay6(node) && !underlay_is_behind_nat(&node->self) && !underlay_is_behind_nat(&i->addr)) {
		struct fib_route w = fib_route_to(state_of(node)->fib, &i->addr, &node->underlay);
		route = (struct ebpf_route){ .ifindex = (unsigned)w.ifindex, .next_hop = w.next_hop, .mtu = w.mtu };
	}
	route.send_encrypted = i->step >= PAIR_SENDING || state_of(node)->moved;
	route.refuse_clear = i->step == PAIR_ENCRYPTED;
	route.other_tables = i->other_tables;
	return ebpf_set_node(node->ebpf, &i->addr, &route, err);
}

static void check_ipsec(struct node *node)
{
	bool ipsec = fib_has_ipsec(state_of(node)->fib);
	if (ipsec != state_of(node)->ipsec)
		log_info(ipsec ? "IPsec policies found, tunnels go through the VXLAN device and the stack"
		               : "no IPsec policies any more, tunnels are written by our own programs again");
	state_of(node)->ipsec = ipsec;
	ebpf_via_device(node->ebpf, ipsec);
	ebpf_set_ipsec(node->ebpf, ipsec);
	/* The stack forwards the answers to clients then. */
	int rc = ipsec && !node->wire.forwards6 && ebpf_has_clients6(node->ebpf) ? wire_forward6(&node->wire) : 0;
	if (rc)
		log_debug("IPv6 forwarding stays off error=%s", mesh_code_text(rc));
}

static void check_flows(struct node *node)
{
	if (node->swept) /* before that, tasks may run that are not attached again yet */
		ebpf_delete_ended(node->ebpf, clock_mono_ns(), sockets_of_address, node);
	bool full = ebpf_flows_full(node->ebpf);
	node->dirty |= full != (node->driver_problem != NULL);
	node->driver_problem = full ? FLOWS_FULL : NULL;
}

/* No hook sees a datagram for an unconnected socket until its program reads it. */
static void check_unread(struct node *node)
{
	CLEAN_VEC struct ebpf_cookies unread = { 0 };
	int64_t now = clock_mono_ns();

	if (!node->swept || now < state_of(node)->unread_at)
		return;
	state_of(node)->unread_at = now + UNREAD_EVERY_NS;
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		if (sd_inuse(t->pid).udp > 1) /* one is the resolver's */
			ebpf_find_unread(t->sd, &unread);
	}
	ebpf_renew_sockets(node->ebpf, &unread, now);
}

static void poll_kernel(struct node *node)
{
	check_flows(node);
	check_unread(node);
	check_ipsec(node);
	if (node->swept)
		ebpf_check_encryption(node->ebpf);
	xdp_uplinks_check(&state_of(node)->xdp_uplinks, node->ebpf, false);
	stale_confirm(&state_of(node)->stale, node->uplinks.data, node->uplinks.len);
}

static bool has_session(struct node *node, const struct dp_task *t, uint32_t within_s)
{
	int64_t now = clock_mono_ns(), since_ns = now - within_s * NS_PER_SEC, answered_ns = 0;

	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		int64_t at = ebpf_poll_answers(node->ebpf, n->vni, &n->wire.ip, now);
		if (at > answered_ns)
			answered_ns = at;
	}
	if (answered_ns > since_ns)
		return true;

	LIST_EACH(&t->nets, const struct dp_tnet, n)
		if (n->ingress && ebpf_has_session(node->ebpf, &n->wire.ip, since_ns))
			return true;
	return false;
}

static void set_nodes_again(struct node *node)
{
	struct mesh_err err = { 0 };
	MAP_FOREACH(&node->have.items, e) {
		const struct item *i = e->value;
		int rc = i->kind == ITEM_NODE ? set_node(node, i, &err) : 0;
		if (rc)
			log_warn("cannot change the way to a node error=%s", mesh_err_text(&err, rc));
	}
}

static void rerouted(struct node *node)
{
	check_ipsec(node);
	xdp_uplinks_check(&state_of(node)->xdp_uplinks, node->ebpf, true);
	stale_find_gateways(&state_of(node)->stale, node->wire.k);
	set_nodes_again(node);
}

static int set_vip(struct node *node, const struct item *i, struct mesh_err *err)
{
	const struct item *was = plan_table_get(&node->have, i);
	/* The address may have been that of a network with another IPv6 subnet. */
	if (was && !ip_addr_is_none(&was->addr6) && memcmp(&was->addr6, &i->addr6, sizeof(i->addr6)) != 0)
		ebpf_del_vip(node->ebpf, &was->addr6);
	int rc = ebpf_set_proxied_vip(node->ebpf, &i->addr, i->service, &i->proxied, err);
	return rc || ip_addr_is_none(&i->addr6)
	               ? rc
	               : ebpf_set_proxied_vip(node->ebpf, &i->addr6, i->service, &i->proxied, err);
}

static int set_former(struct node *node, const struct item *i, struct mesh_err *err)
{
	const struct item *was = plan_table_get(&node->have, i);
	if (was && memcmp(&was->addr6, &i->addr6, sizeof(i->addr6)) != 0)
		ebpf_del_former(node->ebpf, &was->addr6);
	int rc = ebpf_set_former(node->ebpf, &i->addr, &i->former, err);
	return rc || ip_addr_is_none(&i->addr6) ? rc : ebpf_set_former(node->ebpf, &i->addr6, &i->former, err);
}

static int set_item(struct node *node, const struct item *i, struct mesh_err *err)
{
	switch (i->kind) {
	case ITEM_HOST_ADDR:
		if (i->of_cluster)
			return ebpf_set_cluster_addr(node->ebpf, &i->addr, err);
		return i->prefix ? ebpf_set_host_net(node->ebpf, &i->addr, i->prefix, err)
		                 : ebpf_set_host_addr(node->ebpf, &i->addr, err);
	case ITEM_NODE:
		return set_node(node, i, err);
	case ITEM_NETWORK:
		return ebpf_set_network(node->ebpf, &i->network, err);
	case ITEM_POLICY:
		return ebpf_set_policy(node->ebpf, &i->policy, err);
	case ITEM_ENDPOINT:
		return ebpf_queue_endpoint(node->ebpf, &i->endpoint, err);
	case ITEM_SERVICE:
		return ebpf_set_service(node->ebpf, &i->svc, err);
	case ITEM_VIP:
		return set_vip(node, i, err);
	case ITEM_FORMER:
		return set_former(node, i, err);
	case ITEM_PORT:
		return ebpf_set_port(node->ebpf, &i->port, err);
	default:
		return MESH_E_INVALID;
	}
}

static int flush(struct node *node, struct mesh_err *err)
{
	if (state_of(node)->moved && !node_has_moved(node)) {
		state_of(node)->moved = false;
		set_nodes_again(node);
	}
	return ebpf_flush_endpoints(node->ebpf, err);
}

static void del_item(struct node *node, const struct item *i)
{
	switch (i->kind) {
	case ITEM_HOST_ADDR:
		if (i->prefix)
			ebpf_del_host_net(node->ebpf, &i->addr, i->prefix);
		else
			ebpf_del_host_addr(node->ebpf, &i->addr);
		break;
	case ITEM_NODE:
		ebpf_del_node(node->ebpf, &i->addr);
		break;
	case ITEM_NETWORK:
		ebpf_del_network(node->ebpf, i->network.vni);
		break;
	case ITEM_POLICY:
		ebpf_del_policy(node->ebpf, i->policy.own);
		break;
	case ITEM_ENDPOINT:
		ebpf_del_endpoint(node->ebpf, i->endpoint.vni, &i->endpoint.ip);
		break;
	case ITEM_SERVICE:
		ebpf_del_service(node->ebpf, i->svc.key);
		break;
	case ITEM_VIP:
		ebpf_del_vip(node->ebpf, &i->addr);
		if (!ip_addr_is_none(&i->addr6))
			ebpf_del_vip(node->ebpf, &i->addr6);
		break;
	case ITEM_FORMER:
		ebpf_del_former(node->ebpf, &i->addr);
		ebpf_del_former(node->ebpf, &i->addr6);
		break;
	case ITEM_PORT:
		ebpf_del_port(node->ebpf, i->port.proto, i->port.published);
		break;
	default:
		break;
	}
}

static void refuse(void *arg, const struct ip_addr *ip, bool on)
{
	struct node *node = arg;
	struct mesh_err err = { 0 };

	if (!on)
		ebpf_del_vip(node->ebpf, ip);
	else if (ebpf_set_gone(node->ebpf, ip, &err))
		log_warn("the address of a task that has ended does not refuse error=%s", err.msg);
}

static const char *keep(struct node *node, bool ruleset)
{
	if (!ruleset)
		return NULL;
	bool found = node_discard_table(node, "ip", "_lb");
	found |= node_discard_table(node, "netdev", "_lb");
	found |= node_discard_table(node, "ip6", "_lb");
	found |= node_discard_table(node, "netdev", "_lb6");
	return found ? "unused tables" : NULL;
}

static int ban(struct node *node, struct mesh_err *err)
{
	return ebpf_set_bans(node->ebpf, &node->desired.bans, err);
}

static void sweep(struct node *node)
{
	ebpf_sweep(node->ebpf);
}

static bool backend_stats(struct node *node, uint64_t service, const struct ip_addr *ip, struct dp_counters *out)
{
	return ebpf_service_stats(node->ebpf, service, ip, out) == 0;
}

static uint64_t refused(struct node *node, uint64_t service)
{
	return ebpf_refused(node->ebpf, service);
}

static void fills(struct node *node, struct dp_fills *out)
{
	ebpf_fills(node->ebpf, clock_mono_ns(), out);
	out->v[out->n++] = (struct dp_fill){ "conntrack", ct_count(), ct_count_max() };
}

static void stats(struct node *node, struct dp_stats *out)
{
	ebpf_stats(node->ebpf, out);
}

static int watch(struct node *node, unsigned watcher, const struct dp_filter *f, struct mesh_err *err)
{
	return ebpf_watch(node->ebpf, watcher, f, err);
}

static void unwatch(struct node *node, unsigned watcher)
{
	ebpf_unwatch(node->ebpf, watcher);
}

static uint64_t watch_read(struct node *node, void (*fn)(void *arg, const struct dp_packet *s), void *arg)
{
	return ebpf_watch_read(node->ebpf, fn, arg);
}

static bool detour(struct node *node, const struct dp_task *t, uint32_t vni, const struct sd_sock *s, bool syn)
{
	struct ebpf_conn c = {
		.vni = vni, .cookie = sd_cookie(s), .peer = s->peer, .port = s->port, .peer_port = s->peer_port
	};
	for (size_t i = 0; i < t->nets.n; i++)
		if (t->nets.v[i].vni == vni)
			c.ip = t->nets.v[i].wire.ip;
	return s->protocol == IPPROTO_TCP && (ebpf_is_detoured(node->ebpf, &c) || (syn && ebpf_detour(node->ebpf, &c)));
}

static void redirect(struct node *node, const struct ip_addr *address, const struct ip_addr *from,
                     const struct ip_addr *to)
{
	ebpf_flow_redirect(node->ebpf, address, from, to);
}

const struct driver driver_ebpf = {
	.name = "ebpf",
	.open = ebpf_drv_open,
	.close = ebpf_drv_close,
	.destroy = ebpf_drv_destroy,
	.purge = purge,
	.attach_vxlan = attach_vxlan,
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
	.refuse = refuse,
	.keep = keep,
	.ban = ban,
	.sweep = sweep,
	.redirect = redirect,
	.policy = true,
	.pins = true,
	.in_sockets = true,
	.segments = true,
	.shortcuts = true,
	.encrypts = true,
	.sees_handshakes = true,
	.backend_stats = backend_stats,
	.fills = fills,
	.refused = refused,
	.has_session = has_session,
	.detour = detour,
	.stats = stats,
	.watch = watch,
	.unwatch = unwatch,
	.watch_read = watch_read,
};
