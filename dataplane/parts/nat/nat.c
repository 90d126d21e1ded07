/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/nat/nat.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/epoll.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/net/underlay.h"
#include "dataplane/netlink/nat_link.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/read.h"
#include "dataplane/parts/nat/filter.h"
#include "dataplane/parts/nat/port.h"

/* Outer packets have 1460 bytes, which DS-Lite and GCE take. Encrypted networks keep the 1280 that IPv6 needs. */
#define MTU 1410
#define PORT_OFFSET 3 /* 4792, between WireGuard's ports; some network cards take 4791 for RoCE */
#define CHECK_NS (1 * NS_PER_SEC)
#define REPAIR_NS (10 * NS_PER_SEC) /* routes and rules are set again, whether somebody removed them or not */
#define SAVED_MAX (1 << 20)

struct nat {
	const struct wire *wire;
	char *file, *table;
	uint16_t vxlan_port;
	int epfd, fd;
	struct nat_link *link;
	struct nfnl *nfnl;
	struct compiler compiler;

	bool active, looked; /* looked: for what an earlier daemon left */
	uint32_t source;
	struct paths paths;
	int ifindex;
	struct VEC(struct nat_route) routes; /* in the kernel, sorted by node */
	struct map elements;                 /* of the filter; empty: it has to be loaded */
	int64_t hello_at, check_at, repair_at;
	char problem[200];
};

struct nat *nat_new(const struct nat_config *c)
{
	struct nat *n = XNEW(struct nat);
	struct mesh_rng rng;
	mesh_rng_seed_random(&rng);
	*n = (struct nat){ .wire = c->wire,
		           .file = xasprintf("%s/nat.paths", c->run_dir),
		           .table = xasprintf("%s_nat", c->wire->mark),
		           .vxlan_port = c->vxlan_port,
		           .epfd = c->epfd,
		           .fd = -1,
		           .paths = { .port = (uint16_t)(c->vxlan_port + PORT_OFFSET), .epoch = mesh_rng_next(&rng) } };
	return n;
}

static void forget(struct nat *n)
{
	if (n->fd >= 0)
		close(n->fd);
	n->fd = -1;
	nat_link_close(TAKE(n->link));
	nfnl_close(TAKE(n->nfnl));
	paths_fini(&n->paths);
	vec_fini(&n->routes);
	map_fini(&n->elements);
	n->active = false;
	n->ifindex = 0;
	n->problem[0] = '\0';
}

void nat_close(struct nat *n)
{
	if (!n)
		return;
	forget(n);
	compiler_fini(&n->compiler);
	free(n->file);
	free(n->table);
	free(n);
}

static bool is_hidden(const struct nat *n)
{
	struct ip_addr self = nat_addr(n->paths.self);
	return underlay_is_behind_nat(&self);
}

static int open_netlink(struct nat *n, struct mesh_err *err)
{
	int rc = n->link ? 0 : nat_link_open(&n->link);
	if (rc)
		return mesh_fail(err, rc, "netlink socket for routes");
	return n->nfnl ? 0 : nfnl_open(&n->nfnl, err);
}

void nat_remove(struct nat *n)
{
	struct mesh_err err = { 0 };
	struct kern_link device;
	struct buf text = { 0 };
	bool there = kern_link_get(n->wire->k, n->wire->nat_name, &device) == 0;
	int rc = there ? kern_links_del(n->wire->k, &device.ifindex, 1) : 0;
	filter_remove_text(n->table, &text);
	if (!rc && (there || n->active) && !(rc = open_netlink(n, &err))) {
		nat_link_no_rules(n->link);
		rc = compile_run(&n->compiler, n->nfnl, buf_str(&text), &err);
	}
	if (rc)
		log_warn("cannot remove the paths to nodes behind NAT error=\"%s\"", mesh_err_text(&err, rc));
	buf_fini(&text);
	(void)unlink(n->file); /* may not be there */
	forget(n);
}

/* ---- the device ---------------------------------------------------------------------------------- */

