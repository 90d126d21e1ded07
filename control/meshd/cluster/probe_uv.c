/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/meshd/cluster/probe.h"
#include "control/meshd/node/address.h"

#define PATIENCE_MS 3000

struct probed {
	struct probe *all;
	char *what; /* "n2 (10.0.0.2:2377)" */
	struct net_conn *conn;
};
struct probe {
	struct probed v[PROBE_MAX];
	size_t n, left; /* left: connections that have not ended */
	uv_timer_t timer;
	char found[256];
	void (*cb)(void *arg, const char *found);
	void *arg;
};

static void on_timer_closed(uv_handle_t *h)
{
	CLEAN_FREE struct probe *p = CONTAINER_OF((uv_timer_t *)h, struct probe, timer);
	for (size_t i = 0; i < p->n; i++)
		free(p->v[i].what);
	p->cb(p->arg, p->found[0] ? p->found : NULL);
}

static void check_end(struct probe *p)
{
	if (!p->left && !uv_is_closing((uv_handle_t *)&p->timer))
		uv_close((uv_handle_t *)&p->timer, on_timer_closed);
}

static void end_all(struct probe *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->v[i].conn)
			net_close(p->v[i].conn, NULL);
}

static void note_found(struct probed *one)
{
	snprintf(one->all->found, sizeof(one->all->found), "%s", one->what);
	(void)uv_timer_start(&one->all->timer, one->all->timer.timer_cb, 0, 0);
}

static void on_open(void *arg, struct net_conn *, const struct net_peer *)
{
	note_found(arg);
}

static void on_frame(void *, struct net_conn *, uint16_t, uint32_t, const uint8_t *, size_t)
{
}

static void on_close(void *arg, struct net_conn *, const struct mesh_err *err)
{
	struct probed *one = arg;
	if (err && err->code == MESH_E_VERSION) /* A manager that is too old still runs the swarm. */
		note_found(one);
	one->conn = NULL;
	one->all->left--;
	check_end(one->all);
}

static void on_timer(uv_timer_t *t)
{
	struct probe *p = CONTAINER_OF(t, struct probe, timer);
	end_all(p);
	check_end(p);
}

static const struct net_conn_ops conn_ops = { on_open, on_frame, NULL, on_close };

void probe_managers(struct meshd *m, struct net_identity *id, const struct store *s, const char *self,
                    void (*cb)(void *arg, const char *found), void *arg)
{
	struct probe *p = XNEW(struct probe);
	*p = (struct probe){ .cb = cb, .arg = arg };
	(void)uv_timer_init(m->loop, &p->timer); /* cannot fail */
	(void)uv_timer_start(&p->timer, on_timer, PATIENCE_MS, 0);
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		char host[64];
		uint16_t port;
		struct probed *one = &p->v[p->n];
		if (p->n == PROBE_MAX || !n->manager || !n->manager->addr || streq(n->manager->addr, self) ||
		    address_resolve(n->manager->addr, MESH_PORT, false, host, &port, NULL))
			continue;
		one->all = p;
		one->what = xasprintf("%s (%s)", md_node_name(n), n->manager->addr);
		p->n++;
		p->left++;
		if (net_connect(m->loop, id, host, port, NET_EXPECT_MANAGER, &conn_ops, one, &one->conn, NULL))
			p->left--;
	}
	if (!p->left)
		(void)uv_timer_start(&p->timer, on_timer, 0, 0);
}
