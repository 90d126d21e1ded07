/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The nft driver behind struct driver. The pass keeps all items in node->have, and commit applies them in one go. */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "bpf/abi.h"
#include "dataplane/drivers/nft/fast.h"
#include "dataplane/drivers/nft/room.h"
#include "dataplane/drivers/nft/steer.h"
#include "dataplane/drivers/nft/timeouts.h"
#include "dataplane/netlink/marked.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/node/mtu.h"
#include "dataplane/node/peer.h"
#include "dataplane/node/sockets.h"
#include "dataplane/node/way_out.h"

struct nft_driver {
	struct steer *steer;
	struct steer *steer6;  /* for IPv6; NULL until a network has that */
	struct nft_found fast; /* the counters of fast.h, as of the last stats */
	struct room room;
	uint32_t conntrack_max; /* as in rules_in; it stays, because another value would rewrite all rules */
};

static struct nft_driver *state_of(const struct node *node)
{
	return node->driver_state;
}

static void conf(const char *what, const char *dev, const char *key, const char *value)
{
	char path[128];
	snprintf(path, sizeof(path), "net/ipv4/%s/%s/%s", what, dev, key);
	int rc = sysctl_set(path, value);
	if (rc)
		log_debug("sysctl path=%s value=%s error=%s", path, value, mesh_code_text(rc));
}

/*
 * Setting a MAC, even the same one, makes the kernel delete all neighbours on the device, also those of running tasks.
 */
static int set_mac(struct node *node, const uint8_t mac[6])
{
	struct kern_links links = { 0 };
	int rc = kern_links(node->wire.k, &links);
	bool same = false;
	for (size_t i = 0; i < links.len && !rc; i++)
		same |= links.data[i].ifindex == node->vxlan_ifindex && memcmp(links.data[i].mac, mac, 6) == 0;
	vec_fini(&links);
	return rc || same ? rc : kern_link_mac(node->wire.k, node->vxlan_ifindex, mac);
}

/* Lets IPv6 packets through the tunnel device. Its address is the source of ICMPv6 errors to tasks, too. */
static int set_six(struct node *node, struct mesh_err *err)
{
	struct ip_addr own = rules_node_alias(&node->self, true);
	wire_tunnel6(&node->wire, true);
	int rc = kern_addr_set_last(node->wire.k, node->vxlan_ifindex, &own);
	rc = rc ? rc : kern_loopback6_by(node->wire.k, node->vxlan_ifindex);
	rc = rc ? rc : marked_set(RULES_MARK_BACK, node->vxlan_ifindex);
	return rc ? mesh_fail(err, rc, "IPv6 address of %s (is IPv6 switched off in this kernel?)",
	                      node->wire.vxlan_name)
	          : 0;
}

/*
 * Clients' packets come in by the tunnel device, but the route to them is by another. The kernel takes the larger of the
 * device's rp_filter and that of "all", so only 2 overrules a strict one. systemd sets its own on every new device.
 */
static void loosen_filter(struct node *node)
{
	conf("conf", node->wire.vxlan_name, "rp_filter", "2");
	/* Answers to clients of this node come in by this device, with one of our addresses as source. */
	conf("conf", node->wire.vxlan_name, "accept_local", "1");
	conf("conf", node->wire.vxlan_name, "route_localnet", "1"); /* answers to 127.0.0.1 */
}

/* The device's MAC tells other nodes at which node a client's packet came in (bpf/published/dial.h). */
static int attach_vxlan(struct node *node, struct mesh_err *err)
{
	uint8_t mac[6] = { 0x02, 0x4c };
	memcpy(mac + 2, node->self.b + 12, 4);
	loosen_filter(node);
	steer_reload(state_of(node)->steer);
	struct ip_addr own = rules_node_alias(&node->self, false);
	int rc = set_mac(node, mac);
	if (!rc)
		rc = kern_addr_set(node->wire.k, node->vxlan_ifindex, &own, 32);
	if (rc)
		return mesh_fail(err, rc, "address of %s", node->wire.vxlan_name);
	if (!state_of(node)->steer6)
		return 0;
	steer_reload(state_of(node)->steer6);
	return set_six(node, err);
}

