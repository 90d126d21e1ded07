/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/endpoints.h"

#include <stdio.h>

#include "control/agent/core/record.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/task/actions.h"

/* Id of the data plane's service for the ports that t publishes on these host addresses. */
static service_id service_on(const struct atask *t, const char *addresses)
{
	service_id id;
	CLEAN_FREE char *seed = xasprintf("%s/%s", t->rec.task.meta.id, addresses);
	snprintf(id.s, sizeof(id.s), "%016llx%09llx", (unsigned long long)hash64(seed, strlen(seed)),
	         (unsigned long long)hash32(seed, strlen(seed)));
	return id;
}

static bool same_host_port(const struct md_port *a, const struct md_port *b)
{
	return a->published == b->published && a->protocol == b->protocol;
}

/* The host addresses on which the host's port of p is open, "127.0.0.1 10.0.0.1"; "": on all. Caller frees. */
static char *addresses_of(const struct md_endpoint_spec *e, const struct md_port *p)
{
	struct buf b = { 0 };
	for (size_t i = 0; i < e->ports.n; i++) {
		const char *ip = e->ports.v[i].host_ip;
		if (!same_host_port(&e->ports.v[i], p))
			continue;
		if (!ip) {
			buf_clear(&b);
			break;
		}
		buf_printf(&b, "%s%s", b.len ? " " : "", ip);
	}
	return buf_take_str(&b);
}

/* Adds the ports that are open on these host addresses. */
static void put_ports(const struct md_endpoint_spec *e, const char *addresses, struct dp_service *s)
{
	for (size_t i = 0; i < e->ports.n; i++) {
		const struct md_port *p = &e->ports.v[i];
		CLEAN_FREE char *mine = addresses_of(e, p);
		bool there = false;
		for (size_t k = 0; k < i; k++)
			there = there || same_host_port(&e->ports.v[k], p);
		if (!there && streq(mine, addresses))
			*LIST_ADD(&s->ports) = (struct dp_port){ md_ip_protocol(p->protocol), p->published, p->target };
	}
}

/*
 * In the data plane, host addresses belong to services: one service for each set of them on which ports are open, with
 * this container as backend of all.
 */
static void put_services(const struct atask *t, const char *network, bool present, struct dp_delta *d,
                         service_id *first)
{
	const struct md_endpoint_spec *e = &t->rec.task.endpoint;
	struct str_list sets = { 0 };
	for (size_t i = 0; i < e->ports.n; i++) {
		CLEAN_FREE char *set = addresses_of(e, &e->ports.v[i]);
		if (!*set || strs_has(&sets, set))
			continue;
		strs_add(&sets, set);
		struct dp_change *c = LIST_ADD(&d->changes);
		struct dp_service *s = c->service = XNEW(struct dp_service);
		c->kind = DP_SERVICE;
		c->del = !present;
		s->id = service_on(t, set);
		mesh_id_set(s->network.s, network);
		if (!present)
			continue;
		put_ports(e, set, s);
		char *save = NULL;
		for (char *ip = strtok_r(set, " ", &save); ip; ip = strtok_r(NULL, " ", &save))
			strs_add(&s->addresses, ip);
		if (ID_EMPTY(*first))
			*first = s->id;
		else
			*LIST_ADD(&s->split) = (struct dp_share){ .service = *first, .weight = 1 };
	}
	strs_clear(&sets);
}

/* Published ports lead to the container's first network that is not internal, or else to its first network. */
static bool takes_ports(const struct atask *t, const struct md_attachment *at)
{
	const struct md_task *task = &t->rec.task;
	for (size_t i = 0; i < task->attachments.n; i++) {
		const struct md_network *n = map_get(&t->a->networks, task->attachments.v[i].network.s);
		if (n && !n->spec.internal)
			return at == &task->attachments.v[i];
	}
	return at == task->attachments.v;
}

static void put_endpoint(const struct atask *t, const struct md_attachment *at, bool present, struct dp_delta *d)
{
	const struct md_network *n = map_get(&t->a->networks, at->network.s);
	if (!at->addresses.n)
		return;
	service_id service = { 0 };
	if (takes_ports(t, at))
		put_services(t, at->network.s, present, d, &service);
	struct dp_change *c = LIST_ADD(&d->changes);
	c->kind = DP_ENDPOINT;
	c->del = !present;
	c->endpoint = XNEW(struct dp_endpoint);
	c->endpoint->service = service;
	mesh_id_set(c->endpoint->task.s, t->rec.task.meta.id);
	mesh_id_set(c->endpoint->network.s, at->network.s);
	if (!present)
		return;
	const char *addr = at->addresses.v[0];
	c->endpoint->addr = md_addr4(addr);
	c->endpoint->state = DP_SERVING;
	if (n && streq(n->spec.name, "bridge")) /* as with docker, "bridge" has no DNS names */
		return;
	CLEAN_FREE char *short_id = xstrndup(t->rec.container_id, 12);
	strs_add(&c->endpoint->names, t->name);
	strs_add(&c->endpoint->names, short_id);
	for (size_t i = 0; i < at->aliases.n; i++)
		strs_add(&c->endpoint->names, at->aliases.v[i]);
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
