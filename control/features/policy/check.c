/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/policy/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/core/mem.h"
#include "control/features/policy/rules.h"
#include "control/manager/exposure/inside.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/peers.h"
#include "control/model/network/address.h"
#include "control/model/labels/labels.h"
#include "control/model/network/lan.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

/* "outside" stands for everybody there, so it is an address that no narrower range has. */
static const struct ip_addr anybody = { .b = { 0x40, [15] = 1 } };

/* ---- ends ------------------------------------------------------------------------------------------------- */

/* The address as the objects have it, if the network has it. */
static bool on_subnet(const struct md_network *n, const struct ip_addr *ip, struct ip_addr *v4)
{
	struct ip_addr subnet, net6;
	unsigned bits;
	*v4 = *ip;
	if (!n->ipam.configs.n || ip_addr_parse(n->ipam.configs.v[0].subnet, &subnet, &bits))
		return false;
	if (!ip_addr_is_v4(ip) &&
	    (ip_addr_parse_net6(md_network_subnet6(n), &net6, NULL) || !ip_addr_from6(&net6, ip, v4)))
		return false;
	return ip_addr_same_prefix(&subnet, v4, 96 + bits);
}

/* addr: "10.0.1.5/24" */
static bool is_at(const char *addr, const struct ip_addr *ip)
{
	struct ip_addr a;
	CLEAN_FREE char *v4 = addr ? md_addr4(addr) : NULL;
	return v4 && !ip_addr_parse(v4, &a, NULL) && !memcmp(&a, ip, sizeof(a));
}

static bool find_vip(const struct store *s, const struct ip_addr *ip, struct policy_end *end)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		for (size_t i = 0; i < svc->endpoint.vips.n; i++)
			if (streq(svc->endpoint.vips.v[i].network.s, end->network->meta.id) &&
			    is_at(svc->endpoint.vips.v[i].addr, ip)) {
				end->service = svc;
				return true;
			}
	return false;
}

static bool find_task(const struct store *s, const struct ip_addr *ip, struct policy_end *end)
{
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		LIST_EACH(&t->attachments, const struct md_attachment, a) {
			if (!md_task_ended(t) && streq(a->network.s, end->network->meta.id) && a->addresses.n &&
			    is_at(a->addresses.v[0], ip)) {
				end->service = store_get(s, STORE_SERVICE, t->service.s);
				end->task = true;
				return true;
			}
		}
	return false;
}

static bool find_peer(const struct store *s, const struct ip_addr *ip, struct policy_end *end)
{
	STORE_EACH(s, STORE_PEER, struct md_peer, p)
		LIST_EACH(&p->grants, const struct md_grant, g)
			if (md_grant_fits(g, end->network) && is_at(g->addr, ip)) {
				end->peer = p;
				return true;
			}
	return false;
}

static int end_at(const struct store *s, const char *text, const struct ip_addr *ip, struct policy_end *end,
                  struct mesh_err *err)
{
	struct ip_addr v4;
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (!end->network && on_subnet(n, ip, &v4))
			end->network = n;
	if (!end->network) {
		end->outside = *ip;
		return 0;
	}
	(void)on_subnet(end->network, ip, &v4);
	if (find_vip(s, &v4, end) || find_task(s, &v4, end) || find_peer(s, &v4, end))
		return 0;
	return mesh_fail(err, MESH_E_NOT_FOUND, "%s: no service or task of network '%s' has this address", text,
	                 end->network->spec.name);
}

/* Cuts ":PORT" off text, and the brackets of an IPv6 address. */
static int cut_port(char *text, uint32_t *port, struct mesh_err *err)
{
	struct ip_addr ip;
	char *close = *text == '[' ? strchr(text, ']') : NULL, *colon = strrchr(close ? close : text, ':'), *end = NULL;
	bool bare = !close && ip_addr_parse(text, &ip, NULL) == 0;
	if (colon && !bare) {
		unsigned long v = colon[1] >= '0' && colon[1] <= '9' ? strtoul(colon + 1, &end, 10) : 0;
		if (!end || *end || !v || v > 65535)
			return mesh_fail(err, MESH_E_INVALID, "%.80s: '%.16s' is no port of 1 to 65535", text,
			                 colon + 1);
		*colon = '\0';
		*port = (uint32_t)v;
	}
	if (close) {
		*close = '\0';
		memmove(text, text + 1, strlen(text));
	}
	return 0;
}