/* The rules' timeout takes the time of streams from the sysctl, so that is raised first. */
static void prepare_timeouts(struct nft_driver *s)
{
	timeouts_raise();
	if (timeouts_get().single_s < RULES_SESSION_S && steer_sets_timeouts(s->steer))
		s->conntrack_max = (uint32_t)ct_count_max();
}

static int nft_drv_open(struct node *node, struct mesh_err *err)
{
	node->driver_state = XNEW(struct nft_driver);
	int rc = steer_open(node->wire.k, node->mark, false, &state_of(node)->steer, err);
	if (!rc)
		rc = steer_probe(state_of(node)->steer, node->wire.vxlan_name, &node->self, err);
	if (rc)
		return rc;
	prepare_timeouts(state_of(node));
	return attach_vxlan(node, err);
}

static void nft_drv_close(struct node *node)
{
	CLEAN_FREE struct nft_driver *s = TAKE(node->driver_state);
	if (!s)
		return;
	steer_close(s->steer);
	steer_close(s->steer6);
	nft_found_fini(&s->fast);
	room_fini(&s->room);
}

static void nft_drv_destroy(struct node *node)
{
	nft_drv_close(node);
	steer_remove(node->wire.k, node->mark, node->vxlan_ifindex);
}

static void purge(struct node *node)
{
	steer_remove(node->wire.k, node->mark, node->vxlan_ifindex);
	if (!node_has_senders(node))
		wire_tunnel6(&node->wire, false);
}

/* The host answers ARP for everybody on the task's networks: all it sends is routed here. */
static int attach_task(struct node *, const struct dp_task *, const struct dp_tnet *n, struct mesh_err *)
{
	conf("neigh", n->wire.host_name, "proxy_delay", "0");
	conf("conf", n->wire.host_name, "proxy_arp", "1");
	conf("conf", n->wire.host_name, "route_localnet", "1");
	return 0;
}

static int set_item(struct node *, const struct item *i, struct mesh_err *err)
{
	if (i->kind == ITEM_ENDPOINT && !ip_addr_is_v4(&i->endpoint.ip))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "the nft driver knows IPv4 only");
	if (i->kind == ITEM_POLICY)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "the nft driver of this node does not hold tasks to mesh.allow.* and mesh.default");
	return 0;
}

struct ifaces VEC(struct rules_iface);

/* The interface by which a task answers clients from outside; own if it has none. */
static const struct wire_iface *answers_by(const struct dp_task *t, bool six, const struct wire_iface *own)
{
	for (size_t i = 0; six && i < t->nets.n; i++)
		if (t->nets.v[i].wire.default6)
			return &t->nets.v[i].wire;
	return !six && t->way_out < t->nets.n ? &t->nets.v[t->way_out].wire : own;
}

static void find_ifaces(const struct node *node, bool six, struct ifaces *out)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_tnet *net = &t->nets.v[i];
			const struct wire_iface *way = answers_by(t, six, &net->wire);
			struct rules_iface f = { .host_name = net->wire.host_name,
				                 .vni = net->vni,
				                 .ip = six ? net->wire.ip6 : net->wire.ip,
				                 .answer = six ? way->ip6 : way->ip,
				                 .confined = six ? !net->wire.out6 : !task_net_leads_out(net),
				                 .netns = t->netns };
			memcpy(f.mac, net->wire.mac, 6);
			if (!ip_addr_is_none(&f.ip))
				vec_push(out, f);
		}
	}
}

static bool has_six(const struct node *node)
{
	MAP_FOREACH(&node->have.items, e) {
		const struct item *i = e->value;
		if (i->kind == ITEM_NETWORK && !ip_addr_is_none(&i->network.net6))
			return true;
	}

	MAP_FOREACH(&node->tasks, e) {
		const struct dp_tnet *n = task_port_net(e->value);
		if (n && !ip_addr_is_none(&n->wire.ip6))
			return true;
	}
	return node_is_underlay6(node);
}

