/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The nft driver behind struct dp_driver. set and del do nothing: the pass keeps all items in d->have, and commit
 * applies them in one go.
 */
#include <dirent.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/firewall/ruleset.h"
#include "dataplane/netlink/marked.h"
#include "dataplane/netlink/netns.h"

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
static int set_mac(struct dp *d, const uint8_t mac[6])
{
	struct kern_links links = { 0 };
	int rc = kern_links(d->wire.k, &links);
	bool same = false;
	for (size_t i = 0; i < links.len && !rc; i++)
		same |= links.data[i].ifindex == d->vxlan_ifindex && memcmp(links.data[i].mac, mac, 6) == 0;
	vec_fini(&links);
	return rc || same ? rc : kern_link_mac(d->wire.k, d->vxlan_ifindex, mac);
}

/* Lets IPv6 packets through the tunnel device. Its address is the source of ICMPv6 errors to tasks, too. */
static int set_six(struct dp *d, struct mesh_err *err)
{
	struct ip_addr own = rules_node_alias(&d->self, true);
	wire_tunnel6(&d->wire, true);
	int rc = kern_addr_set_last(d->wire.k, d->vxlan_ifindex, &own);
	rc = rc ? rc : kern_loopback6_by(d->wire.k, d->vxlan_ifindex);
	rc = rc ? rc : marked_set(RULES_MARK_BACK, d->vxlan_ifindex);
	return rc ? mesh_fail(err, rc, "IPv6 address of %s (is IPv6 switched off in this kernel?)", d->wire.vxlan_name)
	          : 0;
}

/*
 * Clients' packets come in by the tunnel device, but the route to them is by another. The kernel takes the larger of the
 * device's rp_filter and that of "all", so only 2 overrules a strict one. systemd sets its own on every new device.
 */
static void loosen_filter(struct dp *d)
{
	conf("conf", d->wire.vxlan_name, "rp_filter", "2");
	/* Answers to clients of this node come in by this device, with one of our addresses as source. */
	conf("conf", d->wire.vxlan_name, "accept_local", "1");
	conf("conf", d->wire.vxlan_name, "route_localnet", "1"); /* answers to 127.0.0.1 */
}

/* The device's MAC tells other nodes at which node a client's packet came in (bpf/dial.h). */
static int attach_vxlan(struct dp *d, struct mesh_err *err)
{
	uint8_t mac[6] = { 0x02, 0x4c };
	memcpy(mac + 2, d->self.b + 12, 4);
	loosen_filter(d);
	steer_reload(d->steer);
	struct ip_addr own = rules_node_alias(&d->self, false);
	int rc = set_mac(d, mac);
	if (!rc)
		rc = kern_addr_set(d->wire.k, d->vxlan_ifindex, &own, 32);
	if (rc)
		return mesh_fail(err, rc, "address of %s", d->wire.vxlan_name);
	if (!d->steer6)
		return 0;
	steer_reload(d->steer6);
	return set_six(d, err);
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

/* Removes eBPF programs of an earlier run, or of a failed start, which would go on handling packets. */
static void no_ebpf(struct dp *d)
{
	struct statfs st;
	if (statfs(d->pin_dir, &st) == 0 && (unsigned long)st.f_type == BPF_FS_MAGIC && has_pins(d->pin_dir, true))
		ebpf_remove(d->pin_dir);
}

static int nft_drv_open(struct dp *d, struct mesh_err *err)
{
	int rc = steer_open(d->wire.k, d->name, false, &d->steer, err);
	if (!rc)
		rc = steer_probe(d->steer, d->wire.vxlan_name, &d->self, err);
	if (!rc)
		rc = attach_vxlan(d, err);
	if (rc)
		return rc;
	no_ebpf(d);
	rc = dp_firewall_unwire(d, err);
	return rc ? rc : nft_remove(d->nft, err); /* this driver masquerades in its own tables */
}

static void nft_drv_close(struct dp *d)
{
	steer_close(d->steer);
	steer_close(d->steer6);
}

static void nft_drv_destroy(struct dp *d)
{
	nft_drv_close(d);
	steer_remove(d->wire.k, d->name, d->vxlan_ifindex);
}

static int attach_uplink(struct dp *d, int ifindex, struct mesh_err *err)
{
	(void)d;
	(void)ifindex;
	(void)err;
	return 0;
}

static void detach_link(struct dp *d, int ifindex)
{
	(void)d;
	(void)ifindex;
}

/* The host answers ARP for everybody on the task's networks: all it sends is routed here. */
static int attach_task(struct dp *d, const struct dp_task *t, const struct dp_tnet *n, struct mesh_err *err)
{
	(void)d;
	(void)t;
	(void)err;
	conf("neigh", n->wire.host_name, "proxy_delay", "0");
	conf("conf", n->wire.host_name, "proxy_arp", "1");
	conf("conf", n->wire.host_name, "route_localnet", "1");
	return 0;
}

static int set_item(struct dp *d, const struct item *i, struct mesh_err *err)
{
	(void)d;
	if (i->kind == ITEM_ENDPOINT && !ip_addr_is_v4(&i->endpoint.ip))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "the nft driver knows IPv4 only");
	if (i->kind == ITEM_POLICY)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "the nft driver of this node does not hold tasks to mesh.allow.* and mesh.default");
	return 0;
}