static void configure(const struct nat *n, const char *family, const char *key, const char *value)
{
	char path[128];
	snprintf(path, sizeof(path), "net/%s/conf/%s/%s", family, n->wire->nat_name, key);
	int rc = sysctl_set(path, value);
	if (rc)
		log_debug("sysctl path=%s value=%s error=%s", path, value, mesh_code_text(rc));
}

/* A node behind NAT leaves the outer source to the kernel, so that it follows the machine to another network. */
static int add_device(struct nat *n, const char *note, struct kern_link *out)
{
	struct nat_device d = { .name = n->wire->nat_name,
		                .vni = NAT_VNI,
		                .port = n->paths.port,
		                .source = is_hidden(n) ? (struct ip_addr){ 0 } : nat_addr(n->source) };
	nat_mac(n->paths.self, d.mac);
	nat_link_no_rules(n->link);
	int rc = nat_link_add(n->link, &d);
	rc = rc ? rc : kern_link_get(n->wire->k, d.name, out);
	if (rc)
		return rc;
	configure(n, "ipv6", "disable_ipv6", "1");
	configure(n, "ipv4", "send_redirects", "0");
	configure(n, "ipv4", "accept_redirects", "0");
	return kern_note_set(n->wire->k, out->ifindex, note);
}

/* The device's note tells for which addresses it was made. */
static int find_device(struct nat *n, struct kern_link *out)
{
	char want[KERN_NOTE_MAX], note[KERN_NOTE_MAX];
	struct kern *k = n->wire->k;
	snprintf(want, sizeof(want), "%08x %08x %u", n->paths.self, n->source, n->paths.port);
	int rc = kern_link_get(k, n->wire->nat_name, out);
	if (rc)
		return rc == -ENODEV ? add_device(n, want, out) : rc;
	if (!streq(out->kind, "vxlan"))
		return -EEXIST;
	rc = kern_note_get(k, out->ifindex, note);
	if (rc || streq(note, want))
		return rc;
	rc = kern_links_del(k, &out->ifindex, 1);
	return rc ? rc : add_device(n, want, out);
}

static int keep_device(struct nat *n, struct mesh_err *err)
{
	struct ip_addr self = nat_addr(n->paths.self);
	struct kern_link device = { 0 };
	int rc = find_device(n, &device);
	if (!rc && device.ifindex == n->ifindex && device.up)
		return 0;
	if (!rc)
		rc = nat_link_inherit_dscp(n->link, device.ifindex);
	if (!rc && is_hidden(n))
		rc = kern_addr_set(n->wire->k, device.ifindex, &self, 32);
	rc = rc ? rc : kern_link_up(n->wire->k, device.ifindex, MTU);
	if (rc)
		return mesh_fail(err, rc, "device %s at UDP port %u", n->wire->nat_name, n->paths.port);
	n->ifindex = device.ifindex;
	n->repair_at = 0;
	return 0;
}

static int open_port(struct nat *n, struct mesh_err *err)
{
	int fd = nat_port_open(is_hidden(n) ? 0 : n->source, n->paths.port);
	struct epoll_event ev = { .events = EPOLLIN, .data.fd = fd };
	if (fd < 0)
		return mesh_fail(err, fd, "raw socket for UDP port %u", n->paths.port);
	n->fd = fd;
	return epoll_ctl(n->epfd, EPOLL_CTL_ADD, fd, &ev) ? mesh_fail(err, -errno, "event loop") : 0;
}

/* ---- the filter ---------------------------------------------------------------------------------- */

static void put_table(const struct nat *n, struct buf *out)
{
	const struct filter f = { .table = n->table,
		                  .device = n->wire->nat_name,
		                  .mark = n->wire->mark,
		                  .port = n->paths.port,
		                  .vxlan_port = n->vxlan_port,
		                  .node_port = DP_NODE_PORT,
		                  .self = n->paths.self,
		                  .source = n->source };
	filter_table_text(&f, out);
}

static int apply_filter(struct nat *n, struct mesh_err *err)
{
	struct map want = { 0 };
	struct buf text = { 0 };
	filter_elements(&n->paths, &want);
	if (!n->elements.count)
		put_table(n, &text);
	filter_change_text(n->table, &n->elements, &want, &text);
	int rc = text.len ? compile_run(&n->compiler, n->nfnl, buf_str(&text), err) : 0;
	map_fini(&n->elements);
	if (rc)
		map_fini(&want);
	n->elements = want;
	buf_fini(&text);
	return rc;
}

