/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/host/part.h"

#include "base/os/log.h"
#include "dataplane/parts/host/survey.h"

struct host_part {
	struct node *node;
	struct host_watch watch;
	struct port_set reserved; /* by us, in ip_local_reserved_ports */
};

static bool is_of_host(const struct node *node, const struct dump *l, int ifindex)
{
	const struct kern_link *link = dump_link(l, ifindex);
	return link && !wire_is_own(&node->wire, link->name);
}

static void update_host_addrs(struct node *node, const struct dump *l)
{
	struct own_ranges want = { 0 };
	for (size_t i = 0; i < l->addrs.len; i++) {
		const struct kern_addr *a = &l->addrs.data[i];
		if (is_of_host(node, l, a->ifindex))
			own_add(&want, &a->ip, ip_addr_is_v4(&a->ip) ? 32 : 128);
	}

	for (size_t i = 0; i < l->local.len; i++)
		if (is_of_host(node, l, l->local.data[i].ifindex))
			own_add(&want, &l->local.data[i].dst, l->local.data[i].prefix);
	bool same = want.len == node->host_addrs.len &&
	            (!want.len || memcmp(want.data, node->host_addrs.data, want.len * sizeof(*want.data)) == 0);
	node->desired.all_dirty |= !same;
	node->dirty |= !same;
	vec_fini(&node->host_addrs);
	node->host_addrs = want;
}

/* The host began or ceased to listen on a port: what services are refused may change. */
static void touch_ports(struct node *node, const struct dp_host_port *a, size_t na, const struct dp_host_port *b,
                        size_t nb)
{
	for (size_t i = 0; i < na; i++) {
		size_t k = 0;
		while (k < nb && memcmp(&a[i], &b[k], sizeof(a[i])) != 0)
			k++;
		if (k < nb)
			continue;
		desired_touch_port(&node->desired, a[i].protocol, a[i].port);
		node->dirty = true;
	}
}

void host_look_ports(struct host_part *self)
{
	struct node *node = self->node;
	size_t n = node->host.ports.len;
	CLEAN_FREE struct dp_host_port *before = n ? xmemdup(node->host.ports.data, n * sizeof(*before)) : NULL;

	int rc = host_ports(&self->watch, &node->host);
	if (rc) {
		log_debug("sock_diag error=%s", mesh_code_text(rc));
		return;
	}

	touch_ports(node, before, n, node->host.ports.data, node->host.ports.len);
	touch_ports(node, node->host.ports.data, node->host.ports.len, before, n);
	node_report_host(node);
}

const char *host_takes(void *arg, uint8_t proto, uint16_t port, const struct str_list *addresses)
{
	struct node *node = arg;
	char text[IP_ADDR_TEXT_MAX];
	CLEAN_STRS struct str_list own = { 0 };

	for (size_t i = 0; addresses->n && i < node->host_addrs.len; i++) {
		const struct own_range *r = &node->host_addrs.data[i];
		if (r->prefix)
			strs_addf(&own, "%s/%u", ip_addr_format(&r->ip, text), r->prefix);
		else
			strs_add(&own, ip_addr_format(&r->ip, text));
	}
	const struct dp_host_port *p = host_listens(&node->host, proto, port, addresses, &own);
	return p ? p->process : NULL;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct host_part *self = arg;
	self->watch = (struct host_watch){ sd_open(err), self->node->config.vxlan_port };
	return self->watch.sd < 0 ? self->watch.sd : 0;
}

static void on_observe(void *arg, struct dump *l)
{
	struct host_part *self = arg;
	struct node *node = self->node;
	update_host_addrs(node, l);
	host_links(&node->wire, &l->links, &l->addrs, &l->routes, &node->host);
}

static void on_apply(void *arg, struct pass *)
{
	struct host_part *self = arg;
	int rc = reserve_apply(&self->reserved, &self->node->published);
	if (rc)
		log_debug("cannot reserve published ports error=%s", mesh_code_text(rc));
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct host_part *self = arg;
	if (!ruleset)
		(void)reserve_keep(&self->reserved, &self->node->published); /* a pass logs the error */
	return NULL;
}

static void on_poll(void *arg, const struct turn *turn)
{
	if (turn->second)
		host_look_ports(arg);
}

static void on_remove(void *arg)
{
	struct host_part *self = arg;
	int rc = reserve_apply(&self->reserved, &(struct port_set){ 0 });
	if (rc)
		log_warn("cannot give reserved ports back error=%s", mesh_code_text(rc));
}

static void on_close(void *arg)
{
	struct host_part *self = arg;
	host_watch_fini(&self->watch);
	vec_fini(&self->node->host_addrs);
}

const struct part host_part = {
	.size = sizeof(struct host_part),
	.open = on_open,
	.observe = on_observe,
	.apply[AFTER_TABLES] = on_apply,
	.keep = on_keep,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
