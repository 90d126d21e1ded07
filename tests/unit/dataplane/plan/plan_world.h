/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One node's desired state, the deltas that change it, and the passes that plan its tables. */
#pragma once

#include <netinet/in.h>
#include <stdio.h>

#include "dataplane/plan/plan.h"
#include "dataplane/state/listener.h"
#include "tests/support/ip.h"
#include "tests/support/test.h"

/* ---- building deltas ----------------------------------------------------------------------------- */

static inline struct dp_delta *delta(uint64_t version, bool snapshot)
{
	struct dp_delta *d = XNEW(struct dp_delta);
	d->version = version;
	d->snapshot = snapshot;
	mesh_id_set(d->self.s, "n1");
	return d;
}

static inline struct dp_change *add(struct dp_delta *d, int kind, bool del)
{
	struct dp_change *c = LIST_ADD(&d->changes);
	c->kind = kind;
	c->del = del;
	return c;
}

static inline void node(struct dp_delta *d, const char *id, const char *addr)
{
	struct dp_node *n = add(d, DP_NODE, !addr)->node = XNEW(struct dp_node);
	mesh_id_set(n->id.s, id);
	n->addr = xstrdup(addr);
}

static inline void network(struct dp_delta *d, const char *id, uint32_t vni, const char *subnet, const char *gateway)
{
	struct dp_network *n = add(d, DP_NETWORK, !vni)->network = XNEW(struct dp_network);
	mesh_id_set(n->id.s, id);
	n->name = xstrdup(id);
	n->vni = vni;
	n->subnet = xstrdup(subnet);
	n->gateway = xstrdup(gateway);
}

static inline struct dp_service *service(struct dp_delta *d, const char *id, const char *net, const char *vip)
{
	struct dp_service *s = add(d, DP_SERVICE, false)->service = XNEW(struct dp_service);
	mesh_id_set(s->id.s, id);
	mesh_id_set(s->network.s, net);
	s->name = xstrdup(id);
	s->vip = xstrdup(vip);
	return s;
}

static inline void publish(struct dp_service *s, int protocol, uint32_t published, uint32_t target)
{
	*LIST_ADD(&s->ports) = (struct dp_port){ protocol, published, target };
}

static inline void share(struct dp_service *s, const char *whose, uint32_t weight)
{
	struct dp_share *x = LIST_ADD(&s->split);
	mesh_id_set(x->service.s, whose);
	x->weight = weight;
}

static inline struct dp_endpoint *endpoint(struct dp_delta *d, const char *task, const char *net, const char *svc,
                                           const char *on, const char *addr, int state)
{
	struct dp_endpoint *e = add(d, DP_ENDPOINT, !addr)->endpoint = XNEW(struct dp_endpoint);
	mesh_id_set(e->task.s, task);
	mesh_id_set(e->network.s, net);
	mesh_id_set(e->service.s, svc);
	mesh_id_set(e->node.s, on);
	e->addr = xstrdup(addr);
	e->state = state;
	return e;
}

static inline void former(struct dp_delta *d, const char *task, const char *net, const char *svc, const char *addr,
                          int64_t until)
{
	struct dp_former *f = add(d, DP_FORMER, !addr)->former = XNEW(struct dp_former);
	mesh_id_set(f->task.s, task);
	mesh_id_set(f->network.s, net);
	mesh_id_set(f->service.s, svc);
	f->addr = xstrdup(addr);
	f->until = until;
}

static inline struct dp_delta *base_state(void)
{
	struct dp_delta *d = delta(1, true);
	node(d, "n1", "192.0.2.1");
	node(d, "n2", "192.0.2.2");
	network(d, "blue", 4097, "10.0.1.0/24", "10.0.1.1");
	publish(service(d, "web", "blue", "10.0.1.2"), IPPROTO_TCP, 8080, 80);
	endpoint(d, "t1", "blue", "web", "n1", "10.0.1.5", DP_SERVING);
	endpoint(d, "t2", "blue", "web", "n2", "10.0.1.6", DP_SERVING);
	return d;
}

/* ---- planning ------------------------------------------------------------------------------------ */