bool nat_stands(struct nat *n, struct nfnl *l)
{
	CLEAN_BUF struct buf text = { 0 };
	if (!n->active)
		return !n->looked || !nft_discard(l, "ip", n->table);
	put_table(n, &text);
	filter_change_text(n->table, &(struct map){ 0 }, &n->elements, &text);
	if (!n->elements.count || nft_text_stands(l, buf_str(&text)))
		return true;
	map_fini(&n->elements);
	n->check_at = clock_mono_ns();
	return false;
}

/* ---- routes -------------------------------------------------------------------------------------- */

static int by_node(const void *a, const void *b)
{
	uint32_t x = ((const struct nat_route *)a)->node, y = ((const struct nat_route *)b)->node;
	return (x > y) - (x < y);
}

static const struct nat_route *route_in_kernel(const struct nat *n, uint32_t node)
{
	const struct nat_route like = { .node = node };
	return n->routes.len ? bsearch(&like, n->routes.data, n->routes.len, sizeof(like), by_node) : NULL;
}

static void sort_routes(struct nat *n)
{
	if (n->routes.len)
		qsort(n->routes.data, n->routes.len, sizeof(*n->routes.data), by_node);
}

static void load_routes(struct nat *n)
{
	struct buf b = { 0 };
	struct nat_route route;
	if (fs_read(n->file, SAVED_MAX, &b, NULL) == 0 && b.len)
		for (struct rd r = rd_of(b.data, b.len); nat_route_decode(&r, &route);)
			vec_push(&n->routes, route);
	sort_routes(n);
	buf_fini(&b);
}

static void note_routes(struct nat *n)
{
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	n->routes.len = 0;
	MAP_FOREACH(&n->paths.peers, e) {
		const struct nat_peer *peer = e->value;
		vec_push(&n->routes, peer->route);
		nat_route_encode(&peer->route, &b);
	}
	sort_routes(n);
	if (fs_write(n->file, buf_str(&b), b.len, 0600, FS_CACHED, &err))
		log_warn("cannot save the paths to other nodes, a restart finds them anew error=\"%s\"", err.msg);
	buf_fini(&b);
}

/* A neighbour entry names the next node, and that node's MAC address has an outer address and port. */
static int set_path(struct nat *n, uint32_t node, struct nat_path path)
{
	struct ip_addr ip = nat_addr(node), outer = nat_addr(path.addr);
	uint8_t own[6], next[6];
	nat_mac(node, own);
	nat_mac(path.port ? node : path.addr, next);
	int rc = path.port ? nat_link_place(n->link, n->ifindex, own, &outer, path.port) : 0;
	rc = rc ? rc : nat_link_neighbour(n->link, n->ifindex, &ip, path.addr ? next : NULL);
	return rc || path.port ? rc : nat_link_place(n->link, n->ifindex, own, NULL, 0);
}

static int set_node(struct nat *n, uint32_t node, const struct nat_path *path)
{
	struct ip_addr ip = nat_addr(node), source = nat_addr(n->source);
	int rc = set_path(n, node, path ? *path : (struct nat_path){ 0 });
	return rc ? rc : nat_link_route(n->link, n->ifindex, &ip, 32, path ? &source : NULL);
}

/*
 * The table has all nodes, for relaying. Packets from or to a name use it. A node behind NAT also needs it for sockets
 * that leave their source to the route.
 */
static int set_rules(struct nat *n)
{
	const struct ip_addr names = nat_addr(UNDERLAY_NAT_RANGE), source = nat_addr(n->source);
	const uint16_t port = n->vxlan_port;
	const struct nat_rule rules[] = {
		{ names, .from_prefix = UNDERLAY_NAT_PREFIX },
		{ names, .to_prefix = UNDERLAY_NAT_PREFIX },
		{ .protocol = IPPROTO_UDP, .first_port = port, .last_port = (uint16_t)(port + 1) },
		{ .protocol = IPPROTO_UDP, .first_port = (uint16_t)(port + 4), .last_port = (uint16_t)(port + 4) },
		{ .protocol = IPPROTO_TCP, .first_port = DP_NODE_PORT, .last_port = DP_NODE_PORT },
	};
	int rc = nat_link_route(n->link, n->ifindex, &names, UNDERLAY_NAT_PREFIX, &source);
	for (size_t i = 0; i < ARRAY_SIZE(rules) && !rc; i++)
		rc = rules[i].protocol && !is_hidden(n) ? 0 : nat_link_rule(n->link, &rules[i]);
	return rc;
}

