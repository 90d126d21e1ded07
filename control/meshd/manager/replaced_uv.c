/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/manager/swarm/recovery.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/manager/replaced.h"

struct replaced {
	struct meshd *m;
	struct wire_manager by;
	uv_timer_t soon; /* not from within a callback of the role that ends */
};

static void on_timer_closed(uv_handle_t *h)
{
	CLEAN_FREE struct replaced *r = CONTAINER_OF((uv_timer_t *)h, struct replaced, soon);
	free(r->by.addr);
}

static void on_soon(uv_timer_t *t)
{
	struct replaced *r = CONTAINER_OF(t, struct replaced, soon);
	if (!r->m->stopping)
		r->m->manager_ops->on_replaced(r->m, &r->by);
	uv_close((uv_handle_t *)t, on_timer_closed);
}

void replaced_fill_hello(const struct manager *mgr, struct peer_hello *h)
{
	const struct md_cluster *c = store_cluster(manager_store((struct manager *)(uintptr_t)mgr));
	h->knows_epochs = c;
	if (c)
		h->epochs = c->epochs;
}

bool replaced_by(struct manager *mgr, const struct net_peer *peer, const struct peer_hello *h)
{
	const struct md_cluster *c = store_cluster(manager_store(mgr));
	enum epoch epoch = c && h->knows_epochs ? epoch_compare(&c->epochs, &h->epochs) : EPOCH_SAME;
	if (epoch == EPOCH_SAME)
		return false;
	/* It tries again every second. */
	static node_id logged;
	bool again = ID_EQ(logged, peer->node);
	logged = peer->node;
	if (epoch == EPOCH_APART && !again)
		log_error("this swarm went on from two managers, each without the other: on one of them, and on its "
		          "nodes, run \"swarm leave --force\" and join again other=%s addr=%s",
		          peer->node.s, h->addr ? h->addr : peer->addr);
	if (epoch == EPOCH_FORMER && !again)
		log_info("a manager that the swarm went on without is back; it is a worker now node=%s addr=%s",
		         peer->node.s, peer->addr);
	if (epoch != EPOCH_LATER)
		return true;
	struct replaced *r = XNEW(struct replaced);
	*r = (struct replaced){ .m = manager_daemon(mgr), .by = { .node = peer->node } };
	r->by.addr = xstrdup(h->addr ? h->addr : peer->addr);
	(void)uv_timer_init(r->m->loop, &r->soon); /* cannot fail */
	(void)uv_timer_start(&r->soon, on_soon, 0, 0);
	return true;
}