/* Opens steer6 once a network or the tunnels have IPv6. A kernel without IPv6 gets no task there, and serves IPv4 alone. */
static int want_six(struct node *node, struct mesh_err *err)
{
	if (state_of(node)->steer6 || !has_six(node) || mtu_of_device(node) < WIRE_MTU_MIN6 ||
	    access("/proc/sys/net/ipv6", F_OK) != 0)
		return 0;
	int rc = wire_forward6(&node->wire); /* also answers of other nodes' tasks */
	rc = rc ? mesh_fail(err, rc, "sysctl net.ipv6.conf.all.forwarding") : set_six(node, err);
	return rc ? rc : steer_open(node->wire.k, node->mark, true, &state_of(node)->steer6, err);
}

static int commit(struct node *node, struct mesh_err *err)
{
	struct rules_in in = { .fast = node->fast,
		               .bans = !node->desired.whole || node->desired.bans.lists.count,
		               .mark = node->mark,
		               .vxlan = node->wire.vxlan_name,
		               .hold = node->holds ? node->wire.hold_name[0] : NULL,
		               .vxlan_port = node->config.vxlan_port,
		               .self = node->self,
		               .source = ip_addr_is_none(&node->public_addr) ? node->public_addr : node->underlay,
		               .underlay6 = node_is_underlay6(node) ? node->underlay : (struct ip_addr){ 0 },
		               .have = &node->have,
		               .busy = state_of(node)->room.busy,
		               .refused = state_of(node)->room.conntrack.tasks,
		               .flows_max = node_flows_max(node),
		               .conntrack_max = state_of(node)->conntrack_max };

	way_out_tasks(node, &in.leaving);
	gone_list(&node->gone, &in.gone);
	int opened = want_six(node, err), rc = 0; /* IPv4 works even if that fails */
	for (int six = 0; six < 1 + (state_of(node)->steer6 != NULL) && !rc; six++) {
		struct ifaces ifaces = { 0 };
		find_ifaces(node, six, &ifaces);
		in.six = six;
		in.ruled = node->ruled & (six ? FW_IPV6 : FW_IPV4);
		in.ifaces = ifaces.data;
		in.n_ifaces = ifaces.len;
		rc = steer_commit(six ? state_of(node)->steer6 : state_of(node)->steer, &in, node->vxlan_ifindex, err);
		vec_fini(&ifaces);
	}
	vec_fini(&in.gone);
	nft_tasks_fini(&in.leaving);
	return rc ? rc : opened;
}

static void poll_kernel(struct node *node)
{
	struct nft_driver *s = state_of(node);
	struct room_tables tables = { .six = s->steer6 };

	/* Before the sweep, the rules may lack tasks of an earlier run. */
	if (node->swept) {
		tables.in_force[0] = steer_in_force(s->steer);
		tables.in_force[1] = s->steer6 ? steer_in_force(s->steer6) : NULL;
	}
	loosen_filter(node);
	timeouts_raise();
	node->dirty |= room_check(&s->room, node, &tables, clock_mono_ns());
}

static bool stands(struct node *node)
{
	bool six = !state_of(node)->steer6 || steer_stands(state_of(node)->steer6);
	return steer_stands(state_of(node)->steer) && six;
}

static bool discard_unused(struct node *node)
{
	bool found = false;
	for (int six = 0; six < 2; six++) {
		found |= node_discard_table(node, six ? "ip6" : "ip", "");
		found |= node_discard_table(node, six ? "ip6" : "ip", "_fw");
	}

	if (!state_of(node)->steer6) {
		found |= node_discard_table(node, "ip6", "_lb");
		found |= node_discard_table(node, "netdev", "_lb6");
	}
	return found;
}

