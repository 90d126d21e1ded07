/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/member_ports.h"

#include <netinet/in.h>

#include "control/manager/orchestrator/gate/group.h"
#include "control/manager/orchestrator/step/update_config.h"
#include "control/manager/store/availability.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/listens.h"
#include "control/model/objects/service.h"

static void add_port(struct dp_listeners *l, int protocol, uint32_t port)
{
	if (l->n < DP_LISTENERS_MAX && port && port != PORT_PROXY_PORT)
		l->v[l->n++] = (struct dp_listener){ (uint16_t)protocol, (uint16_t)port };
}

static struct dp_listeners listeners_of(const struct md_port *ports, size_t n)
{
	struct dp_listeners l = { 0 };
	for (size_t i = 0; i < n; i++)
		add_port(&l, md_ip_protocol(ports[i].protocol), ports[i].target);
	return l;
}

/* Returns NULL if the port is not among the n. */
static const struct md_port *find_port(const struct md_port *v, size_t n, const struct dp_listener *port)
{
	for (size_t i = 0; i < n; i++)
		if (v[i].target == port->port && md_ip_protocol(v[i].protocol) == port->protocol)
			return &v[i];
	return NULL;
}

static struct dp_listeners common_ports(const struct dp_listeners *ports, const struct md_task *other)
{
	struct dp_listeners common = { 0 };
	for (size_t i = 0; i < ports->n; i++)
		if (find_port(other->status.listens.v, other->status.listens.n, &ports->v[i]))
			common.v[common.n++] = ports->v[i];
	return common;
}

/* ---- earlier tasks ---- */

/* These are the newest tasks of their kind. Each may be NULL. */
struct earlier_tasks {
	const struct md_task *of_slot;
	const struct md_task *of_spec; /* It has been up. */
	const struct md_task *of_both;
};

/* A stack's rollback gives an earlier spec a new version. */
static bool has_same_spec(const struct md_task *a, const struct md_task *b)
{
	return a->spec_version.index == b->spec_version.index || sch_equal(&md_task_spec_schema, &a->spec, &b->spec);
}

static struct earlier_tasks earlier_tasks_of(const struct store *s, const struct md_task *t)
{
	struct store_list tasks = store_tasks_of_service(s, t->service.s);
	struct earlier_tasks found = { 0 };

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *other = tasks.v[i];
		bool same_slot = md_task_same_slot(other, t);
		bool same_spec = has_same_spec(other, t);

		if (same_slot)
			found.of_slot = other;
		if (same_spec && other->known)
			found.of_spec = other;
		if (same_slot && same_spec)
			found.of_both = other;
	}
	return found;
}

/* A task that never came up hands on what it was waiting for. */
static struct dp_listeners handed_on(const struct md_task *before)
{
	if (before->known && before->status.listens.n)
		return listeners_of(before->status.listens.v, before->status.listens.n);
	return listeners_of(before->awaited.v, before->awaited.n);
}

struct inherited {
	struct dp_listeners ports;
	bool of_other_slot;
	bool one_suffices; /* It is not known which of them the task's spec has. */
};

static struct inherited inherit(const struct store *s, const struct md_service *svc, const struct md_task *t,
                                const struct dp_listeners *newest)
{
	const struct earlier_tasks earlier = earlier_tasks_of(s, t);
	bool rolls_back = update_rolls_back(svc);
	/* An update may return to an earlier spec too. */
	bool returns = rolls_back || (earlier.of_both && earlier.of_both->known);
	const struct md_task *before = returns ? earlier.of_both : earlier.of_slot;
	if (before)
		return (struct inherited){ handed_on(before),
			                   .one_suffices = !before->known && md_task_awaits_any_port(before) };

	struct inherited from = { .ports = earlier.of_slot ? handed_on(earlier.of_slot) : *newest,
		                  .of_other_slot = !earlier.of_slot };
	if (rolls_back && earlier.of_spec)
		from.ports = common_ports(&from.ports, earlier.of_spec);
	else if (rolls_back)
		from.one_suffices = true;
	return from;
}

/* ---- ports that differ between tasks ---- */

