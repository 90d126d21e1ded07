/* SPDX-License-Identifier: GPL-2.0-or-later */
/* /_mesh/policy/seen: which services are connected with which, from the sockets and the counted connections of all tasks. */
#include "base/core/mem.h"
#include "control/features/policy/api/handlers.h"
#include "control/manager/exposure/inside.h"
#include "control/model/labels/hosts.h"
#include "control/model/labels/peers.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/features/policy/call.h"

/* Who has which IPv4 address of the cluster's networks. */
struct owners {
	const struct store *s;
	struct map by_addr; /* -> the name of a service or peer, borrowed, or standalone */
	struct map peers;   /* id -> "vpn:NAME" */
	struct dp_inside inside;
};
static const char standalone[] = ""; /* stands for a container that no rule can name */

static void own(struct owners *o, const char *addr, const char *name)
{
	CLEAN_FREE char *ip = md_addr4(addr);
	map_put(&o->by_addr, ip, (void *)(uintptr_t)name);
}

/* Returns the name of the service or peer with this id, or NULL. */
static const char *name_of(const struct owners *o, const char *id)
{
	const struct md_service *svc = store_get(o->s, STORE_SERVICE, id);
	return svc ? svc->spec.name : map_get(&o->peers, id);
}

static void find_peers(struct owners *o)
{
	STORE_EACH(o->s, STORE_PEER, struct md_peer, p) {
		char *name = xasprintf(MD_PEER_PREFIX "%s", p->name);
		map_put(&o->peers, p->meta.id, name);
		LIST_EACH(&p->grants, const struct md_grant, g)
			if (g->addr && md_grant_fits(g, store_by_name(o->s, STORE_NETWORK, g->network)))
				own(o, g->addr, name);
	}
}

/* Connections outlast their tasks by a minute, unless somebody else has got the address. */
static void find_owners(struct owners *o)
{
	for (int live = 0; live <= 1; live++)
		STORE_EACH(o->s, STORE_TASK, struct md_task, t) {
			const char *name = ID_EMPTY(t->service) ? standalone : name_of(o, t->service.s);
			for (size_t i = 0; name && md_task_ended(t) == !live && i < t->attachments.n; i++)
				if (t->attachments.v[i].addresses.n)
					own(o, t->attachments.v[i].addresses.v[0], name);
		}
	STORE_EACH(o->s, STORE_SERVICE, struct md_service, svc)
		for (size_t i = 0; i < svc->endpoint.vips.n; i++)
			if (svc->endpoint.vips.v[i].addr)
				own(o, svc->endpoint.vips.v[i].addr, svc->spec.name);
	find_peers(o);
}

/* text: an address of a network of the cluster. NULL: nobody has it. */
static const char *owner(const struct owners *o, const char *text)
{
	struct ip_addr ip, net6, v4;
	char plain[IP_ADDR_TEXT_MAX];
	if (ip_addr_parse(text, &ip, NULL))
		return NULL;
	STORE_EACH(o->s, STORE_NETWORK, struct md_network, n)
		if (!ip_addr_is_v4(&ip) && !ip_addr_parse_net6(md_network_subnet6(n), &net6, NULL) &&
		    ip_addr_from6(&net6, &ip, &v4))
			ip = v4;
	return map_get(&o->by_addr, ip_addr_format(&ip, plain));
}

/* "outside" for the empty address; NULL: nobody. */
static const char *name_at(const struct owners *o, const char *addr)
{
	const char *name = *addr ? owner(o, addr) : "outside";
	return name == standalone ? addr : name;
}

static json_int_t port_of(const json_t *call)
{
	return json_integer_value(json_object_get(call, "Port"));
}

/* Returns the key of a call, which is its JSON without the closing brace. The caller frees it. */
static char *call_key(const char *from, const char *to, json_int_t port)
{
	struct jw w = jw_begin('{');
	jw_kstr(&w, "From", from);
	jw_kstr(&w, "To", to);
	jw_kint(&w, "Port", port);
	return buf_take_str(&w.b);
}

/* Adds a node's calls to seen. The value of a key is the number of sockets. */
static void add_calls(const struct owners *o, const json_t *calls, struct map *seen)
{
	const json_t *c;
	size_t i;
	json_array_foreach(calls, i, c) {
		const char *from = name_at(o, md_json_text(c, "From")), *to = name_at(o, md_json_text(c, "To"));
		if (!from || !to)
			continue;
		CLEAN_FREE char *key = call_key(from, to, port_of(c));
		json_int_t told = json_integer_value(json_object_get(c, "Sockets"));
		uintptr_t sockets = told > 0 && told <= INT32_MAX ? (uintptr_t)told : 1;
		map_put(seen, key, (void *)((uintptr_t)map_get(seen, key) + sockets));
	}
}

/* Returns the name of the called address if a rule with that name would allow the call, else "". */
static const char *host_of(const struct owners *o, const json_t *call, char name[MD_HOST_SIZE])
{
	struct ip_addr ip;
	if (md_host_parse(md_json_text(call, "Host"), name, NULL) || *name == '*')
		return "";
	if (ip_addr_parse(md_json_text(call, "To"), &ip, NULL) || dp_inside_has(&o->inside, &ip))
		return "";
	return name;
}

