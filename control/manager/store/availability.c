/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/availability.h"

#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/nodes/replace.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/listens.h"
#include "control/model/objects/service.h"

bool member_lacks_port(const struct md_task *t, const struct dp_port_state *p)
{
	if (!dp_port_refuses(p->fault) || !md_is_stateful(&t->service_labels))
		return false;

	LIST_EACH(&t->status.listens, const struct md_port, other)
		if (other->target != p->port && md_status_answers(&t->status, other->target))
			return true;
	return false;
}

/* A node of an earlier level reports only the ports of tasks on the cluster's networks, and at most one high port. */
static bool reports_all_ports(const struct store *s, const struct md_task *t)
{
	const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
	return n && n->description.level >= STORE_LEVEL_DATA;
}

/* Any port stands in for a high one that may vary. */
static bool listens_on(const struct store *s, const struct md_task *t, const struct md_port *port)
{
	bool takes_any = md_listen_may_vary(port) || (port->target >= READY_CHOSEN_PORTS && !reports_all_ports(s, t));
	LIST_EACH(&t->status.listens, const struct md_port, p)
		if (takes_any || (p->protocol == port->protocol && p->target == port->target))
			return true;
	return false;
}

/* A UDP socket may be that of a client, so it counts only for a program without TCP ports. */
static uint32_t lacks_awaited(const struct store *s, const struct md_task *t)
{
	if (md_task_awaits_any_port(t) && t->status.listens.n)
		return 0;

	int protocol = MD_PROTO_UDP;
	LIST_EACH(&t->awaited, const struct md_port, p)
		if (p->protocol == MD_PROTO_TCP && p->target)
			protocol = MD_PROTO_TCP;

	LIST_EACH(&t->awaited, const struct md_port, p)
		if (p->protocol == protocol && p->target && !listens_on(s, t, p))
			return p->target;
	return 0;
}

uint32_t member_awaited_port(const struct store *s, const struct md_task *t)
{
	bool starts = !t->known && md_task_wanted(t) && t->status.state >= MD_TASK_STARTING;
	if (!starts || !md_is_stateful(&t->service_labels))
		return 0;
	if (!t->attachments.n && !reports_all_ports(s, t))
		return 0;

	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	struct md_member_ports named;
	if (!svc || !md_member_ports_parse(smap_get(&svc->spec.labels, MD_LABEL_MEMBER_PORTS), &named))
		return lacks_awaited(s, t);

	for (size_t i = 0; i < named.n; i++) {
		const struct md_port port = { .protocol = MD_PROTO_TCP, .target = named.v[i], .published = named.v[i] };
		if (!listens_on(s, t, &port))
			return port.target;
	}
	return 0;
}

const struct dp_port_state *task_ejected(const struct md_task *t)
{
	LIST_EACH(&t->ejected, const struct dp_port_state, p)
		if ((p->fault == DP_PORT_CLOSED && !member_lacks_port(t, p)) || p->fault == DP_PORT_HUNG)
			return p;
	return NULL;
}
enum serving task_serving(const struct md_task *t)
{
	enum serving is = SERVING_WELL;
	if (t->status.state != MD_TASK_RUNNING || t->desired_state > MD_TASK_RUNNING)
		return SERVING_NOT;
	if (t->status.traffic >= MD_TRAFFIC_SERVING ? !t->known : t->endpoint.ports.n > 0)
		return SERVING_NOT;
	if (t->status.last_check == MD_CHECK_KEEPS_FAILING)
		return SERVING_SICK;
	/* A task that wants no clients may well close its port. */
	if (md_task_unready(t))
		return SERVING_UNREADY;
	if (task_ejected(t))
		return SERVING_EJECTED;

	LIST_EACH(&t->status.faults, const struct dp_port_state, p) {
		if (dp_port_fails(p->fault))
			return SERVING_FAILS;
		if (p->fault == DP_PORT_STALLED)
			is = SERVING_STALLED;
	}
	return is;
}

/* While a task is replaced, its slot has two. Returns the one that has come furthest. */
static const struct md_task *best_of_slot(const struct store_list *on_node, const struct md_task *t)
{
	const struct md_task *best = t;
	for (size_t i = 0; i < on_node->n; i++) {
		const struct md_task *o = on_node->v[i];
		if (!ID_EQ(o->service, t->service) || o->slot != t->slot || !md_task_wanted(o))
			continue;

		if (o->status.state > best->status.state ||
		    (o->status.state == best->status.state && md_task_unready(best)))
			best = o;
	}
	return best;
}

static void add_pod(const struct store *s, const struct md_task *t, struct availability *is)
{
	struct store_list on_node = store_tasks_of_node(s, t->node.s);
	for (size_t i = 0; i < on_node.n; i++) {
		if (!md_pod_mates(t, on_node.v[i]) || !md_task_wanted(on_node.v[i]))
			continue;

		const struct md_task *mate = best_of_slot(&on_node, on_node.v[i]);
		if (mate->status.state != MD_TASK_RUNNING)
			is->pod_runs = false;
		if (!is->unready && md_task_unready(mate))
			is->unready = mate;
	}
}

struct availability task_availability(const struct store *s, const struct md_task *t)
{
	const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
	struct availability is = {
		.runs = md_task_wanted(t) && t->status.state == MD_TASK_RUNNING &&
		        t->status.traffic == MD_TRAFFIC_SERVING,
		.present = n && !md_node_absent(n),
		.pod_runs = true,
		.unready = md_task_unready(t) ? t : NULL,
	};
	if (md_pod_name(&t->service_labels))
		add_pod(s, t, &is);

	is.serves = is.runs && is.present && is.pod_runs && !is.unready;
	is.up = is.present && task_up(t);
	is.healthy = is.up && t->status.last_check == MD_CHECK_PASSED;
	return is;
}