/* Leaves the ports that the other member has too. One that has none of them is another program, unless it is a standby. */
static void keep_common(struct dp_listeners *ports, const struct md_task *other, bool same_service)
{
	struct dp_listeners common = common_ports(ports, other);
	bool is_standby = !other->status.listens.n && (same_service || md_task_unready(other));
	if (common.n || is_standby)
		*ports = common;
}

/* A port that not all members have belongs to a role, such as that of ZooKeeper's leader. */
static void drop_ports_of_roles(struct dp_listeners *ports, const struct store *s, const struct md_service *of,
                                const struct md_task *t)
{
	struct store_list tasks = store_tasks_of_service(s, of->meta.id);
	bool same_service = streq(of->meta.id, t->service.s);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *other = tasks.v[i];
		if (task_up(other) && !(same_service && md_task_same_slot(other, t)))
			keep_common(ports, other, same_service);
	}
}

static bool is_marked(const struct md_port *p)
{
	return p && p->published;
}

/* Does the spec publish the port, does the image expose it, or have two tasks had it? */
static bool is_fixed(const struct store *s, const struct md_task *t, const struct dp_listener *port, bool in_two_slots)
{
	if (find_port(t->endpoint.ports.v, t->endpoint.ports.n, port))
		return true;

	struct store_list tasks = store_tasks_of_service(s, t->service.s);
	const struct md_task *first = NULL;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *other = tasks.v[i];
		const struct md_port *had = find_port(other->status.listens.v, other->status.listens.n, port);
		if (is_marked(had) || is_marked(find_port(other->awaited.v, other->awaited.n, port)))
			return true;
		if (!had)
			continue;

		if (first && !(in_two_slots && md_task_same_slot(first, other)))
			return true;
		first = other;
	}
	return false;
}

static bool is_on_host_network(const struct md_task *t)
{
	LIST_EACH(&t->spec.networks, const struct md_network_config, on)
		if (streq(on->target, "host"))
			return true;
	return false;
}

/* ---- the awaited ports ---- */

static void await_fixed(struct md_task *t, int protocol, uint32_t port)
{
	*LIST_ADD(&t->awaited) = (struct md_port){ .protocol = protocol == IPPROTO_UDP ? MD_PROTO_UDP : MD_PROTO_TCP,
		                                   .target = port,
		                                   .published = port >= READY_CHOSEN_PORTS ? port : 0 };
}

static void await_inherited(const struct store *s, struct md_task *t, const struct inherited *from)
{
	/* Members on the host's network may have a port for each slot, so that they can share a node. */
	bool may_be_of_slot = from->of_other_slot && is_on_host_network(t);
	/* Two tasks of a slot may both have seen the port of another program in their pod. */
	bool in_two_slots = may_be_of_slot || md_pod_name(&t->service_labels);
	uint32_t varying = 0;

	for (size_t i = 0; i < from->ports.n; i++) {
		const struct dp_listener *p = &from->ports.v[i];
		bool is_high = p->port >= READY_CHOSEN_PORTS;
		if ((!is_high && !may_be_of_slot) || is_fixed(s, t, p, in_two_slots))
			await_fixed(t, p->protocol, p->port);
		else if (is_high)
			varying = p->port;
	}

	if (varying && !t->awaited.n)
		*LIST_ADD(&t->awaited) = (struct md_port){ .protocol = MD_PROTO_TCP, .target = varying };
	if (from->one_suffices && t->awaited.n)
		(void)LIST_ADD(&t->awaited); /* Target 0 stands for any port. */
}

void member_ports_await(const struct store *s, const struct md_service *svc, struct md_task *t,
                        const struct dp_listeners *newest)
{
	struct md_member_ports named;
	if (md_member_ports_parse(smap_get(&svc->spec.labels, MD_LABEL_MEMBER_PORTS), &named)) {
		for (size_t i = 0; i < named.n; i++)
			await_fixed(t, IPPROTO_TCP, named.v[i]);
		return;
	}

	struct inherited from = inherit(s, svc, t, newest);
	drop_ports_of_roles(&from.ports, s, svc, t);
	SIBLINGS_EACH(s, svc, other)
		drop_ports_of_roles(&from.ports, s, other, t);
	await_inherited(s, t, &from);
}