static void del_item(struct dp *d, const struct item *i)
{
	(void)d;
	(void)i;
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

static void find_ifaces(const struct dp *d, bool six, struct ifaces *out)
{
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_tnet *net = &t->nets.v[i];
			const struct wire_iface *way = answers_by(t, six, &net->wire);
			struct rules_iface f = { .host_name = net->wire.host_name,
				                 .vni = net->vni,
				                 .ip = six ? net->wire.ip6 : net->wire.ip,
				                 .answer = six ? way->ip6 : way->ip,
				                 .confined = six ? !net->wire.out6 : !dp_leads_out(net),
				                 .netns = t->netns };
			memcpy(f.mac, net->wire.mac, 6);
			if (!ip_addr_is_none(&f.ip))
				vec_push(out, f);
		}
	}
}

static bool has_six(const struct dp *d)
{
	MAP_FOREACH(&d->have.items, e) {
		const struct item *i = e->value;
		if (i->kind == ITEM_NETWORK && !ip_addr_is_none(&i->network.net6))
			return true;
	}
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_tnet *n = dp_port_net(e->value);
		if (n && !ip_addr_is_none(&n->wire.ip6))
			return true;
	}
	return dp_is_underlay6(d);
}

/* Opens d->steer6 once a network or the tunnels have IPv6. A kernel without IPv6 gets no task there, and serves IPv4 alone. */
static int want_six(struct dp *d, struct mesh_err *err)
{
	if (d->steer6 || !has_six(d) || dp_device_mtu(d) < WIRE_MTU_MIN6 || access("/proc/sys/net/ipv6", F_OK) != 0)
		return 0;
	int rc = wire_forward6(&d->wire); /* also answers of other nodes' tasks */
	rc = rc ? mesh_fail(err, rc, "sysctl net.ipv6.conf.all.forwarding") : set_six(d, err);
	return rc ? rc : steer_open(d->wire.k, d->name, true, &d->steer6, err);
}

static int commit(struct dp *d, const struct nft_tasks *leaving, struct mesh_err *err)
{
	char hold[IFNAMSIZ];
	struct rules_in in = { .mark = d->name,
		               .vxlan = d->wire.vxlan_name,
		               .hold = dp_hold_device(d, hold),
		               .vxlan_port = d->vxlan_port,
		               .self = d->self,
		               .source = ip_addr_is_none(&d->public_addr) ? d->public_addr : d->underlay,
		               .underlay6 = dp_is_underlay6(d) ? d->underlay : (struct ip_addr){ 0 },
		               .have = &d->have,
		               .leaving = *leaving,
		               .flows_max = d->flows_max };
	gone_list(&d->task_net.gone, &in.gone);
	int opened = want_six(d, err), rc = 0; /* IPv4 works even if that fails */
	for (int six = 0; six < 1 + (d->steer6 != NULL) && !rc; six++) {
		struct ifaces ifaces = { 0 };
		find_ifaces(d, six, &ifaces);
		in.six = six;
		in.ruled = d->ruled & (six ? FW_IPV6 : FW_IPV4);
		in.ifaces = ifaces.data;
		in.n_ifaces = ifaces.len;
		rc = steer_commit(six ? d->steer6 : d->steer, &in, d->vxlan_ifindex, err);
		vec_fini(&ifaces);
	}
	vec_fini(&in.gone);
	return rc ? rc : opened;
}

