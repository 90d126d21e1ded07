/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/endpoints.h"

#include "control/agent/core/record.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/task/actions.h"
#include "control/model/network/lan.h"
#include "control/model/labels/publish.h"

/* The port of s with the number of p; a new one if it has none. */
static struct dp_port *port_like(struct dp_service *s, const struct md_port *p)
{
	const struct dp_port like = { md_ip_protocol(p->protocol), p->published, p->target };
	for (size_t i = 0; i < s->ports.n; i++)
		if (s->ports.v[i].protocol == like.protocol && s->ports.v[i].published == like.published)
			return &s->ports.v[i];
	struct dp_port *port = LIST_ADD(&s->ports);
	*port = like;
	return port;
}

/* In the data plane, ports on single addresses belong to a service, whose backend is this container. id: of that one. */
static void put_service(const struct atask *t, const char *network, bool present, struct dp_delta *d, service_id *id)
{
	const struct md_endpoint_spec *e = &t->rec.task.endpoint;
	struct dp_service *s = XNEW(struct dp_service);
	LIST_EACH(&e->ports, const struct md_port, p) {
		struct dp_port *port = md_port_is_bound(p) ? port_like(s, p) : NULL;
		if (port && !strs_has(&port->addresses, p->host_ip))
			strs_add(&port->addresses, p->host_ip);
	}
	if (!s->ports.n) {
		sch_free(&dp_service_schema, s);
		return;
	}
	mesh_id_set(s->id.s, t->rec.task.meta.id);
	mesh_id_set(s->network.s, network);
	*LIST_ADD(&d->changes) = (struct dp_change){ .kind = DP_SERVICE, .del = !present, .service = s };
	*id = s->id;
}

/* Published ports lead to the container's first network that is not internal, or else to its first network. */
static bool takes_ports(const struct atask *t, const struct md_attachment *at)
{
	const struct md_attachment *first = NULL;
	LIST_EACH(&t->rec.task.attachments, const struct md_attachment, x) {
		const struct md_network *n = map_get(&t->a->networks, x->network.s);
		if (x->lan) /* the node does not reach it there */
			continue;
		if (n && !n->spec.internal)
			return at == x;
		first = first ? first : x;
	}
	return at == first;
}

static void put_endpoint(const struct atask *t, const struct md_attachment *at, bool present, struct dp_delta *d)
{
	const struct md_network *n = map_get(&t->a->networks, at->network.s);
	if (!at->addresses.n)
		return;
	service_id service = { 0 };
	if (takes_ports(t, at))
		put_service(t, at->network.s, present, d, &service);
	struct dp_change *c = LIST_ADD(&d->changes);
	c->kind = DP_ENDPOINT;
	c->del = !present;
	c->endpoint = XNEW(struct dp_endpoint);
	c->endpoint->service = service;
	mesh_id_set(c->endpoint->task.s, t->rec.task.meta.id);
	mesh_id_set(c->endpoint->network.s, at->network.s);
	if (!present)
		return;
	md_endpoint_addresses(at, c->endpoint);
	c->endpoint->state = DP_SERVING;
	if (n && streq(n->spec.name, "bridge")) /* as with docker, "bridge" has no DNS names */
		return;
	CLEAN_FREE char *short_id = xstrndup(t->rec.container_id, 12);
	strs_add(&c->endpoint->names, t->name);
	strs_add(&c->endpoint->names, short_id);
	strs_add_all(&c->endpoint->names, &at->aliases);
	str_set(&c->endpoint->hostname, t->rec.task.spec.container->hostname);
}

void endpoints_update(struct atask *t, bool present)
{
	if (!t->rec.task.attachments.n || !t->a->ops->network)
		return;
	struct dp_delta *d = XNEW(struct dp_delta);
	for (size_t i = 0; i < t->rec.task.attachments.n; i++)
		put_endpoint(t, &t->rec.task.attachments.v[i], present, d);
	t->a->ops->network(t->a->arg, d);
}

void endpoints_rewire(struct atask *t)
{
	atask_save(t);
	if (tk_wired(&t->sm))
		atask_network_attach(t);
}

void endpoint_remove(struct atask *t, const char *network)
{
	struct md_task *task = &t->rec.task;
	const struct md_attachment *at = md_task_attachment(task, network);
	if (at && tk_wired(&t->sm))
		endpoints_update(t, false);
	if (at) {
		size_t i = (size_t)(at - task->attachments.v);
		sch_clear(&md_attachment_schema, &task->attachments.v[i]);
		memmove(&task->attachments.v[i], at + 1, (--task->attachments.n - i) * sizeof(*at));
	}
	endpoints_rewire(t);
}

void agent_networks_put(struct agent *a, struct dp_delta *d)
{
	MAP_FOREACH(&a->networks, e) {
		struct dp_change *c = LIST_ADD(&d->changes);
		c->kind = DP_NETWORK;
		c->network = XNEW(struct dp_network);
		network_object(e->value, c->network);
	}
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		for (size_t i = 0; atask_holds(t) && t->sm.attached && i < t->rec.task.attachments.n; i++)
			put_endpoint(t, &t->rec.task.attachments.v[i], true, d);
	}
}
