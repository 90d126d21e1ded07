/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/refusals/describe.h"

#include <netinet/in.h>

#include "dataplane/node/peer.h"

void describe_services(const struct node *node, struct keyed_services *out)
{
	MAP_FOREACH(&node->desired.services, e) {
		const struct dp_service *s = e->value;
		vec_push(out, ((struct keyed_service){ plan_service_key(&s->id, &s->network), s }));
	}
}

static const struct dp_service *service_of(const struct keyed_services *services, uint64_t key)
{
	VEC_EACH(services, const struct keyed_service, s)
		if (s->key == key)
			return s->service;
	return NULL;
}

static char *protocol_text(uint8_t protocol)
{
	if (protocol == IPPROTO_TCP || protocol == IPPROTO_UDP || protocol == IPPROTO_SCTP)
		return xstrdup(plan_proto_text(protocol));
	if (protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6)
		return xstrdup("icmp");
	return xasprintf("ip %u", protocol);
}

static char *label_rule(const char *label, const char *service)
{
	return service ? xasprintf("%s of %s", label, service) : xstrdup(label);
}

/* On the ingress network a service is as closed as on its own, so that network is not named. */
static char *rule_text(const struct refusal *r, const struct dp_network *net)
{
	if (streq(r->reason, "allow_to"))
		return label_rule("mesh.allow.to", r->service);
	if (streq(r->reason, "allow_from"))
		return label_rule("mesh.allow.from", r->to_service);
	if (net && net->closed)
		return xasprintf("mesh.default=deny of network %s", net->name);
	return xstrdup("mesh.default=deny");
}

static void describe_task(const struct node *node, const struct dp_network *net, const struct ip_addr *ip,
                          struct refusal *out)
{
	const struct dp_endpoint *e = net ? peer_endpoint_at(node, net, ip) : NULL;
	const struct dp_task *here = e ? NULL : peer_task_here(node, ip);

	if (here)
		e = peer_endpoint(node, &here->id, &(network_id){ 0 });
	if (e && e->names.n)
		out->task = peer_short_name(e->names.v[0]);
	if (e || here)
		out->task_id = xstrdup(e ? e->task.s : here->id.s);
}

void describe_refusal(const struct node *node, const struct keyed_services *services, const struct ebpf_refusal *r,
                      struct refusal *out)
{
	const struct dp_service *from = service_of(services, r->from_service);
	const struct dp_service *to = service_of(services, r->to_service);
	char text[IP_ADDR_TEXT_MAX];

	out->outside = r->client;
	out->service = from ? xstrdup(from->name) : NULL;
	out->to_service = to ? xstrdup(to->name) : NULL;
	out->reason = xstrdup(r->reason);
	if (ip_addr_is_none(&r->to))
		return;

	const struct dp_network *net =
		from ? map_get(&node->desired.networks, from->network.s) : peer_network_of(node, &r->from);
	if (!r->client)
		describe_task(node, net, &r->from, out);
	out->from = xstrdup(ip_addr_format(&r->from, text));
	out->to = xstrdup(ip_addr_format(&r->to, text));
	out->port = r->port;
	out->protocol = protocol_text(r->protocol);
	out->rule = rule_text(out, net);
}
