/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * IPv6 of tasks: their addresses and default route, which follow the networks while they run, and the proxy for
 * programs that listen on IPv4 only (docs/internals/ipv6.md).
 */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/netlink/netns.h"

#define LOOK_MIN_NS (10 * NS_PER_MS)
#define LOOK_MAX_NS (5 * NS_PER_SEC)

/* ---- addresses ----------------------------------------------------------------------------------- */

/* Published ports do without IPv6 where an interface cannot have it. Both drivers need it on the tunnel device too. */
static bool may_have_ipv6(const struct dp *d, const struct wire_iface *w)
{
	return w->mtu >= WIRE_MTU_MIN6 && dp_tunnel_mtu(d) >= WIRE_MTU_MIN6 && access("/proc/sys/net/ipv6", F_OK) == 0;
}

/* net6: none takes the addresses away. */
static void set_prefix(const struct dp *d, struct wire_iface *w, const struct ip_addr *net6, unsigned bits)
{
	static const struct ip_addr first = { { [12] = 0, 0, 0, 1 } };
	w->ip6 = ip_addr_in6(net6, &w->ip);
	w->gateway6 = ip_addr_in6(net6, &first);
	w->prefix6 = bits;
	w->routed6 = d->drv->routes && !ip_addr_is_none(net6);
	w->default6 = w->out6 = false;
}

static void of_network(const struct dp *d, struct dp_tnet *n)
{
	const struct dp_network *net = map_get(&d->desired.networks, n->network.s);
	struct ip_addr net6;
	unsigned bits = 0;
	if (!net || ip_addr_parse_net6(net->subnet6, &net6, &bits) != 0 || (n->ingress && !may_have_ipv6(d, &n->wire)))
		net6 = (struct ip_addr){ 0 };
	set_prefix(d, &n->wire, &net6, n->ingress ? IP_ADDR_NET6_BITS : bits);
	/* Answers to clients leave by it, also to what stands for ::1 (bpf/client6.h). */
	n->wire.default6 = n->ingress && !ip_addr_is_none(&net6);
}

/*
 * The way out by IPv6, for a task that has one: its first routed network, else the interface where its answers to IPv6
 * clients leave, else the first with IPv6 that leads out.
 */
static void choose_way_out6(struct dp_task *t)
{
	struct dp_tnet *out = NULL, *answers = NULL;
	bool may = false;
	for (size_t i = t->nets.n; i-- > 0;) {
		struct dp_tnet *n = &t->nets.v[i];
		may |= dp_leads_out(n);
		if (ip_addr_is_none(&n->wire.ip6))
			continue;
		if (dp_leads_out(n) && (!out || n->routed || !out->routed))
			out = n;
		else if (n->ingress)
			answers = n;
	}
	if (answers && out && out->routed) {
		/* What stands for clients on nodes differs in the prefix's last bit, and is still answered here. */
		answers->wire.prefix6 = IP_ADDR_NET6_BITS - 1;
		answers->wire.default6 = false;
	} else if (answers) {
		out = answers;
	}
	if (may && out)
		out->wire.out6 = out->wire.default6 = true;
}

/* The node's own ports are open on IPv6 if the machine has it, unless the cluster's ports are not. */
static bool publishes_ipv6(const struct dp *d)
{
	MAP_FOREACH(&d->desired.networks, e) {
		const struct dp_network *n = e->value;
		if (n->ingress && !n->subnet6)
			return false;
	}
	return dp_has_ipv6(&d->host.addrs);
}

/* Gives the interface behind the node's own ports a prefix that only this node knows, if its network has none. */
static void for_own_ports(const struct dp *d, struct dp_task *t)
{
	struct dp_tnet *n = dp_port_net(t);
	bool has_default = false;
	if (!t->publishes || !n || !ip_addr_is_none(&n->wire.ip6) || !may_have_ipv6(d, &n->wire) || !publishes_ipv6(d))
		return;
	struct ip_addr net6 = { { 0xfd, 0x6d, 0x65, 0x73 } };
	const uint32_t vni = htonl(n->vni);
	memcpy(net6.b + 4, &vni, sizeof(vni));
	for (size_t i = 0; i < t->nets.n; i++)
		has_default |= t->nets.v[i].wire.default6;
	set_prefix(d, &n->wire, &net6, IP_ADDR_NET6_BITS);
	n->wire.default6 = !has_default;
}

void dp_ipv6_resolve(const struct dp *d, struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++)
		of_network(d, &t->nets.v[i]);
	choose_way_out6(t);
	for_own_ports(d, t);
}

static bool same_ipv6(const struct wire_iface *a, const struct wire_iface *b)
{
	return memcmp(&a->ip6, &b->ip6, sizeof(a->ip6)) == 0 && a->default6 == b->default6 && a->out6 == b->out6;
}