static const char *keep(struct node *node, bool ruleset)
{
	if (!ruleset) {
		if (state_of(node)->steer6 && marked_keep(RULES_MARK_BACK))
			log_debug("cannot set the routing rule for answers to IPv6 clients");
		return NULL;
	}

	const char *changed = discard_unused(node) ? "unused tables" : NULL;
	if (!node->nft_stands || stands(node)) /* after a failure, the next pass writes all */
		return changed;
	node->nft_stands = false;
	return "the driver's tables";
}

static int ban(struct node *node, struct mesh_err *err)
{
	int rc = steer_ban(state_of(node)->steer, &node->desired.bans, err);
	return rc || !state_of(node)->steer6 ? rc : steer_ban(state_of(node)->steer6, &node->desired.bans, err);
}

static void sweep(struct node *node)
{
	steer_sweep(state_of(node)->steer, node->vxlan_ifindex);
	if (state_of(node)->steer6)
		steer_sweep(state_of(node)->steer6, node->vxlan_ifindex);
	else
		steer_remove_six(node->wire.k, node->mark, node->vxlan_ifindex);
}

/* ---- counters ------------------------------------------------------------------------------------- */

#define ETHERNET 14 /* what netfilter does not count of a frame */

static void add_count(void *list, const char *id, const char *text, uint64_t n)
{
	struct dp_count *c = sch_list_add(list, sizeof(*c));
	*c = (struct dp_count){ xstrdup(id), xstrdup(text), n };
}

/* Packets of both protocols. */
static uint64_t counted(const struct node *node, const char *name)
{
	return steer_counter(state_of(node)->steer, name).packets +
	       (state_of(node)->steer6 ? steer_counter(state_of(node)->steer6, name).packets : 0);
}

static void stats(struct node *node, struct dp_stats *out)
{
	const char *name, *text;
	CLEAN_FREE char *fast = xasprintf(FAST_TABLE, node->mark);
	nft_found_fini(&state_of(node)->fast);
	int rc = nft_read_netdev_counters(node->nfnl, fast, &state_of(node)->fast);
	rc = rc ? rc : steer_count(state_of(node)->steer);
	if (!rc && state_of(node)->steer6)
		rc = steer_count(state_of(node)->steer6);
	if (rc)
		log_warn("cannot read the counters of our nftables tables error=%s", mesh_code_text(rc));
	for (size_t i = 0; (name = rules_fixed_counter(i, &text)); i++) {
		bool drop = starts_with(name, RULES_DROP);
		add_count(drop ? (void *)&out->drops : (void *)&out->events,
		          name + strlen(drop ? RULES_DROP : RULES_EVENT), text, counted(node, name));
	}

	struct dp_table_stats *t = LIST_ADD(&out->tables);
	*t = (struct dp_table_stats){ .name = xstrdup("conntrack"),
		                      .used = ct_count(),
		                      .max = ct_count_max(),
		                      .evicted = ct_evicted(node->nfnl) };
}

static void fills(struct node *node, struct dp_fills *out)
{
	room_fills(&state_of(node)->room, node, out);
}

/* The IPv4 and IPv6 address at which clients from outside reach the task that has ip. False: it is not here. */
static bool answers_at(const struct node *node, uint32_t vni, const struct ip_addr *ip, struct ip_addr at[2])
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_tnet *n = &t->nets.v[i];
			if (n->vni != vni || memcmp(&n->wire.ip, ip, sizeof(*ip)) != 0)
				continue;
			at[0] = answers_by(t, false, &n->wire)->ip;
			at[1] = answers_by(t, true, &n->wire)->ip6;
			return true;
		}
	}
	return false;
}

static uint64_t frames(struct nft_count c)
{
	return c.bytes + ETHERNET * c.packets;
}

/* What the tables of both protocols counted for a task; ip: its IPv4 and its IPv6 address. */
static struct nft_count both(const struct node *node, enum rules_counting what, const struct ip_addr ip[2])
{
	struct nft_count n = steer_counted(state_of(node)->steer, what, &ip[0]);
	struct nft_count six =
		state_of(node)->steer6 ? steer_counted(state_of(node)->steer6, what, &ip[1]) : (struct nft_count){ 0 };
	return (struct nft_count){ n.packets + six.packets, n.bytes + six.bytes };
}