bool policy_end_is_address(const struct policy_end *end)
{
	return !ip_addr_is_none(&end->outside) && memcmp(&end->outside, &anybody, sizeof(anybody)) != 0;
}

struct policy_end policy_end_of_host(const char *host)
{
	struct policy_end end = { .outside = anybody };
	snprintf(end.host, sizeof(end.host), "%s", host);
	return end;
}

/* Is host the name, or the name with that of the network after it? */
static bool is_name_on(const char *host, const char *name, const struct md_network *net)
{
	size_t n = name ? strlen(name) : 0;
	if (!n || strncasecmp(host, name, n) != 0)
		return false;
	return !host[n] || (host[n] == '.' && strcasecmp(host + n + 1, net->spec.name) == 0);
}

static bool is_below(const char *host, const char *wildcard)
{
	size_t n = strlen(host), suffix = strlen(wildcard) - 1;
	return starts_with(wildcard, "*.") && n > suffix && !strcasecmp(host + n - suffix, wildcard + 1);
}

static bool answers_to(const struct md_service *svc, const struct md_network *net, const char *host)
{
	for (size_t i = 0; i < svc->spec.task.networks.n; i++) {
		const struct str_list *aliases = &svc->spec.task.networks.v[i].aliases;
		if (!streq(svc->spec.task.networks.v[i].target, net->meta.id))
			continue;
		if (is_name_on(host, svc->spec.name, net))
			return true;
		for (size_t k = 0; k < aliases->n; k++)
			if (is_name_on(host, aliases->v[k], net) || is_below(host, aliases->v[k]))
				return true;
	}
	return false;
}

bool policy_host_is_service(const struct store *s, const struct md_service *caller, const char *host)
{
	const char *name = starts_with(host, "tasks.") ? host + strlen("tasks.") : host;
	for (size_t i = 0; i < caller->spec.task.networks.n; i++) {
		const struct md_network *net = store_get(s, STORE_NETWORK, caller->spec.task.networks.v[i].target);
		if (!net)
			continue;
		STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
			if (answers_to(svc, net, name))
				return true;
	}
	return false;
}

static int end_named(const char *text, struct policy_end *out, struct mesh_err *err)
{
	char host[MD_HOST_SIZE];
	int rc = md_host_parse(text, host, err);
	if (rc)
		return mesh_wrap(err, rc, "'%.80s'", text);
	*out = policy_end_of_host(host);
	return 0;
}

static int end_of_peer(const struct store *s, const char *text, struct policy_end *out, uint32_t *port,
                       struct mesh_err *err)
{
	CLEAN_FREE char *name = xstrdup(text);
	int rc = cut_port(name, port, err);
	if (rc)
		return rc;

	out->peer = store_by_name(s, STORE_PEER, name);
	return out->peer ? 0 : mesh_fail(err, MESH_E_NOT_FOUND, "'%.80s' is no peer: see meshctl vpn ls", name);
}

int policy_end_parse(const struct store *s, const char *word, struct policy_end *out, uint32_t *port,
                     struct mesh_err *err)
{
	bool is_host = md_is_host_rule(word);
	CLEAN_FREE char *text = xstrdup(is_host ? word + strlen(MD_HOST_PREFIX) : word);
	char host[MD_HOST_SIZE];
	struct ip_addr ip;
	const void *found = NULL;
	*out = (struct policy_end){ 0 };
	int rc = md_host_check_form(word, err);
	if (rc)
		return mesh_wrap(err, rc, "'%.80s'", word);
	if (md_peer_named(word))
		return end_of_peer(s, md_peer_named(word), out, port, err);
	rc = cut_port(text, port, err);
	if (rc)
		return rc;
	if (is_host)
		return end_named(text, out, err);
	if (streq(text, "outside")) {
		out->outside = anybody;
		return 0;
	}
	if (!strchr(text, '/') && ip_addr_parse(text, &ip, NULL) == 0)
		return end_at(s, text, &ip, out, err);
	rc = *text ? store_find(s, STORE_SERVICE, text, &found, err) : MESH_E_NOT_FOUND;
	if (rc == MESH_E_NOT_FOUND && strchr(text, '.') && md_host_parse(text, host, NULL) == 0)
		return mesh_fail(err, rc,
		                 "'%.80s' is no service: give the service's name, or " MD_HOST_PREFIX
		                 "%.80s for a host outside the cluster",
		                 text, word);
	if (rc == MESH_E_NOT_FOUND)
		return mesh_fail(err, rc, "'%.80s' is no service, no address and not 'outside'", text);
	out->service = found;
	return rc;
}

