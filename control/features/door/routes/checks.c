/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/checks.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/features/door/routes/port.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

bool route_checks_due(const struct md_service *svc)
{
	int state = svc->update_status ? svc->update_status->state : MD_UPDATE_NONE;
	if (state == MD_UPDATE_NONE || state == MD_UPDATE_COMPLETED || state == MD_UPDATE_ROLLBACK_COMPLETED)
		return false;

	return md_http_any_has(&svc->spec.labels, DOOR_BACKEND_TLS) || md_http_any_has(&svc->spec.labels, "protocol");
}

static bool is_checked_by_its_node(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	if (t->status.state != MD_TASK_RUNNING || !t->status.ingress_ports)
		return false;
	if (route_task_labels(svc, t) != &svc->spec.labels)
		return false;

	const struct md_node *node = store_get(s, STORE_NODE, t->node.s);
	if (!node)
		return false;

	/* A node whose proxy does not work would hold the update up for a fault that is not the task's. */
	return node->proxy_addr && streq(node->description.proxy_problem, "");
}

/* Returns 0 if the route needs no handshake with the task, or has had it. */
static uint32_t unchecked_port(const struct store *s, const struct md_service *svc, const struct md_http *h,
                               const struct md_task *t)
{
	if (h->protocol != DOOR_H2C && !smap_get(&h->options, DOOR_BACKEND_TLS))
		return 0;

	uint32_t port = h->name && h->port ? h->port : route_task_port(s, svc, t);
	if (!route_task_accepts(t, port))
		return 0;

	CLEAN_FREE char *word = xasprintf(" " DOOR_CHECKED, port);
	return strstr(t->status.ingress_ports, word) ? 0 : port;
}

void route_put_checks(const struct store *s, const struct md_service *svc, const struct md_http *h,
                      struct door_route *r)
{
	if (!route_checks_due(svc))
		return;

	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!is_checked_by_its_node(s, svc, t))
			continue;

		uint32_t port = unchecked_port(s, svc, h, t);
		if (!port)
			continue;

		struct door_check *c = LIST_ADD(&r->checks);
		mesh_id_set(c->task.s, t->meta.id);
		c->port = port;
	}
}

static char *advice(const struct md_http *h, uint32_t port)
{
	if (!smap_get(&h->options, DOOR_BACKEND_TLS))
		return xasprintf(
			"the front door gets no HTTP/2 connection at port %u; check that it speaks HTTP/2 without "
			"TLS, as " MD_LABEL_HTTP_PROTOCOL " says",
			port);
	return xasprintf(
		"the front door gets no TLS connection at port %u; check that it speaks %s, with a certificate "
		"that fits the labels " MD_LABEL_HTTP DOOR_BACKEND_TLS "*",
		port, h->protocol == DOOR_H2C ? "HTTP/2 inside TLS" : "TLS");
}

static char *first_unchecked(const struct store *s, const struct md_service *svc, const struct md_http *all,
                             const struct md_task *t)
{
	MD_HTTP_EACH(all, h) {
		uint32_t port = unchecked_port(s, svc, h, t);
		if (port)
			return advice(h, port);
	}
	return NULL;
}

char *route_task_unchecked(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	if (!route_checks_due(svc) || !is_checked_by_its_node(s, svc, t))
		return NULL;

	struct md_http all;
	char *why = NULL;
	if (md_http_parse(&svc->spec.labels, &all, NULL) == 0)
		why = first_unchecked(s, svc, &all, t);
	md_http_fini(&all);
	return why;
}
