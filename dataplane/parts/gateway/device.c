/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/gateway/device.h"

#include <errno.h>
#include <stdio.h>

#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/peer_routes.h"
#include "dataplane/nftables/compile.h"

#define INGRESS_DEVICE "eth0" /* the only interface that is no peer's */

struct rules_addresses VEC(struct rules_address);

void device_init(struct device *d, const struct node *node)
{
	*d = (struct device){ 0 };
	snprintf(d->name, sizeof(d->name), "%svpn", node->mark);
}

void device_close(struct device *d)
{
	wg_control_close(&d->control);
	map_fini(&d->given);
	d->is_open = false;
}

void device_stop(struct device *d, const struct node *node)
{
	if (!d->control.process)
		d->control.process = wg_process_new(node, d->name, 0);
	wg_control_stop(&d->control);
	device_close(d);
}

bool device_needs_repair(const struct device *d)
{
	int64_t due = wg_control_due(&d->control);
	return (due && due <= clock_mono_ns()) || (d->control.process && wg_process_has_ended(d->control.process));
}

/* ---- the device ----------------------------------------------------------------------------------- */

static bool has_ipv6(void)
{
	return access("/proc/sys/net/ipv6", F_OK) == 0;
}

static int set_key(struct device *d, const struct dp_gateway *g, const struct bytes *private_key, struct mesh_err *err)
{
	struct wg_device now = { 0 };
	int rc = wg_control_read(&d->control, &now);

	vec_fini(&now.peers);
	if (!rc && bytes_equal(&g->public_key, &(struct bytes){ now.key, WG_KEY }))
		return 0;
	if (private_key->n != WG_KEY)
		return mesh_fail(err, -EAGAIN, "it waits for the leader to send its key");
	rc = wg_control_set_key(&d->control, private_key->p);
	return rc ? mesh_fail(err, rc, "the key of %s", d->name) : 0;
}

/* A process that is started anew has no peers. */
static void repair(struct device *d)
{
	const struct wg_process *p = d->control.process;
	pid_t before = p ? p->pid : 0;

	wg_control_repair(&d->control, &(struct wg_peers){ 0 });
	if (p && p->pid != before)
		map_fini(&d->given);
}

static int open_with(struct device *d, const struct node *node, struct kern *k, const struct dp_gateway *g,
                     const struct bytes *private_key, struct mesh_err *err)
{
	struct ip_addr resolver;
	int rc = d->is_open ? 0 : wg_control_open(&d->control, node, k, d->name, (uint16_t)g->port, NULL, err);
	if (rc) {
		device_close(d);
		return rc;
	}

	d->is_open = true;
	repair(d);
	rc = set_key(d, g, private_key, err);
	if (rc)
		return rc;

	repair(d); /* wireguard-go is restarted for another key. */
	rc = ip_addr_parse(PEER_RESOLVER, &resolver, NULL);
	if (!rc)
		rc = kern_addr_set(k, d->control.ifindex, &resolver, 32);
	if (!rc)
		rc = wg_control_up(&d->control, k);
	return rc ? mesh_fail(err, rc, "starting the WireGuard device %s", d->name) : 0;
}

int device_open(struct device *d, const struct node *node, const struct dp_gateway *g, const struct bytes *private_key,
                struct mesh_err *err)
{
	struct kern *k;
	if (d->is_open && d->control.port != g->port)
		device_close(d);

	int rc = kern_open(&k, err);
	if (rc)
		return rc;
	rc = open_with(d, node, k, g, private_key, err);
	kern_close(k);
	return rc;
}

/* ---- rules and routes ----------------------------------------------------------------------------- */

static bool has_ipv6_on(const struct dp_peer *p, const struct dp_tnet *n)
{
	LIST_EACH(&p->grants, const struct dp_grant, g)
		if (ID_EQ(g->network, n->network))
			return g->ipv6 && !ip_addr_is_none(&n->wire.ip6);
	return false;
}

static void add_addresses(const struct device_peer *p, struct rules_addresses *out)
{
	int64_t left_ms = (p->peer->expires_at - clock_wall_ns()) / NS_PER_MS;
	struct rules_address a = { .server = p->peer->server,
		                   .has_hosts = p->peer->hosts.n > 0,
		                   .dns_udp_port = p->task->dns_udp_port,
		                   .dns_tcp_port = p->task->dns_tcp_port };

	if (p->peer->expires_at)
		a.left_ms = left_ms > 0 ? left_ms : 1;
	LIST_EACH(&p->task->nets, const struct dp_tnet, n) {
		a.device = n->wire.name;
		a.addr = n->wire.ip;
		a.gateway = n->wire.gateway;
		a.prefix = n->wire.prefix;
		a.names_only = n->wire.ipv6_only;
		vec_push(out, a);
		if (!has_ipv6_on(p->peer, n))
			continue;

		a.addr = n->wire.ip6;
		a.gateway = n->wire.gateway6;
		a.prefix = n->wire.prefix6;
		a.names_only = false;
		vec_push(out, a);
	}

	a.device = NULL;
	a.names_only = true;
	LIST_EACH(&p->peer->resolvers, const struct str_pair, r)
		if (r->key && r->value && !ip_addr_parse(r->key, &a.addr, NULL) &&
		    !ip_addr_parse(r->value, &a.gateway, NULL))
			vec_push(out, a);
}