/* ---- the text of rules ------------------------------------------------------------------------------------ */

static const char *name_of(const struct md_service *s)
{
	return s->spec.name ? s->spec.name : s->meta.id;
}

static const char *label_of(bool to)
{
	return to ? MD_LABEL_ALLOW_TO : MD_LABEL_ALLOW_FROM;
}

static char *label_text(const struct md_service *own, bool to)
{
	const char *value = own ? smap_get(&own->spec.labels, label_of(to)) : NULL;
	return value ? xasprintf("%s=%s of %s", label_of(to), value, name_of(own)) : NULL;
}

/* On the ingress network a service is as closed as on its own. */
static const struct md_network *closed_network(const struct store *s, const struct md_service *own,
                                               const struct md_network *net)
{
	if (net && md_network_closed(&net->spec))
		return net;
	for (size_t i = 0; own && i < own->spec.task.networks.n; i++) {
		const struct md_network *n = store_get(s, STORE_NETWORK, own->spec.task.networks.v[i].target);
		if (n && md_network_closed(&n->spec))
			return n;
	}
	return NULL;
}

char *policy_denying_rule(const struct store *s, enum dp_verdict why, const struct md_service *own,
                          const struct md_network *net)
{
	if (why == DP_DENY_FROM || why == DP_DENY_TO)
		return label_text(own, why == DP_DENY_TO);
	const struct md_network *closed = why == DP_DENY_DEFAULT ? closed_network(s, own, net) : NULL;
	return closed ? xasprintf(MD_NETWORK_DEFAULT "=deny of network %s", closed->spec.name) : NULL;
}

static bool any_allows(const struct dp_service *o, bool to, const struct dp_policy_end *peer, uint16_t port)
{
	LIST_EACH(&o->rules, const struct dp_rule, r)
		if (dp_rule_matches(r, to, peer, port))
			return true;
	LIST_EACH(&o->names, const struct dp_name_rule, r)
		if (peer->name && (!r->port || r->port == port) && dp_name_rule_has(r, peer->name))
			return true;
	return false;
}

/* The part of the label that lets peer through: "mesh.allow.from=web:5432 of db". NULL: there is no such label. */
static char *part_text(const struct store *s, const struct md_service *own, bool to, const struct dp_policy_end *peer,
                       uint16_t port)
{
	struct md_labels p;
	char *out = NULL;
	if (!own || !smap_get(&own->spec.labels, label_of(to)))
		return NULL;
	(void)md_labels_parse(&own->spec.labels, &p, NULL);
	const struct md_policy_rules *all = to ? &p.to : &p.from;
	for (size_t i = 0; i < all->part.n && !out; i++) {
		struct dp_service *o = sch_new(&dp_service_schema);
		policy_put_rules(s, own, to, &all->part.v[i], o);
		if (any_allows(o, to, peer, port))
			out = xasprintf("%s=%s of %s", label_of(to), all->part.v[i].text, name_of(own));
		sch_free(&dp_service_schema, o);
	}
	md_labels_fini(&p);
	return out;
}

/* ---- verdicts --------------------------------------------------------------------------------------------- */

struct question {
	const struct store *s;
	const struct policy_end *from, *to;
	uint16_t port;
	struct policy_verdicts *out;
};

static void put(struct question *q, bool allowed, const struct md_network *net, char *rule)
{
	struct policy_verdict *v = LIST_ADD(&q->out->on);
	*v = (struct policy_verdict){ allowed, net ? xstrdup(net->spec.name) : NULL, rule };
}

/* What decides when both ends agree. */
static char *consent_text(const struct question *q, const struct md_service *called, const struct dp_policy_end *a,
                          const struct dp_policy_end *b)
{
	CLEAN_FREE char *to = part_text(q->s, q->from->service, true, b, q->port);
	CLEAN_FREE char *from = part_text(q->s, called, false, a, q->port);
	if (to && from)
		return xasprintf("%s, %s", to, from);
	return to ? TAKE(to) : from ? TAKE(from) : xstrdup("no rule forbids it");
}

