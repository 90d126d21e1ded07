/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/addresses/findings.h"

#include "control/doctor/planner.h"
#include "control/model/labels/labels.h"
#include "control/model/network/address.h"
#include "control/model/labels/egress.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "dataplane/state/egress.h"

/* The service's address of one protocol; NULL: it names none. */
static const char *address_of(struct inquiry *q, bool six)
{
	const struct dp_egress e = md_egress_of(&q->service->spec.labels);
	char text[IP_ADDR_TEXT_MAX];
	return ip_addr_is_none(&e.by[six]) ? NULL : why_text(q, "%s", ip_addr_format(&e.by[six], text));
}

/* a may be NULL. NULL: no node passes packets of tasks on. */
static const struct md_node *holder_of(const struct inquiry *q, const struct md_address *a)
{
	const struct md_node *n = a ? store_get(q->s, STORE_NODE, a->holder.s) : NULL;
	const struct dp_address_status *st = n && !md_node_absent(n) ? md_address_status(n, a) : NULL;
	return st && st->state == DP_ADDRESS_HELD ? n : NULL;
}

static void assess_tasks(struct inquiry *q, const struct md_address *a)
{
	for (size_t i = 0; i < q->running.len; i++) {
		const struct md_task *t = q->running.data[i];
		if (!md_egress_names(&t->service_labels, a->addr)) {
			finding_mend(why_add(q, FINDING_WARNING, FOUND_EGRESS, "%s does not leave from %s yet",
			                     why_task_name(q, t), a->addr),
			             "let the update finish: mesh.egress holds for new tasks");
			return;
		}
		if (a->senders.n == EGRESS_SENDERS_MAX && !strs_has(&a->senders, t->node.s)) {
			finding_mend(why_add(q, FINDING_ERROR, FOUND_EGRESS,
			                     "%s has no outbound access: other nodes have all ports of %s",
			                     why_task_name(q, t), a->addr),
			             "run the tasks that leave from it on %d nodes at most", EGRESS_SENDERS_MAX);
			return;
		}
	}
}

void why_assess_egress(struct inquiry *q)
{
	for (int six = 0; six < 2 && q->running.len; six++) {
		const char *addr = address_of(q, six);
		if (!addr)
			continue;
		const struct md_address *a = store_by_name(q->s, STORE_ADDRESS, addr);
		if (a && holder_of(q, a)) {
			assess_tasks(q, a);
			continue;
		}
		struct finding *f = why_add(
			q, FINDING_ERROR, FOUND_EGRESS, "its tasks have no outbound access: %s (mesh.egress) %s", addr,
			a ? "is on no node that passes their packets on" : "is no address of the cluster");
		finding_mend(f, "%s", a ? "see what keeps each node from the address" : "create it again");
		finding_command(f, "meshctl address %s %s", a ? "inspect" : "create", addr);
	}
}

void why_tell_egress(struct inquiry *q)
{
	for (int six = 0; six < 2; six++) {
		const char *addr = address_of(q, six);
		const struct md_node *n = addr ? holder_of(q, store_by_name(q->s, STORE_ADDRESS, addr)) : NULL;
		const char *only = six ? ", and not by IPv4" : ", and not by IPv6";
		if (n)
			strs_add(&q->out->traffic,
			         why_text(q, "its tasks reach the outside from %s through %s%s (mesh.egress)", addr,
			                  md_node_name(n), address_of(q, !six) ? "" : only));
	}
}

/* One task of each node is enough: all of them share the way to the holder. */
static void plan_echoes(struct planner *pl, const struct md_service *v, const struct ip_addr *ip, size_t *spent)
{
	char text[IP_ADDR_TEXT_MAX];
	const struct md_address *a = store_by_name(pl->s, STORE_ADDRESS, ip_addr_format(ip, text));
	const struct md_node *holder = a ? store_get(pl->s, STORE_NODE, a->holder.s) : NULL;
	if (!holder || smap_get(&v->spec.labels, MD_LABEL_ALLOW_TO) || planner_may_sleep(v))
		return;

	CLEAN_VEC struct planner_tasks tasks = { 0 };
	CLEAN_STRS struct str_list nodes = { 0 };
	strs_add(&nodes, a->holder.s);
	planner_serving(pl, v, &tasks);
	for (size_t i = 0; i < tasks.len; i++) {
		const struct md_task *t = tasks.data[i];
		if (strs_has(&nodes, t->node.s) || !md_egress_names(&t->service_labels, a->addr))
			continue;
		if (nodes.n == 1 &&
		    !planner_spend(pl, planner_check(pl, v, xasprintf("egress address %s", text)), spent))
			return;
		CLEAN_FREE char *name = planner_task_name(t);
		strs_add(&nodes, t->node.s);
		planner_add(pl, DOCTOR_EGRESS, t->node.s, a->holder.s,
		            planner_order_in(t, DOCTOR_ECHO, egress_echo(!ip_addr_is_v4(ip)), EGRESS_ECHO_PORT),
		            xasprintf("the outside from %s, in task %s,", text, name))
			->port = SIZE_MAX;
	}
}

void doctor_plan_egress(struct planner *pl)
{
	size_t spent = 0;
	for (size_t i = 0; i < pl->services.len; i++) {
		const struct md_service *v = planner_service(pl, i);
		const struct dp_egress e = md_egress_of(&v->spec.labels);
		for (size_t k = 0; k < ARRAY_SIZE(e.by); k++)
			if (!ip_addr_is_none(&e.by[k]))
				plan_echoes(pl, v, &e.by[k], &spent);
	}
}