/* The keys of hosts are JSON. */
static void add_host(const struct owners *o, const char *from, const json_t *call, struct map *hosts)
{
	char name[MD_HOST_SIZE];
	struct jw w = jw_begin('{');

	jw_kstr(&w, "From", from);
	jw_kstr(&w, "Host", host_of(o, call, name));
	jw_kint(&w, "Port", port_of(call));
	jw_close(&w, '}');
	map_put(hosts, buf_str(&w.b), hosts);
	buf_fini(&w.b);
}

/* Adds a node's calls to the outside to hosts. */
static void add_hosts(const struct owners *o, const json_t *answer, struct map *hosts)
{
	const json_t *calls = json_object_get(answer, "Hosts"), *c;
	size_t i;

	json_array_foreach(calls, i, c) {
		const char *from = name_at(o, md_json_text(c, "From"));
		if (from)
			add_host(o, from, c, hosts);
	}
}

/* Adds the calls that a node has counted, whether or not they have left a socket. */
static void add_recent(const struct owners *o, const json_t *calls, struct map *seen, struct map *hosts)
{
	const json_t *c;
	size_t i;

	json_array_foreach(calls, i, c) {
		const char *called = md_json_text(c, "Service");
		const char *from = name_of(o, md_json_text(c, "From"));
		const char *to = name_of(o, called);
		if (!from || (*called && !to))
			continue;

		CLEAN_FREE char *key = call_key(from, to ?: "outside", port_of(c));
		map_put(seen, key, map_get(seen, key));
		if (!to)
			add_host(o, from, c, hosts);
	}
}

/* A socket for a lookup is gone at once, so the name servers of a service are taken from its spec. */
static void add_name_servers(const struct owners *o, struct map *seen)
{
	STORE_EACH(o->s, STORE_SERVICE, struct md_service, from) {
		const struct str_list *servers = policy_name_servers(from);
		for (size_t i = 0; i < servers->n; i++) {
			const char *to = *servers->v[i] ? name_at(o, servers->v[i]) : NULL;
			CLEAN_FREE char *key = to ? call_key(from->spec.name, to, POLICY_DNS_PORT) : NULL;
			if (key)
				map_put(seen, key, map_get(seen, key));
		}
	}
}

enum extra { EXTRA_NONE, EXTRA_SOCKETS, EXTRA_HOSTS };

static void write_calls(struct jw *w, const struct store *s, const struct map *records, const struct map *errors,
                        enum extra extra)
{
	struct owners o = { .s = s };
	CLEAN_MAP struct map seen = { 0 };
	CLEAN_MAP struct map hosts = { 0 };
	bool counted = extra == EXTRA_SOCKETS;

	find_owners(&o);
	o.inside = cluster_inside_ranges(s);
	if (!counted)
		add_name_servers(&o, &seen);
	jw_open(w, '{');
	jw_kopen(w, "Errors", '[');
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const char *error = api_collect_error(records, errors, n->meta.id),
			   *text = map_get(records, n->meta.id);
		json_t *j = NULL;
		if (!error && md_json_parse(text, strlen(text), &j, NULL))
			error = "its answer is no JSON";
		add_calls(&o, json_object_get(j, "Calls"), &seen);
		if (extra == EXTRA_HOSTS)
			add_hosts(&o, j, &hosts);
		if (!counted)
			add_recent(&o, json_object_get(j, "Recent"), &seen, &hosts);
		if (json_is_true(json_object_get(j, "More")))
			error = "has more connections than it lists";
		json_decref(j);
		if (!error)
			continue;
		jw_open(w, '{');
		jw_kstr(w, "Node", n->description.hostname);
		jw_kstr(w, "Error", error);
		jw_close(w, '}');
	}
	jw_close(w, ']');
	jw_kopen(w, "Calls", '[');
	MAP_FOREACH(&seen, e) {
		CLEAN_FREE char *call = counted ? xasprintf("%s,\"Sockets\":%zu}", e->key, (size_t)(uintptr_t)e->value)
		                                : xasprintf("%s}", e->key);
		jw_raw(w, call);
	}
	jw_close(w, ']');
	if (extra == EXTRA_HOSTS) {
		jw_kopen(w, "Hosts", '[');
		MAP_FOREACH(&hosts, e)
			jw_raw(w, e->key);
		jw_close(w, ']');
	}
	jw_close(w, '}');
	map_fini(&o.by_addr);
	map_free_values(&o.peers);
	vec_fini(&o.inside);
}

static void write_seen(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	write_calls(w, s, records, errors, EXTRA_NONE);
}

static void write_counted(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	write_calls(w, s, records, errors, EXTRA_SOCKETS);
}

static void write_named(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	write_calls(w, s, records, errors, EXTRA_HOSTS);
}

void api_mesh_policy_seen(struct req *r)
{
	CLEAN_STRS struct str_list subnets = { 0 };
	STORE_EACH(r->store, STORE_NETWORK, struct md_network, n) {
		const char *six = md_network_subnet6(n);
		if (n->ipam.configs.n)
			strs_add(&subnets, n->ipam.configs.v[0].subnet);
		if (six)
			strs_add(&subnets, six);
	}

	api_collected write = write_seen;
	if (req_flag(r, "count")) {
		write = write_counted;
	} else if (req_flag(r, "hosts")) {
		write = write_named;
		strs_add(&subnets, "hosts");
	}
	api_collect(r, "calls", &subnets, write);
}
