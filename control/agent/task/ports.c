/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/ports.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "control/agent/core/record.h"
#include "control/model/objects/node.h"

/* Managers choose the ports of the routing mesh below these. */
#define FIRST_PORT 49153
#define PORTS 16000
#define TRIES 1000

static bool lacks_number(const struct md_port *p)
{
	return p->mode == MD_PUBLISH_HOST && !p->published;
}

static bool has_port(const struct md_endpoint_spec *e, const struct md_port *p)
{
	for (size_t i = 0; i < e->ports.n; i++)
		if (md_port_key(e->ports.v[i].protocol, e->ports.v[i].published) ==
		    md_port_key(p->protocol, p->published))
			return true;
	return false;
}

/* The machine's own connections have their source ports in the same range. */
static bool has_socket(const struct md_port *p)
{
	struct sockaddr_in any = { .sin_family = AF_INET, .sin_port = htons((uint16_t)p->published) };
	CLEAN_CLOSE int fd =
		socket(AF_INET, (p->protocol == MD_PROTO_UDP ? SOCK_DGRAM : SOCK_STREAM) | SOCK_CLOEXEC, 0);
	return fd >= 0 && bind(fd, (struct sockaddr *)&any, sizeof(any)) && errno == EADDRINUSE;
}

static bool is_taken(const struct agent *a, const struct md_port *p)
{
	char who[96];
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		/* A standalone container keeps its ports for its next run. */
		if ((atask_standalone(t) || t->sm.phase != TK_END) && has_port(&t->rec.task.endpoint, p))
			return true;
	}
	return (a->ops->port_taken && a->ops->port_taken(a->arg, p, who)) || has_socket(p);
}

static int choose(struct agent *a, const struct md_endpoint_spec *e, struct md_port *p, struct mesh_err *err)
{
	struct md_port candidate = *p;
	for (int i = 0; i < TRIES; i++) {
		candidate.published = FIRST_PORT + (uint32_t)mesh_rng_below(&a->rng, PORTS);
		if (has_port(e, &candidate) || is_taken(a, &candidate))
			continue;
		p->published = candidate.published;
		return 0;
	}
	return mesh_fail(err, MESH_E_EXHAUSTED,
	                 "port %u: this node has no free port from %d to %d; name the port to publish", p->target,
	                 FIRST_PORT, FIRST_PORT + PORTS - 1);
}

int agent_ports_choose(struct agent *a, struct md_endpoint_spec *e, struct mesh_err *err)
{
	for (size_t i = 0; i < e->ports.n; i++)
		if (lacks_number(&e->ports.v[i]) && choose(a, e, &e->ports.v[i], err))
			return MESH_E_EXHAUSTED;
	return 0;
}

int atask_ports_choose(struct atask *t, struct mesh_err *err)
{
	struct md_task *task = &t->rec.task;
	size_t before = t->rec.chosen.ports.n;
	for (size_t i = 0; i < task->endpoint.ports.n; i++) {
		struct md_port *p = &task->endpoint.ports.v[i];
		if (!lacks_number(p))
			continue;
		if (choose(t->a, &task->endpoint, p, err))
			return MESH_E_EXHAUSTED;
		sch_copy(&md_port_schema, LIST_ADD(&t->rec.chosen.ports), p);
	}
	if (t->rec.chosen.ports.n == before)
		return 0;
	atask_save(t);
	return 0;
}

void atask_ports_report(struct atask *t)
{
	const struct md_endpoint_spec *e = &t->rec.task.endpoint;
	struct md_port_status *s = &t->rec.task.status.ports;
	sch_clear(&md_task_status_schema, &(struct md_task_status){ .ports = *s });
	*s = (struct md_port_status){ 0 };
	for (size_t i = 0; i < e->ports.n; i++)
		if (e->ports.v[i].mode == MD_PUBLISH_HOST)
			sch_copy(&md_port_schema, LIST_ADD(&s->ports), &e->ports.v[i]);
}

void agent_ports_describe(const struct agent *a, struct md_node_description *out)
{
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (!atask_active(t) || t->rec.ended) /* "die" is reported before its phase ends */
			continue;
		const struct md_endpoint_spec *held = atask_standalone(t) ? &t->rec.task.endpoint : &t->rec.chosen;
		LIST_EACH(&held->ports, const struct md_port, p) {
			struct md_host_port *h = LIST_ADD(&out->host_ports);
			*h = (struct md_host_port){ .port = p->published,
				                    .protocol = p->protocol ? p->protocol : MD_PROTO_TCP,
				                    .process = xasprintf("container '%.60s'", t->name),
				                    .address = xstrdup(p->host_ip) };
		}
	}
}