static void log_path(const struct nat_route *r)
{
	char node[IP_ADDR_TEXT_MAX], to[IP_ADDR_TEXT_MAX];
	struct ip_addr a = nat_addr(r->node), b = nat_addr(r->path.addr);
	if (r->path.port)
		log_info("a node is reached directly node=%s at=%s:%u", ip_addr_format(&a, node),
		         ip_addr_format(&b, to), r->path.port);
	else
		log_info("a node is reached through another node=%s relay=%s", ip_addr_format(&a, node),
		         ip_addr_format(&b, to));
}

static int apply_routes(struct nat *n, bool all, struct mesh_err *err)
{
	int rc = all ? set_rules(n) : 0;
	MAP_FOREACH(&n->paths.peers, e) {
		const struct nat_route *r = &((const struct nat_peer *)e->value)->route;
		const struct nat_route *was = route_in_kernel(n, r->node);
		bool same = was && nat_path_equal(was->path, r->path);
		if (!rc && (all || !same))
			rc = set_node(n, r->node, &r->path);
		if (!rc && was && !same && r->path.addr)
			log_path(r);
	}
	for (size_t i = 0; i < n->routes.len && !rc; i++)
		if (!paths_peer(&n->paths, n->routes.data[i].node))
			rc = set_node(n, n->routes.data[i].node, NULL);
	return rc ? mesh_fail(err, rc, "routes through %s", n->wire->nat_name) : 0;
}

/* ---- steps --------------------------------------------------------------------------------------- */

/* The address towards a node that is reached directly, where others behind the same router may find this one. */
static uint32_t find_inside(const struct nat *n)
{
	MAP_FOREACH(&n->paths.peers, e) {
		const struct nat_peer *peer = e->value;
		if (peer->route.path.addr == peer->route.node)
			return nat_port_source(peer->route.path);
	}
	return 0;
}

/* The filter comes before the device, which would take packets from anybody. */
static int apply(struct nat *n, int64_t now, struct mesh_err *err)
{
	bool check = now >= n->check_at;
	int rc = open_netlink(n, err);
	if (!rc && check) {
		n->check_at = now + CHECK_NS;
		n->paths.inside = is_hidden(n) ? find_inside(n) : 0;
	}
	if (!rc && (n->paths.changed || !n->elements.count))
		rc = apply_filter(n, err);
	if (!rc && check)
		rc = keep_device(n, err);
	if (!rc && n->fd < 0)
		rc = open_port(n, err);
	bool all = now >= n->repair_at;
	if (!rc && (all || n->paths.changed))
		rc = apply_routes(n, all, err);
	if (rc)
		return rc;
	if (all)
		n->repair_at = now + REPAIR_NS;
	if (n->paths.changed)
		note_routes(n);
	n->paths.changed = false;
	return 0;
}

bool nat_step(struct nat *n, int64_t now)
{
	struct mesh_err err = { 0 };
	char problem[sizeof(n->problem)] = "";
	if (!n->active)
		return false;
	if (n->fd >= 0)
		nat_port_read(n->fd, &n->paths, now);
	n->hello_at = paths_step(&n->paths, now);
	if (n->problem[0] && now < n->check_at) {
		n->paths.outbox.len = 0;
		return false;
	}
	int rc = apply(n, now, &err);
	for (size_t i = 0; i < n->paths.outbox.len && !rc; i++)
		nat_port_send(n->fd, n->paths.port, &n->paths.outbox.data[i]);
	n->paths.outbox.len = 0;
	if (rc) {
		snprintf(problem, sizeof(problem), "paths through NAT: %.170s", mesh_err_text(&err, rc));
		n->check_at = now + CHECK_NS;
	}
	bool news = !streq(problem, n->problem);
	memcpy(n->problem, problem, sizeof(problem));
	return news;
}

