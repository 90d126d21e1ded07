/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Ports of containers, as inspections and lists show them. */
#include <stdio.h>
#include <stdlib.h>

#include "base/core/mem.h"
#include "control/api/engine/containers.h"
#include "control/model/container/host_config.h"

static const char *proto(const struct md_port *p)
{
	return p->protocol ? md_protocol_names.names[p->protocol] : "tcp";
}

void view_port_bindings(struct jw *w, const char *key, const struct md_endpoint_spec *e, const struct str_list *exposed)
{
	CLEAN_STRS struct str_list said = { 0 };
	char port[32];
	jw_kopen(w, key, '{');
	for (size_t i = 0; i < e->ports.n; i++) {
		const struct md_port *p = &e->ports.v[i];
		snprintf(port, sizeof(port), "%u/%s", p->target, proto(p));
		if (p->mode != MD_PUBLISH_HOST || strs_has(&said, port))
			continue;
		strs_add(&said, port);
		jw_kopen(w, port, '[');
		for (size_t k = i; k < e->ports.n; k++) {
			const struct md_port *q = &e->ports.v[k];
			if (q->target != p->target || q->protocol != p->protocol || q->mode != MD_PUBLISH_HOST)
				continue;
			snprintf(port, sizeof(port), "%u", q->published ? q->published : q->target);
			jw_open(w, '{');
			jw_kstr(w, "HostIp", q->host_ip ? q->host_ip : "0.0.0.0");
			jw_kstr(w, "HostPort", port);
			jw_close(w, '}');
		}
		jw_close(w, ']');
	}
	for (size_t i = 0; exposed && i < exposed->n; i++)
		if (!strs_has(&said, exposed->v[i]))
			jw_kraw(w, exposed->v[i], "null");
	jw_close(w, '}');
}

static bool is_published(const struct md_port_status *e, int port, const char *type)
{
	for (size_t i = 0; i < e->ports.n; i++)
		if ((int)e->ports.v[i].target == port && streq(proto(&e->ports.v[i]), type))
			return true;
	return false;
}

void view_container_ports(struct jw *w, const struct agent_container *c, const struct image *im)
{
	const struct md_port_status *e = &c->task->status.ports;
	CLEAN_STRS struct str_list exposed = { 0 };
	md_exposed_ports(c->task, im ? &im->config.exposed : NULL, &exposed);
	jw_kopen(w, "Ports", '[');
	for (size_t i = 0; c->pid > 0 && i < exposed.n; i++) {
		const char *text = exposed.v[i], *type = strchr(text, '/') + 1;
		int port = atoi(text);
		if (is_published(e, port, type))
			continue;
		jw_open(w, '{');
		jw_kint(w, "PrivatePort", port);
		jw_kstr(w, "Type", type);
		jw_close(w, '}');
	}
	for (size_t i = 0; c->pid > 0 && i < e->ports.n; i++) {
		const struct md_port *p = &e->ports.v[i];
		jw_open(w, '{');
		jw_kstr(w, "IP", p->host_ip ? p->host_ip : "0.0.0.0");
		jw_kint(w, "PrivatePort", p->target);
		jw_kint(w, "PublicPort", p->published);
		jw_kstr(w, "Type", proto(p));
		jw_close(w, '}');
	}
	jw_close(w, ']');
}
