/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/member_ports.h"

#include <netinet/in.h>

#include "control/manager/orchestrator/gate/group.h"
#include "control/manager/store/availability.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/service.h"
#include "dataplane/state/listener.h"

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

/* A task that never came up hands on what it was waiting for. */
static struct dp_listeners inherited(const struct store *s, const struct md_task *t, const struct dp_listeners *newest)
{
	struct store_list tasks = store_tasks_of_service(s, t->service.s);

	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *before = tasks.v[i];
		if (!md_task_same_slot(before, t))
			continue;

		if (before->known && before->status.listens.n)
			return listeners_of(before->status.listens.v, before->status.listens.n);
		return listeners_of(before->awaited.v, before->awaited.n);
	}
	return *newest;
}

/* Leaves the ports that the other member has too. One that has none of them is another program, unless it is a standby. */
static void keep_common(struct dp_listeners *ports, const struct md_task *other, bool same_service)
{
	struct dp_listeners common = { 0 };
	for (size_t i = 0; i < ports->n; i++)
		LIST_EACH(&other->status.listens, const struct md_port, p)
			if (p->target == ports->v[i].port && md_ip_protocol(p->protocol) == ports->v[i].protocol)
				add_port(&common, ports->v[i].protocol, p->target);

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

struct dp_listeners member_ports_of(const struct store *s, const struct md_service *svc, const struct md_task *t,
                                    const struct dp_listeners *newest)
{
	struct dp_listeners ports = { 0 };
	struct md_member_ports named;
	if (md_member_ports_parse(smap_get(&svc->spec.labels, MD_LABEL_MEMBER_PORTS), &named)) {
		for (size_t i = 0; i < named.n; i++)
			add_port(&ports, IPPROTO_TCP, named.v[i]);
		return ports;
	}

	ports = inherited(s, t, newest);
	drop_ports_of_roles(&ports, s, svc, t);
	SIBLINGS_EACH(s, svc, other)
		drop_ports_of_roles(&ports, s, other, t);
	return ports;
}