static void add_published(const struct node *node, const struct ip_addr ip[2], struct dp_counters *out)
{
	struct nft_count in = both(node, COUNT_PUB_IN, ip), to = both(node, COUNT_PUB_OUT, ip);
	out->packets_in = in.packets;
	out->bytes_in = frames(in);
	out->packets_out = to.packets;
	out->bytes_out = frames(to);
	out->conns += both(node, COUNT_PUB_CONNS, ip).packets;
	out->resets_task += both(node, COUNT_PUB_RST_OUT, ip).packets;
	out->resets_peer += both(node, COUNT_PUB_RST_IN, ip).packets;
}

static struct nft_count on_network(const struct node *node, const struct ip_addr ip[2], bool sent)
{
	const struct nft_count *fast = map_get(&state_of(node)->fast.counters, fast_counter(ip, sent).s);
	struct nft_count n = both(node, sent ? COUNT_NET_OUT : COUNT_NET_IN, ip);
	return fast ? (struct nft_count){ n.packets + fast->packets, n.bytes + fast->bytes } : n;
}

static void network_stats(const struct node *node, const struct ip_addr ip[2], struct dp_counters *out)
{
	struct nft_count in = on_network(node, ip, false), to = on_network(node, ip, true);
	*out = (struct dp_counters){ .net_packets_in = in.packets,
		                     .net_bytes_in = frames(in),
		                     .net_packets_out = to.packets,
		                     .net_bytes_out = frames(to),
		                     .conns = both(node, COUNT_VIP_CONNS, ip).packets,
		                     .resets_task = both(node, COUNT_NET_RST_OUT, ip).packets,
		                     .resets_peer = both(node, COUNT_NET_RST_IN, ip).packets };
}

static bool backend_stats(struct node *node, uint64_t service, const struct ip_addr *ip, struct dp_counters *out)
{
	struct item like = { .kind = ITEM_SERVICE, .svc.key = service };
	const struct item *svc = plan_table_get(&node->have, &like);
	if (!svc)
		return false;

	like = (struct item){ .kind = ITEM_NETWORK, .network.vni = svc->svc.vni };
	const struct item *net = plan_table_get(&node->have, &like);
	struct ip_addr at[2] = { *ip, net ? ip_addr_in6(&net->network.net6, ip) : (struct ip_addr){ 0 } };
	struct ip_addr answers[2];
	bool ingress = net && net->network.ingress;
	if (ingress && !answers_at(node, svc->svc.vni, ip, answers))
		return false;

	network_stats(node, at, out); /* on the ingress network, that is the traffic of the proxies */
	if (ingress)
		add_published(node, answers, out);
	return true;
}

static uint64_t refused(struct node *node, uint64_t service)
{
	char name[32];
	snprintf(name, sizeof(name), RULES_REFUSED "%016llx", (unsigned long long)service);
	return counted(node, name);
}

/* ---- tasks that are gone -------------------------------------------------------------------------- */

/*
 * A new connection may have taken the ports of an ended one since the dump, and even its id. So the entry of an
 * ended connection is left for the next SYN to replace.
 */
static void forget_flow(struct node *node, struct flow_sockets *socks, const struct ct_flow *f)
{
	if (f->finished)
		return;
	int rc = f->reset ? ct_allow_reopen(node->nfnl, f) : ct_forget(node->nfnl, f);
	if (rc)
		log_debug("cannot forget a connection whose task is gone error=%s", mesh_code_text(rc));
	if (!f->reset)
		sockets_close_flow(node, socks, f);
}