struct world {
	struct desired desired;
	struct map down, silent, pairs;
	struct plan_table have;
	struct map problems;
	bool scoped; /* passes look only at changes */
	bool encrypts;
	uint16_t taken; /* a port that the host listens on */
	struct VEC(char *) log;
	struct plan_iface ifaces[4];
	size_t n_ifaces;
	struct plan_host_port host_ports[2];
	size_t n_host_ports;
	const char *taken_at;
};

static inline const char *taken(void *arg, uint8_t proto, uint16_t port, const struct str_list *addresses)
{
	struct world *w = arg;
	return proto == IPPROTO_TCP && port == w->taken && listener_meets(w->taken_at, addresses, NULL) ? "nginx"
	                                                                                                : NULL;
}

static inline void want_of(struct world *w, struct plan *plan)
{
	struct plan_in in = { .desired = &w->desired,
		              .all = w->desired.all_dirty || !w->scoped,
		              .self = ip_of("192.0.2.1"),
		              .ifaces = w->ifaces,
		              .n_ifaces = w->n_ifaces,
		              .host_ports = w->host_ports,
		              .n_host_ports = w->n_host_ports,
		              .down = &w->down,
		              .silent = &w->silent,
		              .pairs = &w->pairs,
		              .local = { .subnet = ip_of("172.18.0.0"), .gateway = ip_of("172.18.0.1"), .prefix = 16 },
		              .taken = taken,
		              .arg = w,
		              .encrypts = w->encrypts,
		              .have = &w->have };
	plan_want(&in, plan, &w->problems);
}

/* One pass: writes the operations as text and applies them to have. */
static inline void pass(struct world *w)
{
	struct plan plan = { 0 };
	struct plan_ops ops = { 0 };
	char text[96];
	for (size_t i = 0; i < w->log.len; i++)
		free(w->log.data[i]);
	w->log.len = 0;
	want_of(w, &plan);
	plan_diff(&w->have, &plan, &ops);
	for (size_t i = 0; i < ops.len; i++)
		vec_push(&w->log, xasprintf("%c%s", ops.data[i].del ? '-' : '+', item_format(ops.data[i].item, text)));
	for (size_t i = 0; i < ops.len; i++) {
		if (ops.data[i].del)
			plan_table_del(&w->have, ops.data[i].item);
		else
			plan_table_put(&w->have, item_ref(ops.data[i].item));
	}
	/* A second plan must have no operations. */
	ops.len = 0;
	plan_diff(&w->have, &plan, &ops);
	assert_int_equal(ops.len, 0);
	vec_fini(&ops);
	plan_fini(&plan);
	map_fini(&w->desired.dirty);
	w->desired.all_dirty = false;
}

static inline void world_fini(struct world *w)
{
	for (size_t i = 0; i < w->log.len; i++)
		free(w->log.data[i]);
	vec_fini(&w->log);
	desired_fini(&w->desired);
	map_fini(&w->down);
	map_fini(&w->silent);
	map_fini_with(&w->pairs, free);
	plan_table_fini(&w->have);
	MAP_FOREACH(&w->problems, e)
		free(e->value);
	map_fini(&w->problems);
}

static inline void expect_log(const struct world *w, const char *const *want, size_t n)
{
	for (size_t i = 0; i < n && i < w->log.len; i++)
		assert_string_equal(w->log.data[i], want[i]);
	assert_int_equal(w->log.len, n);
}
#define EXPECT(w, ...)                                                                                                 \
	do {                                                                                                           \
		static const char *const _want[] = { __VA_ARGS__ };                                                    \
		expect_log(w, _want, ARRAY_SIZE(_want));                                                               \
	} while (0)

static inline const struct item *service_item(const struct world *w)
{
	service_id s;
	network_id n;
	mesh_id_set(s.s, "web");
	mesh_id_set(n.s, "blue");
	struct item like = { .kind = ITEM_SERVICE, .svc.key = plan_service_key(&s, &n) };
	const struct item *i = plan_table_get(&w->have, &like);
	assert_non_null(i);
	return i;
}

static inline const char *first_problem(const struct world *w)
{
	MAP_FOREACH(&w->problems, e)
		return e->value;
	return "";
}

static inline const struct item *port_item(const struct world *w, uint16_t port)
{
	struct item like = { .kind = ITEM_PORT, .port = { .proto = IPPROTO_TCP, .published = port } };
	return plan_table_get(&w->have, &like);
}
