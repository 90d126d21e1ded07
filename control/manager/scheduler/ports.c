/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Host-mode ports: which are taken on a node, and by whom. */
#include <stdio.h>

#include "control/manager/scheduler/nodes.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task.h"

void sched_published_by(struct sched *s, sched_publisher_fn who, void *arg)
{
	s->publisher = who;
	s->publisher_arg = arg;
}

/* On the host network the program opens the port itself. A listener on the node may be the task's predecessor then. */
static bool on_host_network(const struct md_task *t)
{
	for (size_t i = 0; i < t->spec.networks.n; i++)
		if (streq(t->spec.networks.v[i].target, "host"))
			return true;
	return false;
}

/* Who has the port, as text; false when it is free. */
static bool is_taken(const struct sched *s, const struct snode *n, uint32_t key, bool host_network, char who[96])
{
	const char *service = s->publisher ? s->publisher(s->publisher_arg, key) : NULL;
	if (service) {
		snprintf(who, 96, "service '%.64s'", service);
		return true;
	}
	for (size_t j = 0; j < n->ports.len; j++)
		if (n->ports.data[j] == key) {
			snprintf(who, 96, "another task");
			return true;
		}
	const struct md_host_port *h = host_network ? NULL : md_host_port_find(&n->node->description, key);
	if (h)
		snprintf(who, 96, "%.64s of the host", h->process && *h->process ? h->process : "a process");
	return h != NULL;
}

const struct md_port *ports_taken(const struct sched *s, const struct md_task *t, const struct snode *n, char who[96])
{
	LIST_EACH(&t->endpoint.ports, const struct md_port, p) {
		uint32_t key = md_port_key(p->protocol, p->published);
		if (p->mode == MD_PUBLISH_HOST && p->published && is_taken(s, n, key, on_host_network(t), who))
			return p;
	}
	return NULL;
}