/* Returns what a policy reads of the peer's service. Free it with sch_free. */
static struct dp_service *service_of_peer(const struct store *s, const struct md_peer *p, const struct md_network *net)
{
	struct dp_service *o = sch_new(&dp_service_schema);

	mesh_id_set(o->id.s, p->meta.id);
	policy_put_callers(s, p, net, o);
	return o;
}

/* called: the service whose task gets the connection; NULL: a standalone container, or a peer. */
static bool check_pair(struct question *q, const struct md_service *called, const struct md_network *net, char **rule)
{
	struct dp_service *caller = q->from->peer ? service_of_peer(q->s, q->from->peer, net)
	                                          : world_service_on(q->s, q->from->service, net);
	struct dp_service *own =
		q->to->peer ? service_of_peer(q->s, q->to->peer, net) : world_service_on(q->s, called, net);
	struct dp_policy_end a = { caller, q->from->outside }, b = { own, q->to->outside };
	b.name = *q->to->host ? q->to->host : NULL;
	enum dp_verdict why = caller ? dp_policy_outbound(&a, &b, q->port) : DP_ALLOW;
	const struct md_service *by = q->from->service;
	if (why == DP_ALLOW && ip_addr_is_none(&b.addr)) {
		why = dp_policy_inbound(&b, &a, q->port, net && md_network_closed(&net->spec));
		by = called;
	}
	*rule = why != DP_ALLOW ? policy_denying_rule(q->s, why, by, net)
	        : q->out->brief ? NULL
	                        : consent_text(q, called, &a, &b);
	sch_free(&dp_service_schema, caller);
	sch_free(&dp_service_schema, own);
	return why == DP_ALLOW;
}

/* The services whose tasks may get the connection: those of the ranges that have the caller, else those with a weight. */
static void takers(const struct question *q, const struct dp_service *called, struct str_list *out)
{
	const struct ip_addr *from = &q->from->outside;
	for (size_t i = 0; !ip_addr_is_none(from) && i < called->split_ranges.n; i++) {
		const struct dp_split_range *r = &called->split_ranges.v[i];
		struct ip_addr net;
		unsigned bits, known = 128 - q->from->free_bits;
		if (ip_addr_parse(r->range, &net, &bits) != 0 || ip_addr_is_v4(&net) != ip_addr_is_v4(from))
			continue;
		bits += ip_addr_is_v4(&net) ? 96 : 0;
		if (!ip_addr_same_prefix(&net, from, bits < known ? bits : known))
			continue;
		if (!ID_EMPTY(r->service))
			strs_add(out, r->service.s);
		if (bits <= known && !ID_EMPTY(r->service))
			return;
		if (bits <= known)
			break;
	}
	for (size_t i = 0; i < called->split.n; i++)
		if (called->split.v[i].weight)
			strs_add(out, called->split.v[i].service.s);
}

static bool is_divided(const struct md_service *svc)
{
	return smap_get(&svc->spec.labels, MD_LABEL_SPLIT) || smap_get(&svc->spec.labels, MD_LABEL_SPLIT_FROM);
}

/* A connection with a service that a split divides is with one of several: the first that refuses decides. */
static bool check_takers(struct question *q, const struct md_network *net, char **rule)
{
	const struct md_service *svc = q->to->service;
	struct dp_service *called = svc && !q->to->task && is_divided(svc) ? world_service_on(q->s, svc, net) : NULL;
	CLEAN_STRS struct str_list shares = { 0 };
	bool allowed = true;
	if (called)
		takers(q, called, &shares);
	for (size_t i = 0; i < shares.n && allowed; i++) {
		free(*rule);
		allowed = check_pair(q, store_get(q->s, STORE_SERVICE, shares.v[i]), net, rule);
	}
	if (!shares.n)
		allowed = check_pair(q, svc, net, rule);
	sch_free(&dp_service_schema, called);
	return allowed;
}

static void check_on(struct question *q, const struct md_network *net)
{
	char *rule = NULL;
	bool allowed = check_takers(q, net, &rule);
	put(q, allowed, net, rule);
}

static bool is_there(const struct policy_end *end, const struct md_network *net)
{
	const struct md_service *svc = end->service;
	bool there = end->network == net;
	for (size_t i = 0; end->peer && !end->network && i < end->peer->grants.n; i++)
		there |= md_grant_fits(&end->peer->grants.v[i], net);
	for (size_t i = 0; svc && !end->network && i < svc->spec.task.networks.n; i++)
		there |= streq(svc->spec.task.networks.v[i].target, net->meta.id);
	for (size_t i = 0; svc && !end->network && i < svc->endpoint.vips.n; i++)
		there |= streq(svc->endpoint.vips.v[i].network.s, net->meta.id);
	return there;
}

