/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of the dispatcher: a store with a few objects, and a clock that the test sets. */
#pragma once

#include <stdio.h>

#include "base/os/clock.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/wire/tasks.h"
#include "tests/support/commit.h"

/* Three nodes n1..n3, an overlay "blue", an ingress network, and a service with one task on n1. */
struct world {
	struct store *store;
	struct disp *d;
	int64_t now;
};

static const struct disp_config config = { .suspect_ns = 1500 * NS_PER_MS,
	                                   .away_ns = 3500 * NS_PER_MS,
	                                   .down_ns = 15 * NS_PER_SEC,
	                                   .doubt_ns = 60 * NS_PER_SEC,
	                                   .closed_ns = 10 * NS_PER_SEC };

static inline const char *id_of(char kind, int n)
{
	static char ring[8][MESH_ID_LEN + 1];
	static int next;
	char *s = ring[next++ % 8];
	memset(s, '0', MESH_ID_LEN);
	s[0] = kind;
	s[MESH_ID_LEN - 1] = (char)('0' + n);
	s[MESH_ID_LEN] = '\0';
	return s;
}

static inline struct store_tx *begin(struct world *w)
{
	return store_tx_new(w->store, 1000 + w->now);
}

static inline void add_network(struct store_tx *tx, int n, const char *name, bool ingress)
{
	struct md_network *net = store_tx_create(tx, STORE_NETWORK, id_of('b', n));
	str_set(&net->spec.name, name);
	net->spec.ingress = ingress;
	net->vni = 4096 + (uint32_t)n;
	struct md_ipam_config *c = LIST_ADD(&net->ipam.configs);
	c->subnet = xasprintf("10.0.%d.0/24", n);
	c->gateway = xasprintf("10.0.%d.1", n);
}

static inline void add_task(struct store_tx *tx, int n, int node)
{
	struct md_task *t = store_tx_create(tx, STORE_TASK, id_of('t', n));
	mesh_id_set(t->service.s, id_of('s', 1));
	mesh_id_set(t->node.s, id_of('n', node));
	str_set(&t->service_name, "web");
	t->slot = (uint64_t)n;
	t->status.state = MD_TASK_ASSIGNED;
	t->desired_state = MD_TASK_RUNNING;
	struct md_attachment *a = LIST_ADD(&t->attachments);
	mesh_id_set(a->network.s, id_of('b', 1));
	char addr[32];
	snprintf(addr, sizeof(addr), "10.0.1.%d/24", 10 + n);
	strs_add(&a->addresses, addr);
}

static inline int setup(void **state)
{
	struct world *w = XNEW(struct world);
	w->store = store_new();
	w->now = NS_PER_SEC;
	struct store_tx *tx = begin(w);
	for (int i = 1; i <= 3; i++) {
		struct md_node *n = store_tx_create(tx, STORE_NODE, id_of('n', i));
		n->description.hostname = xasprintf("n%d", i);
		n->status.addr = xasprintf("172.31.0.1%d", i);
		n->status.state = MD_NODE_READY;
	}
	add_network(tx, 0, "ingress", true);
	add_network(tx, 1, "blue", false);
	struct md_service *svc = store_tx_create(tx, STORE_SERVICE, id_of('s', 1));
	str_set(&svc->spec.name, "web");
	struct md_network_config *nc = LIST_ADD(&svc->spec.task.networks);
	str_set(&nc->target, id_of('b', 1));
	struct md_vip *vip = LIST_ADD(&svc->endpoint.vips);
	mesh_id_set(vip->network.s, id_of('b', 1));
	vip->addr = xstrdup("10.0.1.2/24");
	add_task(tx, 1, 1);
	commit_tx(w->store, tx);
	w->d = disp_new(w->store, &config, w->now);
	while (!disp_learn(w->d, 1))
		;
	*state = w;
	return 0;
}

static inline int teardown(void **state)
{
	struct world *w = *state;
	disp_free(w->d);
	store_free(w->store);
	free(w);
	return 0;
}

static inline void step(struct world *w)
{
	for (int i = 0; i < 4; i++) {
		struct store_tx *tx = begin(w);
		(void)disp_step(w->d, tx, w->now);
		if (store_tx_changes(tx)) {
			commit_tx(w->store, tx);
		} else {
			store_tx_free(tx);
		}
		disp_settled(w->d, true);
	}
}

static inline void connect_node(struct world *w, int n)
{
	struct md_node_description d = { 0 };
	d.hostname = xasprintf("n%d", n);
	char addr[32];
	snprintf(addr, sizeof(addr), "172.31.0.1%d", n);
	disp_connect(w->d, id_of('n', n), addr, &d, w->now);
	sch_clear(&md_node_description_schema, &d);
}
