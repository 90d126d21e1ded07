/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Collects this node's statistics, with names. */
#include <stdio.h>

#include "base/os/clock.h"
#include "dataplane/node/room.h"
#include "dataplane/thread/thread.h"

static void add_backend(struct node *node, struct dp_service_stats *s, const struct dp_endpoint *e)
{
	struct dp_counters c = { 0 };
	struct ip_addr ip;
	if (ip_addr_parse(e->addr, &ip, NULL))
		return;

	(void)node->driver->backend_stats(node, plan_service_key(&e->service, &e->network), &ip,
	                                  &c); /* none yet: zero */
	struct dp_backend_stats *b = LIST_ADD(&s->backends);
	*b = (struct dp_backend_stats){ .task = e->task,
		                        .name = xstrdup(e->names.n ? e->names.v[0] : e->task.s),
		                        .addr = xstrdup(e->addr),
		                        .node = e->node,
		                        .local = desired_is_here(&node->desired, e),
		                        .state = e->state,
		                        .weight = e->weight,
		                        .counters = c };
	LIST_EACH(&e->ports, const struct dp_port_state, p)
		if (p->fault && !node->leaderless)
			*LIST_ADD(&b->ejected) = *p;
}

static void add_service(struct node *node, struct dp_stats *out, const struct dp_service *s)
{
	const struct dp_network *n = map_get(&node->desired.networks, s->network.s);
	struct dp_service_stats *t = LIST_ADD(&out->services);
	*t = (struct dp_service_stats){ .id = s->id,
		                        .name = xstrdup(s->name ? s->name : s->id.s),
		                        .network = xstrdup(n && n->name ? n->name : s->network.s) };

	uint64_t key = plan_service_key(&s->id, &s->network);
	const uint64_t *unready = node_unready_count(node, key, false);
	t->refused = node->driver->refused(node, key) + (unready ? *unready : 0);
}

/*
 * A client is served if a task takes new flows from this node. A sleeping service takes it too, also under
 * DP_LOCAL_REQUIRE: no other client would ever wake it.
 */
static void add_port(const struct node *node, struct dp_stats *out, const struct ebpf_port *port, uint64_t service)
{
	struct item like = { .kind = ITEM_SERVICE, .svc.key = service };
	const struct item *svc = !service ? NULL : plan_table_get(&node->have, &like);
	struct dp_port_stats *p = LIST_ADD(&out->ports);
	bool taken = !service; /* by a task in host mode */

	*p = (struct dp_port_stats){ .port = port->published, .protocol = port->proto, .serving = taken };
	for (size_t i = 0; svc && i < svc->backends.len; i++) {
		const struct ebpf_backend *b = &svc->backends.data[i];
		p->serving += b->state == DP_SERVING;
		taken |= b->state == DP_SERVING && !b->spare;
	}
	p->open = !port->closed_here && (taken || (svc && svc->svc.wake && !p->serving));
}

static void add_ports(const struct node *node, struct dp_stats *out)
{
	MAP_FOREACH(&node->have.items, e) {
		const struct item *i = e->value;
		if (i->kind != ITEM_PORT)
			continue;
		if (i->port.service || i->port.host_mode)
			add_port(node, out, &i->port, i->port.service);
		for (size_t k = 0; k < i->bound.len; k++)
			if (!k || i->bound.data[k].service != i->bound.data[k - 1].service)
				add_port(node, out, &i->port, i->bound.data[k].service);
	}
}

static void add_services(struct node *node, struct dp_stats *out)
{
	char key[DESIRED_KEY_MAX];
	MAP_FOREACH(&node->desired.services, e) {
		add_service(node, out, e->value);
		snprintf(key, sizeof(key), "s %s", e->key);
		const struct desired_entry *tasks = desired_entry(&node->desired, key);
		for (size_t i = 0; tasks && i < tasks->n; i++)
			add_backend(node, &out->services.v[out->services.n - 1], tasks->by[i]);
	}
}

static void add_nearly_full(const struct dp_fills *fills, struct dp_stats *out)
{
	LIST_EACH(fills, const struct dp_fill, f)
		if (dp_is_nearly_full(f))
			*LIST_ADD(&out->nearly_full) = (struct dp_full_table){ xstrdup(f->table), xstrdup(f->service) };
}

/* The proxy, the gateway of the VPN and its peers are attached too, but are no tasks. */
static size_t count_tasks(const struct node *node)
{
	size_t n = 0;
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		n += t->kind == DP_ATTACH_TASK && !streq(t->id.s, node->desired.self.s);
	}
	return n;
}

void stats_collect(struct dp *d)
{
	struct node *node = &d->node;
	struct dp_stats s = { .time = clock_wall_ns(),
		              .driver = xstrdup(node->driver_text),
		              .handshakes = node->driver->sees_handshakes,
		              .taken_over = node->swept,
		              .version = d->applied,
		              .tasks = count_tasks(node),
		              .passes = node->passes,
		              .ops = d->ops,
		              .failures = d->op_failures,
		              .sockets_closed = node->sockets_closed };

	node->driver->stats(node, &s);
	PARTS_EACH(d, row)
	if (row->part->report)
		row->part->report(row->self, &s);
	add_services(node, &s);
	add_ports(node, &s);
	stats_note_fills(d);
	add_nearly_full(&d->fills, &s);
	pthread_mutex_lock(&d->lock);
	sch_clear(&dp_stats_schema, &d->stats);
	d->stats = s;
	d->stats_round++;
	pthread_cond_broadcast(&d->changed);
	pthread_mutex_unlock(&d->lock);
}

void stats_note_fills(struct dp *d)
{
	struct dp_fills fills = { 0 };

	d->node.driver->fills(&d->node, &fills);
	LIST_EACH(&fills, struct dp_fill, f)
		if (dp_is_nearly_full(f) && !ip_addr_is_none(&f->busiest))
			node_owner_name(&d->node, &f->busiest, f->service);
	pthread_mutex_lock(&d->lock);
	d->fills = fills;
	pthread_mutex_unlock(&d->lock);
}
