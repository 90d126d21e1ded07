/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/engine/standalone_networks.h"

#include <stdio.h>

#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/core/overlays.h"
#include "control/agent/standalone/networks.h"
#include "control/api/swarm/view.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"

struct on {
	struct jw *w;
	const struct md_network *n;
	struct agent *agent;
	bool used;
};

static bool write_container(void *arg, const struct agent_container *c)
{
	struct on *on = arg;
	char id[65];
	for (size_t i = 0; c->pid > 0 && i < c->task->attachments.n; i++) {
		const struct md_attachment *at = &c->task->attachments.v[i];
		struct ip_addr ip;
		const struct md_network_config *given = md_task_network(c->task, at->network.s);
		uint8_t mac[6] = { 0 };
		char text[18];
		if (!streq(at->network.s, on->n->meta.id) || !at->addresses.n)
			continue;
		const char *first = at->addresses.v[0], *last = at->addresses.v[at->addresses.n - 1];
		CLEAN_FREE char *v4 = md_addr4(first);
		if (ip_addr_parse(v4, &ip, NULL) == 0)
			dp_mac_of(&ip, mac);
		dp_mac_format(mac, text);
		jw_kopen(on->w, c->id, '{');
		jw_kstr(on->w, "Name", c->name);
		agent_endpoint_id(c->task, at, id);
		jw_kstr(on->w, "EndpointID", id);
		jw_kstr(on->w, "MacAddress", given && given->mac ? given->mac : md_has_parents_mac(at) ? "" : text);
		jw_kstr(on->w, "IPv4Address", strchr(first, ':') ? "" : first);
		jw_kstr(on->w, "IPv6Address", strchr(last, ':') ? last : "");
		jw_close(on->w, '}');
	}
	return true;
}

void view_standalone_network(struct jw *w, struct agent *a, const struct md_network *n, bool containers)
{
	const struct md_network_spec *sp = &n->spec;
	struct on on = { .w = w, .n = n };
	char id[65];
	agent_network_id(n, id);
	jw_open(w, '{');
	jw_kstr(w, "Name", sp->name);
	jw_kstr(w, "Id", id);
	jw_ktime(w, "Created", n->meta.created_at);
	jw_kstr(w, "Scope", "local");
	jw_kstr(w, "Driver", sp->driver.name);
	jw_kbool(w, "EnableIPv4", true);
	jw_kbool(w, "EnableIPv6", sp->ipv6_enabled);
	jw_kopen(w, "IPAM", '{');
	jw_kstr(w, "Driver", "default");
	jw_key(w, "Options");
	if (sp->ipam && sp->ipam->driver.options.n)
		jw_map(w, &sp->ipam->driver.options);
	else
		jw_null(w);
	jw_kopen(w, "Config", '[');
	const struct md_ipam_options *ipam = n->ipam.configs.n || !sp->ipam ? &n->ipam : sp->ipam;
	for (size_t i = 0; i < ipam->configs.n; i++)
		md_json_write(w, &md_ipam_config_schema, &ipam->configs.v[i]);
	jw_close(w, ']');
	jw_close(w, '}');
	jw_kbool(w, "Internal", sp->internal);
	jw_kbool(w, "Attachable", sp->attachable);
	jw_kbool(w, "Ingress", false);
	view_network_config(w, sp);
	jw_kopen(w, "Containers", '{');
	if (containers)
		agent_each_container(a, false, write_container, &on);
	jw_close(w, '}');
	jw_kmap(w, "Options", &sp->driver.options);
	jw_kmap(w, "Labels", &sp->labels);
	jw_close(w, '}');
}

static void write_containers(void *arg)
{
	struct on *on = arg;
	jw_open(on->w, '{');
	agent_each_container(on->agent, false, write_container, on);
	jw_close(on->w, '}');
}

void view_overlay(struct jw *w, struct agent *a, const struct md_network *n, bool containers)
{
	struct on on = { .w = w, .n = n, .agent = a };
	jw_open(w, '{');
	view_network_members(w, n, containers ? write_containers : NULL, &on);
	jw_close(w, '}');
}

const struct md_network *worker_overlay(struct api *a, const char *ref)
{
	return api_agent(a) && !a->ops->store(a->arg) ? agent_find_overlay(api_agent(a), ref) : NULL;
}

static bool look_used(void *arg, const struct agent_container *c)
{
	struct on *on = arg;
	for (size_t i = 0; i < c->task->spec.networks.n; i++)
		on->used = on->used || streq(c->task->spec.networks.v[i].target, on->n->meta.id);
	for (size_t i = 0; i < c->task->attachments.n; i++)
		on->used = on->used || streq(c->task->attachments.v[i].network.s, on->n->meta.id);
	return !on->used;
}

bool standalone_network_used(struct agent *a, const struct md_network *n)
{
	struct on on = { .n = n };
	agent_each_container(a, true, look_used, &on);
	return on.used;
}

bool network_name_of(struct api *a, const char *id, struct network_name *out)
{
	struct agent *agent = api_agent(a);
	struct store *s = a->ops->store(a->arg);
	const struct md_network *own = agent && *id ? agent_find_network(agent, id) : NULL;
	const struct md_network *n = own ? own : s ? store_get(s, STORE_NETWORK, id) : NULL;
	const char *name = n ? n->spec.name : agent ? agent_overlay_name(agent, id) : NULL;
	out->name = name ? name : id;
	out->gateway =
		own && own->ipam.configs.n && own->ipam.configs.v[0].gateway ? own->ipam.configs.v[0].gateway : "";
	if (own)
		agent_network_id(own, out->id);
	else
		snprintf(out->id, sizeof(out->id), "%s", id);
	return name != NULL;
}