/* A service that is on the ingress network for the front door alone meets no task there. */
static bool meets_tasks(const struct policy_end *end, const struct md_network *net)
{
	const struct md_service *svc = end->service;
	bool meets = !net->spec.ingress || !svc || md_endpoint_has_ingress(svc->spec.endpoint);
	for (size_t i = 0; !meets && i < svc->spec.task.networks.n; i++)
		meets = streq(svc->spec.task.networks.v[i].target, net->meta.id);
	return meets && is_there(end, net);
}

/* Is this TCP port of the service's tasks published to everybody? Port 0: any. */
static bool is_public(const struct md_service *svc, uint32_t port)
{
	if (!svc || smap_get(&svc->spec.labels, "mesh.publish.sources"))
		return false;
	for (size_t i = 0; i < svc->endpoint.ports.n; i++) {
		const struct md_port *p = &svc->endpoint.ports.v[i];
		CLEAN_STRS struct str_list addresses = { 0 };
		bool tcp = p->protocol == MD_PROTO_TCP || p->protocol == MD_PROTO_UNSET;
		if (p->mode == MD_PUBLISH_HOST || !tcp || (port && p->target != port))
			continue;
		md_service_port_addresses(svc, i, &addresses);
		if (!addresses.n)
			return true;
	}
	return false;
}

/* Tasks that publish ports also reach each other's public ones on the ingress network, where nobody finds them by name. */
static void check_tasks(struct question *q)
{
	const bool may_use_ingress = is_public(q->to->service, q->port);

	for (int ingress = 0; ingress <= may_use_ingress && !q->out->on.n; ingress++)
		STORE_EACH(q->s, STORE_NETWORK, struct md_network, n)
			if (n->spec.ingress == (bool)ingress && meets_tasks(q->from, n) && meets_tasks(q->to, n))
				check_on(q, n);
	if (!q->out->on.n)
		put(q, false, NULL, xstrdup("no common network"));
}

/* Any network of the service will do: its rules are the same on all. NULL: it is on none of the cluster. */
static const struct md_network *any_network(const struct store *s, const struct policy_end *end, bool way_out)
{
	if (end->network && !way_out)
		return end->network;
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (!(way_out && (n->spec.internal || n->spec.ingress)) && is_there(end, n))
			return n;
	return NULL;
}

/* The published port that leads to this one of the task; port 0: any. */
static const struct md_port *published(const struct md_service *svc, uint32_t port)
{
	for (size_t i = 0; svc && i < svc->endpoint.ports.n; i++)
		if (!port || svc->endpoint.ports.v[i].target == port)
			return &svc->endpoint.ports.v[i];
	return NULL;
}

/* Does mesh.publish.sources let the client through, or one of the range? */
static bool in_sources(const struct md_service *svc, const struct policy_end *client)
{
	struct md_labels p;
	struct ip_addr range;
	unsigned bits, known = 128 - client->free_bits;
	bool in = md_labels_parse(&svc->spec.labels, &p, NULL) || !p.sources.n;
	for (size_t i = 0; !in && i < p.sources.n; i++)
		in = !ip_addr_parse(p.sources.v[i], &range, &bits) &&
		     ip_addr_same_prefix(&range, &client->outside, 96 + bits < known ? 96 + bits : known);
	md_labels_fini(&p);
	return in;
}

/* The front door leads to a service as a published port would. False: it has no name, or its port is not known. */
static bool door_port(const struct store *s, const struct md_service *svc, struct md_port *out)
{
	*out = (struct md_port){ .published = DOOR_HTTPS_PORT };
	FEATURE_EACH(f, proxied_port)
		if (svc && !out->target)
			out->target = f->proxied_port(s, svc);
	return out->target;
}