/* A task that cannot be changed keeps its record, so that the next pass tries again. */
static int follow(struct dp *d, struct dp_task *t, struct mesh_err *err)
{
	if (!t->nets.n)
		return 0;
	CLEAN_FREE struct dp_tnet *before = xmemdup(t->nets.v, t->nets.n * sizeof(*before));
	bool same = true;
	dp_ipv6_resolve(d, t);
	for (size_t i = 0; i < t->nets.n; i++)
		same &= same_ipv6(&before[i].wire, &t->nets.v[i].wire);
	if (same)
		return 0;
	CLEAN_CLOSE int ns = netns_open(t->pid, err);
	int rc = ns < 0 ? ns : dp_wire_nets(d, ns, t, err);
	if (rc)
		memcpy(t->nets.v, before, t->nets.n * sizeof(*before));
	dp_proxy_watch(t);
	return rc;
}

int dp_ipv6_follow(struct dp *d, struct str_list *problems)
{
	int first = 0;
	MAP_FOREACH(&d->tasks, e) {
		struct mesh_err err = { 0 };
		int rc = follow(d, e->value, &err);
		if (!rc || first)
			continue;
		CLEAN_FREE char *text = xasprintf("IPv6 of task %s: %s", e->key, mesh_err_text(&err, rc));
		strs_add(problems, text);
		first = rc;
	}
	return first;
}

/* ---- programs that listen on IPv4 only ----------------------------------------------------------- */

/* The interface that IPv6 clients of published ports come in by; NULL: there is none. */
static const struct dp_tnet *client_net(const struct dp_task *t)
{
	const struct dp_tnet *n = t->publishes ? dp_port_net(t) : NULL;
	for (size_t i = 0; i < t->nets.n; i++)
		if (t->nets.v[i].ingress)
			n = &t->nets.v[i];
	return n && !ip_addr_is_none(&n->wire.ip6) ? n : NULL;
}

static void add_ports(const struct dp_service *s, struct dp_ports *out)
{
	for (size_t i = 0; s && i < s->ports.n; i++)
		vec_push(out, s->ports.v[i]);
}

/* The ports that lead to t: its own, its service's, and those of services whose split names that. */
static void find_published(const struct dp *d, const struct dp_task *t, const struct dp_tnet *n, struct dp_ports *out)
{
	char key[DESIRED_KEY_MAX];
	for (size_t i = 0; i < t->host_ports.n; i++) {
		const struct dp_host_publish *p = &t->host_ports.v[i];
		vec_push(out, ((struct dp_port){ p->protocol, p->published, p->target }));
	}
	snprintf(key, sizeof(key), "%s/%s", t->id.s, n->network.s);
	const struct dp_endpoint *e = map_get(&d->desired.endpoints, key);
	snprintf(key, sizeof(key), "t %s/%s", e ? e->service.s : "", n->network.s);
	add_ports(map_get(&d->desired.services, key + 2), out);
	const struct desired_entry *splits = desired_entry(&d->desired, key);
	for (size_t i = 0; splits && i < splits->n; i++)
		add_ports(splits->by[i], out);
}

static int set_proxy(const struct dp *d, struct dp_task *t, const struct dp_tnet *n, struct mesh_err *err)
{
	char table[32];
	struct port_proxy_task x = { d->shim, table, t->pid, n->wire.ip, n->wire.ip6 };
	struct dp_ports published = { 0 };
	struct sd_socks listening = { 0 };
	snprintf(table, sizeof(table), "%s_%.12s", d->name, t->id.s);
	for (size_t i = 0; i < t->nets.n; i++)
		if (!ip_addr_is_none(&t->nets.v[i].wire.ip6))
			vec_push(&x.all6, t->nets.v[i].wire.ip6);
	find_published(d, t, n, &published);
	int rc = sd_listening(t->sd, &listening);
	rc = rc ? rc : port_proxy_apply(&t->proxy, &x, &published, &listening, err);
	vec_fini(&x.all6);
	vec_fini(&published);
	vec_fini(&listening);
	return rc;
}

void dp_proxy_watch(struct dp_task *t)
{
	t->proxy.known = false;
	t->proxy_since = clock_mono_ns();
	t->proxy_at = client_net(t) ? t->proxy_since : 0;
}

/* The interval is an eighth of the time since the watch began, so programs that start fast are seen soon. */
void dp_proxy_check(struct dp *d, struct dp_task *t, int64_t now)
{
	const struct dp_tnet *n = d->shim ? client_net(t) : NULL;
	int64_t wait = LOOK_MIN_NS + (now - t->proxy_since) / 8;
	struct mesh_err err = { 0 };
	int rc = n ? set_proxy(d, t, n, &err) : 0;
	if (rc && rc != t->proxy_code)
		log_warn("IPv6 clients do not reach a program that listens on IPv4 only task=%s reason=\"%s\"", t->id.s,
		         mesh_err_text(&err, rc));
	t->proxy_code = rc;
	t->proxy_at = n ? now + (wait < LOOK_MAX_NS ? wait : LOOK_MAX_NS) : 0;
}