static void forget(struct node *node)
{
	struct ct_flows flows = { 0 };
	struct peer_nets nets = { 0 };
	struct flow_sockets socks = { 0 };

	int rc = steer_translated(state_of(node)->steer, &flows);
	if (!rc && state_of(node)->steer6)
		rc = steer_translated(state_of(node)->steer6, &flows);
	if (rc)
		log_warn("cannot list the connections of tasks that are gone, they end by themselves error=%s",
		         mesh_code_text(rc));
	peer_nets(node, &nets);
	for (size_t i = 0; i < flows.len; i++)
		if (peer_is_nobody(node, &nets, &flows.data[i].answers))
			forget_flow(node, &socks, &flows.data[i]);
	flow_sockets_fini(&socks);
	vec_fini(&nets);
	vec_fini(&flows);
}

static bool is_answered_by(const struct dp_task *t, const struct ct_flow *f)
{
	LIST_EACH(&t->nets, const struct dp_tnet, n)
		if (!memcmp(&f->answers, &n->wire.ip, sizeof(f->answers)) ||
		    !memcmp(&f->answers, &n->wire.ip6, sizeof(f->answers)))
			return true;
	return false;
}

/* The node of a task that has called a virtual IP translates that flow. Peers that gossip have no ephemeral ports. */
static bool is_of_client(const struct node *node, const struct dp_task *t, const struct ct_flow *f)
{
	return f->translated || (f->sport >= ABI_EPHEMERAL_MIN && !peer_is_fellow_member(node, t, &f->src));
}

static bool has_session(struct node *node, const struct dp_task *t, uint32_t within_s)
{
	CLEAN_VEC struct ct_flows flows = { 0 };
	const struct timeouts udp = timeouts_get();

	int rc = ct_datagrams(node->nfnl, false, &flows);
	if (!rc && state_of(node)->steer6)
		rc = ct_datagrams(node->nfnl, true, &flows);
	if (rc)
		log_debug("cannot list the sessions of a task that stops error=%s", mesh_code_text(rc));
	VEC_EACH(&flows, const struct ct_flow, f)
		if (f->stream && is_answered_by(t, f) && timeouts_quiet_s(&udp, f) <= within_s &&
		    is_of_client(node, t, f))
			return true;
	return false;
}

/* A socket that dialled a former address keeps that as its peer. forget() sees to the task that answers it. */
static bool detour(struct node *node, const struct dp_task *, uint32_t vni, const struct sd_sock *s, bool syn)
{
	struct ct_flow f;
	int rc = ct_find(node->nfnl, &(struct ct_flow){ s->protocol, s->local, s->peer, s->port, s->peer_port }, &f);
	if (rc == -ENOENT) /* The rules will decide at its next packet. */
		return (syn || s->protocol == IPPROTO_UDP) && peer_is_former(node, vni, &s->peer);
	if (rc)
		log_debug("cannot look up a connection, so it stays open error=%s", mesh_code_text(rc));
	return rc || (f.translated && memcmp(&f.dst, &s->peer, sizeof(f.dst)) == 0);
}

static void redirect(struct node *node, const struct ip_addr *address, const struct ip_addr *from,
                     const struct ip_addr *to)
{
	struct steer *l = ip_addr_is_v4(address) ? state_of(node)->steer : state_of(node)->steer6;
	int rc = l ? steer_redirect(l, address, from, to) : 0;
	if (rc)
		log_warn("cannot send answers through an address's new node, they wait for their clients error=%s",
		         mesh_code_text(rc));
}

const struct driver driver_nft = {
	.name = "nft",
	.routes = true,
	.open = nft_drv_open,
	.close = nft_drv_close,
	.destroy = nft_drv_destroy,
	.purge = purge,
	.attach_vxlan = attach_vxlan,
	.poll = poll_kernel,
	.attach_task = attach_task,
	.set = set_item,
	.commit = commit,
	.keep = keep,
	.ban = ban,
	.sweep = sweep,
	.forget = forget,
	.has_session = has_session,
	.detour = detour,
	.redirect = redirect,
	.stats = stats,
	.fills = fills,
	.backend_stats = backend_stats,
	.refused = refused,
};