static int set_rules(const struct device *d, const struct node *node, const struct rules_addresses *all,
                     struct mesh_err *err)
{
	const struct rules_in in = { node->mark, d->name, INGRESS_DEVICE, PEER_RESOLVER, all->data, all->len };
	CLEAN_BUF struct buf text = { 0 };

	rules_write(&in, false, &text);
	if (has_ipv6())
		rules_write(&in, true, &text);
	int rc = compile_here(buf_str(&text), err);
	return rc ? mesh_wrap(err, rc, "its rules of nftables") : 0;
}

/* The rules check the sources. After a failover, connections go on of which conntrack has not seen the start. */
static int set_forwarding(void)
{
	int rc = sysctl_set("net/ipv4/conf/all/rp_filter", "0");
	if (!rc)
		rc = sysctl_set("net/netfilter/nf_conntrack_tcp_be_liberal", "1");
	if (!rc)
		rc = sysctl_set("net/ipv4/ip_forward", "1");
	if (!rc && has_ipv6())
		rc = sysctl_set("net/ipv6/conf/all/forwarding", "1");
	return rc;
}

static int set_routes(const struct device *d, const struct rules_addresses *all, struct mesh_err *err)
{
	struct VEC(struct peer_route) routes = { 0 };

	VEC_EACH(all, const struct rules_address, a)
		vec_push(&routes, ((struct peer_route){ a->addr, a->gateway, a->prefix, a->device }));
	int rc = set_forwarding();
	if (!rc)
		rc = peer_routes_set(routes.data, routes.len, d->control.ifindex);
	vec_fini(&routes);
	return rc ? mesh_fail(err, rc, "its routes") : 0;
}

/* ---- peers ---------------------------------------------------------------------------------------- */

const struct wg_peer *device_find(const struct wg_device *now, const struct bytes *key)
{
	VEC_EACH(&now->peers, const struct wg_peer, p)
		if (key->n == WG_KEY && memcmp(p->key, key->p, WG_KEY) == 0)
			return p;
	return NULL;
}

/* Leaves p without an endpoint if the text is none. */
static void parse_endpoint(const char *text, struct wg_peer *p)
{
	const char *blank = text ? strchr(text, ' ') : NULL;
	CLEAN_FREE char *addr = blank ? xstrndup(text, (size_t)(blank - text)) : NULL;

	if (addr && !ip_addr_parse(addr, &p->addr, NULL))
		p->port = (uint16_t)strtoul(blank + 1, NULL, 10);
}

/* A client that has a session with another gateway would go on using it, for up to three minutes if it is idle. */
static int set_peer(struct device *d, const struct device_peer *p, const struct wg_device *now)
{
	CLEAN_VEC struct rules_addresses addresses = { 0 };
	CLEAN_VEC struct ip_addrs allowed = { 0 };
	struct wg_peer wanted = { .allowed = &allowed };
	bool is_new = !device_find(now, &p->peer->public_key);

	add_addresses(p, &addresses);
	VEC_EACH(&addresses, const struct rules_address, a)
		vec_push(&allowed, a->addr);
	void *hash = (void *)(uintptr_t)(hash64(allowed.data, allowed.len * sizeof(*allowed.data)) | 1);
	if (!is_new && map_get(&d->given, p->peer->id.s) == hash)
		return 0;

	memcpy(wanted.key, p->peer->public_key.p, WG_KEY);
	if (is_new)
		parse_endpoint(p->peer->endpoint, &wanted);
	int rc = wg_control_set_peer(&d->control, &wanted);
	if (!rc && wanted.port)
		rc = wg_control_call_peer(&d->control, &wanted);
	if (!rc)
		map_put(&d->given, p->peer->id.s, hash);
	return rc;
}

static bool has_key(const struct device_peers *peers, const uint8_t key[WG_KEY])
{
	VEC_EACH(peers, const struct device_peer, p)
		if (memcmp(p->peer->public_key.p, key, WG_KEY) == 0)
			return true;
	return false;
}

static int remove_others(struct device *d, const struct node *node, const struct device_peers *peers,
                         const struct wg_device *now)
{
	int rc = 0;

	MAP_FOREACH(&d->given, e)
		if (!map_has(&node->tasks, e->key))
			map_del(&d->given, e->key);
	for (size_t i = 0; i < now->peers.len && !rc; i++)
		if (!has_key(peers, now->peers.data[i].key))
			rc = wg_control_del_peer(&d->control, &now->peers.data[i]);
	return rc;
}

/* A removed peer's address may go to another, so WireGuard has to follow before the rules open that address again. */
static int set_peers(struct device *d, const struct node *node, const struct device_peers *peers, struct mesh_err *err)
{
	struct wg_device now = { 0 };
	int rc = wg_control_read(&d->control, &now);

	if (!rc)
		rc = remove_others(d, node, peers, &now);
	for (size_t i = 0; i < peers->len && !rc; i++)
		rc = set_peer(d, &peers->data[i], &now);
	vec_fini(&now.peers);
	return rc ? mesh_fail(err, rc, "the peers of %s", d->name) : 0;
}

int device_admit(struct device *d, const struct node *node, const struct device_peers *peers, struct mesh_err *err)
{
	CLEAN_VEC struct rules_addresses all = { 0 };

	VEC_EACH(peers, const struct device_peer, p)
		add_addresses(p, &all);
	int rc = set_peers(d, node, peers, err);
	if (!rc)
		rc = set_rules(d, node, &all, err);
	return rc ? rc : set_routes(d, &all, err);
}
