/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/proxied/part.h"

#include <errno.h>
#include <stdio.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "dataplane/netlink/netns.h"

#define FILE_MAX (16u << 20)
#define LOOPBACK_IFINDEX 1

struct proxied_part {
	struct node *node;
	char *path;     /* has a line "VIP PROXY PORT..." for each entry */
	pid_t pid;      /* of the proxy whose namespace is ready; 0: none is */
	uint64_t given; /* hash of the addresses that it has */
};

/* ---- the entries ---------------------------------------------------------------------------------- */

static void put(struct node *node, const struct dp_proxied *p)
{
	char vip[IP_ADDR_TEXT_MAX];
	free(map_put(&node->proxied, ip_addr_format(&p->vip, vip), xmemdup(p, sizeof(*p))));
}

static char *text_of(const struct node *node)
{
	CLEAN_STRS struct str_list lines = { 0 };
	struct buf text = { 0 };
	char proxy[IP_ADDR_TEXT_MAX];
	MAP_FOREACH(&node->proxied, e) {
		const struct dp_proxied *p = e->value;
		buf_printf(&text, "%s %s", e->key, ip_addr_format(&p->proxy, proxy));
		for (size_t i = 0; i < DP_PROXIED_PORTS && p->ports[i]; i++)
			buf_printf(&text, " %u", p->ports[i]);
		strs_add(&lines, buf_str(&text));
		buf_clear(&text);
	}
	strs_sort(&lines);
	strs_put(&text, &lines, "\n");
	return buf_take_str(&text);
}

static void read_line(struct node *node, char *line)
{
	struct dp_proxied p = { 0 };
	const char *vip = strsep(&line, " "), *proxy = strsep(&line, " ");
	if (!proxy || ip_addr_parse(vip, &p.vip, NULL) || ip_addr_parse(proxy, &p.proxy, NULL))
		return;
	for (size_t i = 0; line && i < DP_PROXIED_PORTS; i++)
		p.ports[i] = (uint16_t)strtoul(strsep(&line, " "), NULL, 10);
	put(node, &p);
}

/* NULL: this node is not on its network. */
static const struct dp_network *network_of(const struct node *node, const char *vip)
{
	char key[DESIRED_KEY_MAX];
	snprintf(key, sizeof(key), "v %s", vip);
	const struct desired_entry *entry = desired_entry(&node->desired, key);
	const struct dp_service *s = entry ? entry->by[0] : NULL;
	return s ? map_get(&node->desired.networks, s->network.s) : NULL;
}

void proxied_set(struct proxied_part *self, const struct dp_proxied_list *wanted)
{
	struct node *node = self->node;
	struct mesh_err err = { 0 };
	CLEAN_FREE char *before = text_of(node);
	MAP_FOREACH(&node->proxied, e) {
		struct dp_proxied *p = e->value;
		if (network_of(node, e->key))
			memset(p->ports, 0, sizeof(p->ports));
		else
			free(map_del(&node->proxied, e->key));
	}
	VEC_EACH(wanted, const struct dp_proxied, p)
		put(node, p);

	CLEAN_FREE char *now = text_of(node);
	if (streq(before, now))
		return;
	node->desired.all_dirty = node->dirty = true;
	if (fs_write(self->path, now, strlen(now), 0600, FS_CACHED, &err))
		log_warn("a restart may cut the connections to this node's proxy reason=\"%s\"", err.msg);
}

/* ---- the proxy's namespace ------------------------------------------------------------------------ */

/* Returns whether some are of IPv6. */
static bool find_addresses(const struct node *node, struct ip_addrs *out)
{
	bool six = false;
	MAP_FOREACH(&node->proxied, e) {
		const struct dp_proxied *p = e->value;
		const struct dp_network *net = network_of(node, e->key);
		struct ip_addr net6;
		if (!net)
			continue;
		vec_push(out, p->vip);
		if (ip_addr_parse_net6(net->subnet6, &net6, NULL) || ip_addr_is_none(&net6))
			continue;
		vec_push(out, ip_addr_in6(&net6, &p->vip));
		six = true;
	}
	return six;
}