int nat_own_name(struct nat *n, const char *data_path_addr, struct mesh_err *err)
{
	struct ip_addr self;
	struct nft_found found = { 0 };
	if (!data_path_addr || ip_addr_parse(data_path_addr, &self, NULL) || !underlay_is_behind_nat(&self))
		return 0;
	n->paths.self = n->source = nat_number(&self);
	int rc = open_netlink(n, err);
	/* An earlier daemon's filter stays until the nodes are known. */
	if (!rc && (nft_read_rules(n->nfnl, false, n->table, &found) || !map_has(&found.rules, "input")))
		rc = apply_filter(n, err);
	nft_found_fini(&found);
	return rc ? rc : keep_device(n, err);
}

static bool addr_of(const struct dp_node *node, struct ip_addr *out)
{
	return ip_addr_parse(node->addr, out, NULL) == 0 && ip_addr_is_v4(out);
}

static bool is_needed(const struct desired *s, const struct ip_addr *self)
{
	struct ip_addr ip;
	MAP_FOREACH(&s->nodes, e)
		if (addr_of(e->value, &ip) && underlay_is_behind_nat(&ip))
			return !underlay_is_name(self);
	return underlay_is_behind_nat(self);
}

void nat_nodes(struct nat *n, const struct desired *s, const struct ip_addr *self, const struct ip_addr *source)
{
	struct ip_addr ip;
	bool first = !n->looked;
	if (!s->whole)
		return;
	n->looked = true;
	if (!is_needed(s, self)) {
		if (n->active || first)
			nat_remove(n);
		return;
	}
	if (!n->active) {
		load_routes(n);
		n->check_at = n->repair_at = 0;
	}
	n->active = true;
	n->paths.self = nat_number(self);
	n->source = nat_number(source);
	MAP_FOREACH(&s->nodes, e) {
		const struct dp_node *node = e->value;
		if (addr_of(node, &ip))
			paths_want(&n->paths, nat_number(&ip), node->secret.n == HELLO_SECRET ? node->secret.p : NULL,
			           route_in_kernel(n, nat_number(&ip)));
	}
	paths_sweep(&n->paths);
	(void)nat_step(n, clock_mono_ns()); /* the caller reads nat_problem() */
}

int64_t nat_at(const struct nat *n)
{
	return !n->active ? 0 : n->hello_at < n->check_at ? n->hello_at : n->check_at;
}

bool nat_has_fd(const struct nat *n, int fd)
{
	return fd == n->fd;
}

const char *nat_problem(const struct nat *n)
{
	return n->problem;
}

bool nat_lacks_path(const struct nat *n, const struct ip_addr *addr)
{
	const struct nat_peer *peer = n->active && ip_addr_is_v4(addr) ? paths_peer(&n->paths, nat_number(addr)) : NULL;
	return peer && paths_greets(&n->paths, peer) && !paths_answers(peer);
}

static node_id id_at(const struct desired *s, uint32_t addr)
{
	struct ip_addr ip;
	MAP_FOREACH(&s->nodes, e)
		if (addr_of(e->value, &ip) && nat_number(&ip) == addr)
			return ((const struct dp_node *)e->value)->id;
	return (node_id){ 0 };
}

void nat_describe(const struct nat *n, const struct desired *s, struct dp_paths *out)
{
	struct ip_addr ip;
	out->len = 0;
	if (!n->active || !is_hidden(n))
		return;
	MAP_FOREACH(&s->nodes, e) {
		const struct dp_node *node = e->value;
		const struct nat_peer *peer = addr_of(node, &ip) ? paths_peer(&n->paths, nat_number(&ip)) : NULL;
		if (!peer)
			continue;
		struct nat_path by = paths_answers(peer) ? peer->route.path : (struct nat_path){ 0 };
		struct dp_path path = { .node = node->id, .port = by.port };
		if (by.port)
			path.addr = nat_addr(by.addr);
		else if (by.addr)
			path.relay = id_at(s, by.addr);
		vec_push(out, path);
	}
}