static bool stands(struct dp *d)
{
	bool six = !d->steer6 || steer_stands(d->steer6);
	return steer_stands(d->steer) && six;
}

static int ban(struct dp *d, struct mesh_err *err)
{
	int rc = steer_ban(d->steer, &d->desired.bans, err);
	return rc || !d->steer6 ? rc : steer_ban(d->steer6, &d->desired.bans, err);
}

static void sweep(struct dp *d)
{
	steer_sweep(d->steer, d->vxlan_ifindex);
	if (d->steer6)
		steer_sweep(d->steer6, d->vxlan_ifindex);
	else
		steer_remove_six(d->wire.k, d->name, d->vxlan_ifindex);
}

/* ---- counters ------------------------------------------------------------------------------------ */

#define ETHERNET 14 /* what netfilter does not count of a frame */

static void add_count(void *list, const char *id, const char *text, uint64_t n)
{
	struct dp_count *c = sch_list_add(list, sizeof(*c));
	*c = (struct dp_count){ xstrdup(id), xstrdup(text), n };
}

static bool starts(const char *name, const char *prefix)
{
	return strncmp(name, prefix, strlen(prefix)) == 0;
}

static uint64_t number_at(const char *path)
{
	char text[32];
	return sysctl_get(path, text, sizeof(text)) ? 0 : strtoull(text, NULL, 10);
}

/* Packets of both protocols. */
static uint64_t counted(const struct dp *d, const char *name)
{
	return steer_counter(d->steer, name).packets + (d->steer6 ? steer_counter(d->steer6, name).packets : 0);
}

static void stats(struct dp *d, struct dp_stats *out)
{
	const char *name, *text;
	int rc = steer_count(d->steer);
	if (!rc && d->steer6)
		rc = steer_count(d->steer6);
	if (rc)
		log_warn("cannot read the counters of our nftables tables error=%s", mesh_code_text(rc));
	for (size_t i = 0; (name = rules_fixed_counter(i, &text)); i++) {
		bool drop = starts(name, RULES_DROP);
		add_count(drop ? (void *)&out->drops : (void *)&out->events,
		          name + strlen(drop ? RULES_DROP : RULES_EVENT), text, counted(d, name));
	}
	struct dp_table_stats *t = LIST_ADD(&out->tables);
	*t = (struct dp_table_stats){ .name = xstrdup("conntrack"),
		                      .used = number_at("net/netfilter/nf_conntrack_count"),
		                      .max = number_at("net/netfilter/nf_conntrack_max") };
}

