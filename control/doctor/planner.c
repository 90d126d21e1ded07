/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/planner.h"

#include <stdio.h>

#include "control/model/labels/labels.h"
#include "control/model/labels/ready.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/manager/store/availability.h"

size_t planner_at_most(struct planner *pl, size_t n, size_t max)
{
	pl->out->partial |= n > max;
	return n > max ? max : n;
}

struct doctor_check *planner_check(struct planner *pl, const struct md_service *v, char *what)
{
	struct doctor_check c = { .what = what };
	if (v)
		strs_add(&c.services, v->meta.id);
	vec_push(&pl->out->checks, c);
	return &pl->out->checks.data[pl->out->checks.len - 1];
}

bool planner_spend(struct planner *pl, struct doctor_check *c, size_t *spent)
{
	if (++*spent <= DOCTOR_PORTS_MAX)
		return true;
	c->skipped = PLANNER_TOO_MANY;
	pl->out->partial = true;
	return false;
}

struct doctor_attempt *planner_add(struct planner *pl, int kind, const char *from, const char *to,
                                   struct doctor_order order, char *what)
{
	struct doctor_attempt a = { .kind = kind, .order = order, .what = what, .port = pl->out->ports.len - 1 };
	a.check = pl->out->checks.len - 1;
	a.order.number = (uint32_t)pl->out->attempts.len;
	mesh_id_set(a.from.s, from);
	mesh_id_set(a.to.s, to);
	vec_push(&pl->out->attempts, a);
	return &pl->out->attempts.data[a.order.number];
}

bool planner_has_node(const struct md_node *n)
{
	return n->status.state == MD_NODE_READY && n->description.data_plane && *n->description.data_plane;
}

/* ---- services and tasks -------------------------------------------------------------------------- */

bool planner_may_sleep(const struct md_service *v)
{
	struct md_autoscale scale;
	return v && md_autoscale_of(&v->spec, &scale) && !scale.min;
}

bool planner_is_serving(const struct store *s, const struct md_task *t)
{
	return task_availability(s, t).serves && t->known && t->status.container && t->status.container->container_id;
}

const struct md_service *planner_service(const struct planner *pl, size_t i)
{
	return pl->services.data[(pl->turn + i) % pl->services.len];
}

void planner_serving(const struct planner *pl, const struct md_service *v, struct planner_tasks *out)
{
	struct store_list all = store_tasks_of_service(pl->s, v->meta.id);
	for (size_t i = 0; i < all.n && out->len < DOCTOR_CALLED_MAX; i++) {
		const struct md_task *t = all.v[(pl->turn + i) % all.n];
		const struct md_node *n = store_get(pl->s, STORE_NODE, t->node.s);
		if (planner_is_serving(pl->s, t) && n && planner_has_node(n))
			vec_push(out, t);
	}
}

struct doctor_order planner_order_in(const struct md_task *t, int verb, struct ip_addr address, uint32_t port)
{
	struct doctor_order o = { .verb = verb, .address = address, .port = (uint16_t)port };
	snprintf(o.container, sizeof(o.container), "%s", t->status.container->container_id);
	return o;
}

char *planner_task_name(const struct md_task *t)
{
	return t->slot ? xasprintf("%s.%llu", t->service_name, (unsigned long long)t->slot) : xstrdup(t->service_name);
}

void planner_inside(struct planner *pl, int kind, const struct md_task *t, struct ip_addr ip, uint32_t port)
{
	CLEAN_FREE char *name = planner_task_name(t);
	planner_add(pl, kind, t->node.s, t->node.s, planner_order_in(t, DOCTOR_OPEN, ip, port),
	            xasprintf("port %u in task %s", port, name))
		->closed = dp_port_fault_of(&t->status.faults, port) == DP_PORT_CLOSED;
}

struct doctor_attempt *planner_listener(struct planner *pl, const struct md_task *t, struct ip_addr ip)
{
	char text[IP_ADDR_TEXT_MAX];
	CLEAN_FREE char *name = planner_task_name(t);
	struct doctor_attempt *a = planner_add(pl, DOCTOR_LISTENER, t->node.s, t->node.s,
	                                       planner_order_in(t, DOCTOR_LISTEN, ip, DOCTOR_TASK_PORT),
	                                       xasprintf("task %s at %s", name, ip_addr_format(&ip, text)));
	a->port = SIZE_MAX;
	return a;
}