static void check_client(struct question *q)
{
	const struct md_service *svc = q->to->service;
	const struct md_port *p = published(svc, q->port);
	struct md_port door;
	bool routed = door_port(q->s, svc, &door);
	char *rule = NULL;
	STORE_EACH(q->s, STORE_NETWORK, struct md_network, n)
		if (md_network_lan(&n->spec) && is_there(q->to, n)) {
			put(q, true, n, xasprintf("all ports are open to the LAN by %s", n->spec.driver.name));
			return;
		}
	if (!p && routed && (!q->port || q->port == door.target))
		p = &door;
	if (!p && routed && (q->port == DOOR_HTTP_PORT || q->port == DOOR_HTTPS_PORT)) {
		put(q, false, NULL,
		    xasprintf("the names of %s lead to its port %u: ask for that one", name_of(svc), door.target));
		return;
	}
	for (size_t i = 0; !p && svc && q->port && i < svc->endpoint.ports.n; i++) {
		const struct md_port *other = &svc->endpoint.ports.v[i];
		if (other->published == q->port) {
			put(q, false, NULL,
			    xasprintf("port %u of the nodes leads to port %u of %s: ask for that one", q->port,
			              other->target, name_of(svc)));
			return;
		}
	}
	if (!p) {
		put(q, false, NULL,
		    q->port ? xasprintf("%s does not publish port %u", svc ? name_of(svc) : "it", q->port)
		            : xasprintf("%s publishes no port", svc ? name_of(svc) : "it"));
		return;
	}
	if (p->mode != MD_PUBLISH_HOST && !in_sources(svc, q->from)) {
		put(q, false, NULL,
		    xasprintf("mesh.publish.sources=%s of %s", smap_get(&svc->spec.labels, "mesh.publish.sources"),
		              name_of(svc)));
		return;
	}
	const struct md_network *net = any_network(q->s, q->to, false);
	bool divided = p->mode != MD_PUBLISH_HOST && is_divided(svc);
	STORE_EACH(q->s, STORE_NETWORK, struct md_network, n)
		net = divided && n->spec.ingress ? n : net;
	bool allowed = divided ? check_takers(q, net, &rule) : check_pair(q, svc, net, &rule);
	put(q, allowed, NULL, rule);
}

static bool is_open_at(const struct md_service *svc, size_t port, const struct ip_addr *addr)
{
	char text[IP_ADDR_TEXT_MAX], *one = text;
	CLEAN_STRS struct str_list addresses = { 0 };
	ip_addr_format(addr, text);
	md_service_port_addresses(svc, port, &addresses);
	return dp_addresses_meet(&addresses, &(struct str_list){ .v = &one, .n = 1 });
}

/* The service that publishes this port, if the address is a node's or the cluster's. */
static const struct md_service *publisher_at(const struct store *s, const struct ip_addr *addr, uint32_t port,
                                             const struct md_port **p)
{
	bool node = false;
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		for (size_t i = 0; i < n->description.host_addrs.n; i++)
			node |= is_at(n->description.host_addrs.v[i], addr);
	STORE_EACH(s, STORE_ADDRESS, struct md_address, a)
		node |= a->state == MD_ADDRESS_ACTIVE && is_at(a->addr, addr);
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		for (size_t i = 0; node && port && i < svc->endpoint.ports.n; i++) {
			*p = &svc->endpoint.ports.v[i];
			if ((*p)->published == port && is_open_at(svc, i, addr))
				return svc;
		}
	return NULL;
}

/* A task that calls a published port counts with its node's address. False: the service refuses it. */
static bool check_as_node(struct question *q, const struct md_service *svc, const struct md_port *p,
                          const struct ip_addr *node)
{
	const struct policy_end client = { .outside = *node }, called = { .service = svc };
	struct policy_verdicts v = { 0 };
	char text[IP_ADDR_TEXT_MAX];
	check_client(&(struct question){ q->s, &client, &called, (uint16_t)p->target, &v });
	bool allowed = v.on.v[0].allowed;
	if (!allowed)
		put(q, false, NULL,
		    xasprintf("%s (tasks call published ports with their node's address, %s)", v.on.v[0].rule,
		              ip_addr_format(node, text)));
	policy_verdicts_fini(&v);
	return allowed;
}

/* The first node of the caller's tasks that is refused decides. Without tasks, it is asked about the called node. */
static bool check_published(struct question *q, const struct md_service *svc, const struct md_port *p)
{
	struct store_list l = { 0 };
	struct ip_addr node;
	bool allowed = true, any = false;
	if (q->from->service)
		l = store_tasks_of_service(q->s, q->from->service->meta.id);
	for (size_t i = 0; i < l.n && allowed; i++) {
		const struct md_task *t = l.v[i];
		const struct md_node *n = md_task_wanted(t) ? store_get(q->s, STORE_NODE, t->node.s) : NULL;
		if (!n || ip_addr_parse(n->status.addr, &node, NULL))
			continue;
		any = true;
		allowed = check_as_node(q, svc, p, &node);
	}
	return any ? allowed : check_as_node(q, svc, p, &q->to->outside);
}