/* The IPv4 and IPv6 address at which clients from outside reach the task that has ip. False: it is not here. */
static bool answers_at(const struct dp *d, uint32_t vni, const struct ip_addr *ip, struct ip_addr at[2])
{
	MAP_FOREACH(&d->tasks, e) {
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
static struct nft_count both(const struct dp *d, enum rules_counting what, const struct ip_addr ip[2])
{
	struct nft_count n = steer_counted(d->steer, what, &ip[0]);
	struct nft_count six = d->steer6 ? steer_counted(d->steer6, what, &ip[1]) : (struct nft_count){ 0 };
	return (struct nft_count){ n.packets + six.packets, n.bytes + six.bytes };
}

static void add_published(const struct dp *d, const struct ip_addr ip[2], struct dp_counters *out)
{
	struct nft_count in = both(d, COUNT_PUB_IN, ip), to = both(d, COUNT_PUB_OUT, ip);
	out->packets_in = in.packets;
	out->bytes_in = frames(in);
	out->packets_out = to.packets;
	out->bytes_out = frames(to);
	out->conns += both(d, COUNT_PUB_CONNS, ip).packets;
	out->resets_task += both(d, COUNT_PUB_RST_OUT, ip).packets;
	out->resets_peer += both(d, COUNT_PUB_RST_IN, ip).packets;
}

static void network_stats(const struct dp *d, const struct ip_addr ip[2], struct dp_counters *out)
{
	struct nft_count in = both(d, COUNT_NET_IN, ip), to = both(d, COUNT_NET_OUT, ip);
	*out = (struct dp_counters){ .net_packets_in = in.packets,
		                     .net_bytes_in = frames(in),
		                     .net_packets_out = to.packets,
		                     .net_bytes_out = frames(to),
		                     .conns = both(d, COUNT_VIP_CONNS, ip).packets,
		                     .resets_task = both(d, COUNT_NET_RST_OUT, ip).packets,
		                     .resets_peer = both(d, COUNT_NET_RST_IN, ip).packets };
}

static bool backend_stats(struct dp *d, uint64_t service, const struct ip_addr *ip, struct dp_counters *out)
{
	struct item like = { .kind = ITEM_SERVICE, .svc.key = service };
	const struct item *svc = plan_table_get(&d->have, &like);
	if (!svc)
		return false;
	like = (struct item){ .kind = ITEM_NETWORK, .network.vni = svc->svc.vni };
	const struct item *net = plan_table_get(&d->have, &like);
	struct ip_addr at[2] = { *ip, net ? ip_addr_in6(&net->network.net6, ip) : (struct ip_addr){ 0 } };
	struct ip_addr answers[2];
	bool ingress = net && net->network.ingress;
	if (ingress && !answers_at(d, svc->svc.vni, ip, answers))
		return false;
	network_stats(d, at, out); /* on the ingress network, that is the traffic of the proxies */
	if (ingress)
		add_published(d, answers, out);
	return true;
}

static uint64_t refused(struct dp *d, uint64_t service)
{
	char name[32];
	snprintf(name, sizeof(name), RULES_REFUSED "%016llx", (unsigned long long)service);
	return counted(d, name);
}

/* ---- tasks that are gone ------------------------------------------------------------------------- */

static void forget_flow(struct dp *d, struct dp_socks *socks, const struct ct_flow *f)
{
	int rc = steer_forget(d->steer, f);
	if (rc)
		log_debug("cannot forget a connection whose task is gone error=%s", mesh_code_text(rc));
	dp_close_socket(d, socks, f);
}

static void forget(struct dp *d)
{
	struct ct_flows flows = { 0 };
	struct dp_nets nets = { 0 };
	struct dp_socks socks = { 0 };
	int rc = steer_translated(d->steer, &flows);
	if (!rc && d->steer6)
		rc = steer_translated(d->steer6, &flows);
	if (rc)
		log_warn("cannot list the connections of tasks that are gone, they end by themselves error=%s",
		         mesh_code_text(rc));
	dp_nets(d, &nets);
	for (size_t i = 0; i < flows.len; i++)
		if (dp_nobody_has(d, &nets, &flows.data[i].answers))
			forget_flow(d, &socks, &flows.data[i]);
	dp_socks_fini(&socks);
	vec_fini(&nets);
	vec_fini(&flows);
}

static void redirect(struct dp *d, const struct ip_addr *address, const struct ip_addr *from, const struct ip_addr *to)
{
	struct steer *l = ip_addr_is_v4(address) ? d->steer : d->steer6;
	int rc = l ? steer_redirect(l, address, from, to) : 0;
	if (rc)
		log_warn("cannot send answers through an address's new holder, they wait for their clients error=%s",
		         mesh_code_text(rc));
}

const struct dp_driver dp_driver_nft = {
	.name = "nft",
	.routes = true,
	.open = nft_drv_open,
	.close = nft_drv_close,
	.destroy = nft_drv_destroy,
	.attach_vxlan = attach_vxlan,
	.attach_uplink = attach_uplink,
	.detach_uplink = detach_link,
	.poll = loosen_filter,
	.attach_task = attach_task,
	.detach_task = detach_link,
	.set = set_item,
	.del = del_item,
	.commit = commit,
	.stands = stands,
	.ban = ban,
	.sweep = sweep,
	.forget = forget,
	.redirect = redirect,
	.stats = stats,
	.backend_stats = backend_stats,
	.refused = refused,
};