/* HAProxy listens on any port of any virtual IP, and a new process inherits the connections that wait for the old one. */
static int allow_listeners(void)
{
	(void)sysctl_set("net/ipv6/ip_nonlocal_bind", "1"); /* a kernel without IPv6 has none */
	(void)sysctl_set("net/ipv4/tcp_migrate_req", "1");  /* Linux 5.14 */
	return sysctl_set("net/ipv4/ip_nonlocal_bind", "1") ?: sysctl_set("net/ipv4/ip_unprivileged_port_start", "0");
}

/* A virtual IP that is gone must not stay, because a caller may get that address. */
static int set_addresses(struct kern *k, const struct ip_addrs *wanted)
{
	CLEAN_VEC struct kern_addrs have = { 0 };
	CLEAN_VEC struct ip_addrs kept = { 0 };
	int rc = kern_addrs(k, &have);
	VEC_EACH(&have, const struct kern_addr, a) {
		if (rc || a->ifindex != LOOPBACK_IFINDEX || ip_addr_is_loopback(&a->ip))
			continue;
		if (ip_addrs_have(wanted, &a->ip))
			vec_push(&kept, a->ip);
		else
			rc = kern_host_addr(k, LOOPBACK_IFINDEX, &a->ip, false);
	}
	VEC_EACH(wanted, const struct ip_addr, ip)
		if (!rc && !ip_addrs_have(&kept, ip))
			rc = kern_host_addr(k, LOOPBACK_IFINDEX, ip, true);
	return rc;
}

static int prepare(pid_t pid, const struct ip_addrs *wanted, struct mesh_err *err)
{
	struct kern *k = NULL;
	CLEAN_CLOSE int ns = netns_open(pid, err);
	int prev = ns < 0 ? ns : netns_enter(ns, err);
	if (prev < 0)
		return prev;
	int rc = allow_listeners() ?: kern_open(&k, err);
	netns_leave(prev);
	if (rc)
		return rc;
	rc = set_addresses(k, wanted);
	kern_close(k);
	return rc;
}

/* ---- the part ------------------------------------------------------------------------------------- */

/* Without the entries, the first pass would give the packets of open connections to tasks. */
static int on_open(void *arg, const struct parts *, struct mesh_err *)
{
	struct proxied_part *self = arg;
	CLEAN_BUF struct buf file = { 0 };
	self->path = xasprintf("%s/proxied", self->node->config.run_dir);
	CLEAN_FREE char *text = fs_read(self->path, FILE_MAX, &file, NULL) ? NULL : buf_take_str(&file);
	for (char *rest = text, *line; (line = strsep(&rest, "\n"));)
		read_line(self->node, line);
	return 0;
}

static void on_apply(void *arg, struct pass *pass)
{
	struct proxied_part *self = arg;
	struct node *node = self->node;
	const struct dp_task *proxy = map_get(&node->tasks, node->desired.self.s);
	CLEAN_VEC struct ip_addrs wanted = { 0 };
	struct mesh_err err = { 0 };

	bool six = find_addresses(node, &wanted);
	node->desired.all_dirty |= six != node->proxies6;
	node->proxies6 = six;
	uint64_t hash = wanted.len ? hash64(wanted.data, wanted.len * sizeof(*wanted.data)) : 0;
	if (!proxy)
		self->pid = 0;
	if (!proxy || (proxy->pid == self->pid && hash == self->given))
		return;

	int rc = prepare(proxy->pid, &wanted, &err);
	self->pid = rc ? 0 : proxy->pid;
	self->given = hash;
	if (rc && wanted.len) {
		CLEAN_FREE char *text = xasprintf("virtual IPs of the proxy: %s", mesh_err_text(&err, rc));
		pass_retry(pass, text);
	}
}

static void on_remove(void *arg)
{
	const struct proxied_part *self = arg;
	(void)unlink(self->path); /* there may be none */
}

static void on_close(void *arg)
{
	struct proxied_part *self = arg;
	map_free_values(&self->node->proxied);
	free(self->path);
}

const struct part proxied_part = {
	.size = sizeof(struct proxied_part),
	.open = on_open,
	.apply[BEFORE_PLAN] = on_apply,
	.remove = on_remove,
	.close = on_close,
};