static bool may_have_name(const struct store *s, const struct ip_addr *addr)
{
	CLEAN_VEC struct dp_inside inside = cluster_inside_ranges(s);
	return memcmp(addr, &anybody, sizeof(anybody)) != 0 && !dp_inside_has(&inside, addr);
}

/* A manager does not know which addresses a name has, so it says when a refusal by mesh.allow.to would not hold. */
static void add_exception(const struct question *q, char **rule)
{
	CLEAN_STRS struct str_list others = { 0 };
	CLEAN_BUF struct buf list = { 0 };
	struct md_labels l;
	bool by_name = *q->to->host;

	if (!q->from->service || !*rule || (!by_name && !may_have_name(q->s, &q->to->outside)))
		return;

	(void)md_labels_parse(&q->from->service->spec.labels, &l, NULL);
	LIST_EACH(&l.to.part, const struct md_policy_rule, r) {
		const char *other = by_name ? r->range : r->host;
		if (other && (!r->port || r->port == q->port))
			strs_add_once(&others, other);
	}
	md_labels_fini(&l);
	if (!others.n)
		return;

	CLEAN_FREE char *refusal = TAKE(*rule);
	strs_put(&list, &others, " or ");
	if (by_name)
		*rule = xasprintf("%s (allowed if its address is in %s)", refusal, buf_str(&list));
	else
		*rule = xasprintf("%s (allowed once %s resolves to it)", refusal, buf_str(&list));
}

static void check_way_out(struct question *q)
{
	const struct md_network *net = any_network(q->s, q->from, true);
	char *rule = NULL;
	if (!net && any_network(q->s, q->from, false)) {
		put(q, false, NULL,
		    xasprintf("%s has only internal networks, which have no outbound access",
		              q->from->service ? name_of(q->from->service) : "the caller"));
		return;
	}
	bool allowed = check_pair(q, NULL, net, &rule);
	if (!allowed)
		add_exception(q, &rule);

	const struct md_port *p = NULL;
	const struct md_service *svc = allowed ? publisher_at(q->s, &q->to->outside, q->port, &p) : NULL;
	if (!svc || check_published(q, svc, p))
		put(q, allowed, NULL, TAKE(rule));
	free(rule);
}

/* Returns why the VPN carries no such call, whatever the rules say, or NULL. The caller frees the text. */
static char *limit_of_vpn(const struct question *q)
{
	const struct md_vpn *v = store_get(q->s, STORE_VPN, MD_VPN_ID);

	if (!q->from->peer && !q->to->peer)
		return NULL;
	if (!v || !v->enabled)
		return xstrdup("the VPN is off");
	if (q->from->peer && q->to->peer)
		return xstrdup("no peer reaches another");
	if (!ip_addr_is_none(&q->from->outside) || !ip_addr_is_none(&q->to->outside))
		return xstrdup("the VPN connects a peer only with the tasks of its networks");
	if (q->to->peer && !q->to->peer->server)
		return xasprintf(MD_PEER_PREFIX "%s was not added with --server", q->to->peer->name);
	return NULL;
}

void policy_check(const struct store *s, const struct policy_end *from, const struct policy_end *to, uint32_t port,
                  struct policy_verdicts *out)
{
	struct question q = { s, from, to, (uint16_t)port, out };
	char *limit = limit_of_vpn(&q);

	if (limit)
		put(&q, false, NULL, limit);
	else if (!ip_addr_is_none(&from->outside))
		check_client(&q);
	else if (!ip_addr_is_none(&to->outside))
		check_way_out(&q);
	else
		check_tasks(&q);
}

bool policy_verdicts_allow(const struct policy_verdicts *v)
{
	LIST_EACH(&v->on, const struct policy_verdict, on)
		if (on->allowed)
			return true;
	return false;
}

void policy_verdicts_fini(struct policy_verdicts *v)
{
	for (size_t i = 0; i < v->on.n; i++) {
		free(v->on.v[i].network);
		free(v->on.v[i].rule);
	}
	free(v->on.v);
	*v = (struct policy_verdicts){ 0 };
}
