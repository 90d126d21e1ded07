/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/listeners/proxy.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/node/peer.h"

#define LOOK_MIN_NS (10 * NS_PER_MS)
#define LOOK_MAX_NS (5 * NS_PER_SEC)

/* The interface that IPv6 clients of published ports come in by; NULL: there is none. */
static const struct dp_tnet *client_net(const struct dp_task *t)
{
	const struct dp_tnet *n = t->publishes ? task_port_net(t) : NULL;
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
static void find_published(const struct node *node, const struct dp_task *t, const struct dp_tnet *n,
                           struct dp_ports *out)
{
	char key[DESIRED_KEY_MAX];
	for (size_t i = 0; i < t->host_ports.n; i++) {
		const struct dp_host_publish *p = &t->host_ports.v[i];
		vec_push(out, ((struct dp_port){ p->protocol, p->published, p->target }));
	}

	const struct dp_endpoint *e = peer_endpoint(node, &t->id, &n->network);
	snprintf(key, sizeof(key), "t %s/%s", e ? e->service.s : "", n->network.s);
	add_ports(map_get(&node->desired.services, key + 2), out);
	const struct desired_entry *splits = desired_entry(&node->desired, key);
	for (size_t i = 0; splits && i < splits->n; i++)
		add_ports(splits->by[i], out);
}

static int set_proxy(const struct node *node, struct dp_task *t, const struct dp_tnet *n, struct mesh_err *err)
{
	char table[32];
	struct port_proxy_task x = { node->config.shim, table, t->pid, n->wire.ip, n->wire.ip6 };
	struct dp_ports published = { 0 };
	struct sd_socks listening = { 0 };

	snprintf(table, sizeof(table), "%s_%.12s", node->mark, t->id.s);
	for (size_t i = 0; i < t->nets.n; i++)
		if (!ip_addr_is_none(&t->nets.v[i].wire.ip6))
			vec_push(&x.all6, t->nets.v[i].wire.ip6);
	find_published(node, t, n, &published);
	int rc = sd_listening(t->sd, &listening);
	rc = rc ? rc : port_proxy_apply(&t->watch.proxy, &x, &published, &listening, err);
	vec_fini(&x.all6);
	vec_fini(&published);
	vec_fini(&listening);
	return rc;
}

void listeners_rewired(struct dp_task *t)
{
	t->watch.proxy.known = false;
	t->watch.proxy_since = clock_mono_ns();
	t->watch.proxy_at = client_net(t) ? t->watch.proxy_since : 0;
}

/* The interval is an eighth of the time since the watch began, so programs that start fast are seen soon. */
void proxy_check(struct node *node, struct dp_task *t, int64_t now)
{
	const struct dp_tnet *n = node->config.shim ? client_net(t) : NULL;
	int64_t wait = LOOK_MIN_NS + (now - t->watch.proxy_since) / 8;
	struct mesh_err err = { 0 };
	int rc = n ? set_proxy(node, t, n, &err) : 0;
	if (rc && rc != t->watch.proxy_code)
		log_warn("IPv6 clients do not reach a program that listens on IPv4 only task=%s reason=\"%s\"", t->id.s,
		         mesh_err_text(&err, rc));
	t->watch.proxy_code = rc;
	t->watch.proxy_at = n ? now + (wait < LOOK_MAX_NS ? wait : LOOK_MAX_NS) : 0;
}
