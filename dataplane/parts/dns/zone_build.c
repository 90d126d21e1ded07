/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/zone.h"

#include <stdio.h>

struct name {
	struct VEC(struct ip_addr) ips;
	bool service; /* a service's, or an alias of one */
	service_id asleep;
};

struct dns_zone {
	char *suffix; /* ".<network name>", lower case */
	struct ip_addr subnet;
	unsigned prefix;     /* of 128 */
	struct ip_addr net6; /* prefix of the network's IPv6 addresses, or none */
	bool internal, ipv6_only;
	struct map names;    /* lower case -> struct name */
	struct map ptrs;     /* address text -> name text */
	struct map first;    /* ids of tasks that run but do not serve, and began while none of their service did */
	struct map stack_of; /* service id -> name of its stack */
	struct map stacks;   /* stack -> zone of its services alone; that is this zone if it has no others */
};

#define NAME_MAX_LEN 255

/* Lower-cased into a caller's buffer; empty when it is too long to be asked for. */
static const char *lowered(char out[NAME_MAX_LEN + 1], const char *prefix, const char *name)
{
	int n = snprintf(out, NAME_MAX_LEN + 1, "%s%s", prefix, name);
	if (n < 0 || n > NAME_MAX_LEN)
		return "";
	for (char *c = out; *c; c++)
		if (*c >= 'A' && *c <= 'Z')
			*c += 32;
	return out;
}

/* The entry of a name, made when it is new; NULL for a name that cannot be asked for. */
static struct name *name_of(struct dns_zone *z, const char *prefix, const char *name)
{
	char buf[NAME_MAX_LEN + 1];
	const char *key = lowered(buf, prefix, name ? name : "");
	if (!*key)
		return NULL;
	struct name *n = map_get(&z->names, key);
	if (!n) {
		n = XNEW(struct name);
		map_put(&z->names, key, n);
	}
	return n;
}

static void add_ip(struct name *n, const struct ip_addr *ip)
{
	for (size_t i = 0; n && i < n->ips.len; i++)
		if (memcmp(&n->ips.data[i], ip, sizeof(*ip)) == 0)
			return;
	if (n)
		vec_push(&n->ips, *ip);
}

/* name and tasks.name; ip NULL only makes the names known. */
static void add_service_name(struct dns_zone *z, const char *name, const struct ip_addr *vip)
{
	struct name *n = name_of(z, "", name);
	if (n)
		n->service = true;
	if (vip)
		add_ip(n, vip);
	(void)name_of(z, "tasks.", name);
}

static void add_service(struct dns_zone *z, const struct dp_service *s)
{
	struct ip_addr vip;
	bool has_vip = s->vip && *s->vip && ip_addr_parse(s->vip, &vip, NULL) == 0;
	if (s->name && *s->name)
		add_service_name(z, s->name, has_vip ? &vip : NULL);
	for (size_t i = 0; i < s->aliases.n; i++)
		add_service_name(z, s->aliases.v[i], has_vip ? &vip : NULL);
}

static void mark_asleep(struct dns_zone *z, const struct dp_service *s)
{
	for (size_t i = 0; i <= s->aliases.n; i++) {
		const char *text = i ? s->aliases.v[i - 1] : s->name;
		struct name *names[] = { name_of(z, "", text), name_of(z, "tasks.", text) };
		for (size_t k = 0; k < ARRAY_SIZE(names); k++)
			if (names[k])
				names[k]->asleep = s->id;
	}
}

static void add_backend(struct dns_zone *z, const struct dp_service *s, const char *name, const struct ip_addr *ip)
{
	if (!s->vip || !*s->vip)
		add_ip(name_of(z, "", name), ip);
	add_ip(name_of(z, "tasks.", name), ip);
}

/* A service, and whether one of its tasks serves. */
struct known {
	const struct dp_service *s;
	bool served;
};

static void add_endpoint(struct dns_zone *z, const struct map *services, const struct dp_endpoint *e, const char *addr,
                         const struct dns_zone *before)
{
	struct ip_addr ip;
	if (ip_addr_parse(addr, &ip, NULL) != 0)
		return;
	const struct known *k = ID_EMPTY(e->service) ? NULL : map_get(services, e->service.s);
	const struct dp_service *s = k ? k->s : NULL;
	bool first = k && e->state == DP_STARTING && e->runs &&
	             (!k->served || (before && map_has(&before->first, e->task.s)));
	if (first)
		map_put(&z->first, e->task.s, z);
	if (s && (e->state == DP_SERVING || first)) {
		if (s->name && *s->name)
			add_backend(z, s, s->name, &ip);
		for (size_t i = 0; i < s->aliases.n; i++)
			add_backend(z, s, s->aliases.v[i], &ip);
	}
	for (size_t i = 0; i < e->names.n; i++)
		add_ip(name_of(z, "", e->names.v[i]), &ip);
	struct name *own = e->hostname && *e->hostname ? name_of(z, "", e->hostname) : NULL;
	if (own && !own->service)
		add_ip(own, &ip);
	char text[IP_ADDR_TEXT_MAX];
	if (e->names.n && e->names.v[0])
		free(map_put(&z->ptrs, ip_addr_format(&ip, text), xasprintf("%s%s", e->names.v[0], z->suffix)));
}

static struct dns_zone *zone_new(const struct dp_network *net, const struct dp_service *const *services,
                                 size_t n_services, const struct dp_endpoint *const *endpoints, size_t n_endpoints,
                                 const struct dns_zone *before)
{
	struct dns_zone *z = XNEW(struct dns_zone);
	char buf[NAME_MAX_LEN + 1];
	z->suffix = xstrdup(lowered(buf, ".", net->name ? net->name : ""));
	z->internal = net->internal;
	z->ipv6_only = net->ipv6_only;
	if (ip_addr_parse(net->subnet, &z->subnet, &z->prefix) != 0)
		z->prefix = 129; /* matches nothing */
	else if (ip_addr_is_v4(&z->subnet))
		z->prefix += 96;
	if (ip_addr_parse_net6(net->subnet6, &z->net6, NULL) != 0)
		z->net6 = (struct ip_addr){ 0 };
	struct map by_id = { 0 };
	CLEAN_FREE struct known *known = xcalloc(n_services + 1, sizeof(*known));
	for (size_t i = 0; i < n_services; i++) {
		add_service(z, services[i]);
		known[i].s = services[i];
		map_put(&by_id, services[i]->id.s, &known[i]);
	}
	for (size_t i = 0; i < n_endpoints; i++) {
		struct known *k = endpoints[i]->state == DP_SERVING ? map_get(&by_id, endpoints[i]->service.s) : NULL;
		if (k)
			k->served = true;
	}
	for (size_t i = 0; i < n_services; i++)
		if (known[i].s->wake == DP_WAKE_LOOKUP && !known[i].served)
			mark_asleep(z, known[i].s);
	for (size_t i = 0; i < n_endpoints; i++) {
		add_endpoint(z, &by_id, endpoints[i], endpoints[i]->addr, before);
		add_endpoint(z, &by_id, endpoints[i], endpoints[i]->addr6, before);
	}
	/* Services' VIPs have names too. */
	for (size_t i = 0; i < n_services; i++) {
		const struct dp_service *s = services[i];
		struct ip_addr vip;
		char text[IP_ADDR_TEXT_MAX];
		if (s->name && *s->name && s->vip && ip_addr_parse(s->vip, &vip, NULL) == 0)
			free(map_put(&z->ptrs, ip_addr_format(&vip, text), xasprintf("%s%s", s->name, z->suffix)));
	}
	map_fini(&by_id);
	return z;
}

struct members {
	struct VEC(const struct dp_service *) services;
	struct VEC(const struct dp_endpoint *) endpoints;
};

struct dns_zone *dns_zone_new(const struct dp_network *net, const struct dp_service *const *services, size_t n_services,
                              const struct dp_endpoint *const *endpoints, size_t n_endpoints,
                              const struct dns_zone *before)
{
	struct dns_zone *z = zone_new(net, services, n_services, endpoints, n_endpoints, before);
	CLEAN_MAP struct map stacks = { 0 };
	for (size_t i = 0; i < n_services; i++) {
		const char *stack = services[i]->stack;
		if (!stack || !*stack)
			continue;
		struct members *m = MAP_ENSURE(&stacks, stack, struct members);
		vec_push(&m->services, services[i]);
		free(map_put(&z->stack_of, services[i]->id.s, xstrdup(stack)));
	}
	for (size_t i = 0; i < n_endpoints; i++) {
		const char *stack = map_get(&z->stack_of, endpoints[i]->service.s);
		struct members *m = stack ? map_get(&stacks, stack) : NULL;
		if (m)
			vec_push(&m->endpoints, endpoints[i]);
	}
	MAP_FOREACH(&stacks, e) {
		CLEAN_FREE struct members *m = e->value;
		struct dns_zone *own = z;
		if (m->services.len < n_services)
			own = zone_new(net, m->services.data, m->services.len, m->endpoints.data, m->endpoints.len,
			               before);
		map_put(&z->stacks, e->key, own);
		vec_fini(&m->services);
		vec_fini(&m->endpoints);
	}
	return z;
}

void dns_zone_free(struct dns_zone *z)
{
	if (!z)
		return;
	MAP_FOREACH(&z->stacks, e)
		if (e->value != z)
			dns_zone_free(e->value);
	map_fini(&z->stacks);
	map_free_values(&z->stack_of);
	MAP_FOREACH(&z->names, e) {
		struct name *n = e->value;
		vec_fini(&n->ips);
		free(n);
	}
	MAP_FOREACH(&z->ptrs, e)
		free(e->value);
	map_fini(&z->names);
	map_fini(&z->ptrs);
	map_fini(&z->first);
	free(z->suffix);
	free(z);
}

bool dns_zone_internal(const struct dns_zone *z)
{
	return z->internal;
}

static bool find(const struct dns_zone *z, const char *name, struct dns_found *out)
{
	const struct name *n = map_get(&z->names, name);
	if (!n)
		return false;
	*out = (struct dns_found){
		.ips = n->ips.data,
		.n = n->ips.len,
		.net6 = &z->net6,
		.ipv6_only = z->ipv6_only,
		.asleep = ID_EMPTY(n->asleep) ? NULL : &n->asleep,
	};
	return true;
}

/* "web.blue" on the network blue: the part before the suffix. */
static bool find_scoped(const struct dns_zone *z, const char *name, struct dns_found *out)
{
	size_t n = strlen(name), s = strlen(z->suffix);
	char head[NAME_MAX_LEN + 1];
	if (s < 2 || n <= s || n > NAME_MAX_LEN || strcmp(name + n - s, z->suffix) != 0)
		return false;
	memcpy(head, name, n - s);
	head[n - s] = '\0';
	return find(z, head, out);
}

enum dns_outcome dns_lookup(struct dns_zone *const *zones, size_t n, const char *name, struct dns_found *out)
{
	*out = (struct dns_found){ 0 };
	if (!*name)
		return DNS_UNKNOWN;
	for (size_t i = 0; i < n; i++)
		if (find(zones[i], name, out))
			return DNS_FOUND;
	for (size_t i = 0; i < n; i++)
		if (find_scoped(zones[i], name, out))
			return DNS_FOUND;
	return DNS_UNKNOWN;
}

enum dns_outcome dns_lookup_from(struct dns_zone *const *zones, size_t n, const service_id *caller, const char *name,
                                 struct dns_found *out)
{
	const char *stack = NULL;
	for (size_t i = 0; i < n && !stack; i++)
		stack = map_get(&zones[i]->stack_of, caller->s);
	for (size_t i = 0; i < n && stack; i++) {
		const struct dns_zone *own = map_get(&zones[i]->stacks, stack);
		if (own && (find(own, name, out) || find_scoped(own, name, out)))
			return DNS_FOUND;
	}
	return dns_lookup(zones, n, name, out);
}

static bool in_subnet(const struct dns_zone *z, const struct ip_addr *ip)
{
	struct ip_addr v4;
	if (ip_addr_from6(&z->net6, ip, &v4))
		return true;
	return z->prefix <= 128 && ip_addr_same_prefix(&z->subnet, ip, z->prefix);
}

enum dns_outcome dns_lookup_ptr(struct dns_zone *const *zones, size_t n, const struct ip_addr *ip,
                                struct dns_found *out)
{
	char text[IP_ADDR_TEXT_MAX];
	*out = (struct dns_found){ 0 };
	bool ours = false;
	for (size_t i = 0; i < n; i++) {
		struct ip_addr v4 = *ip;
		(void)ip_addr_from6(&zones[i]->net6, ip, &v4);
		ip_addr_format(&v4, text);
		out->ptr = map_get(&zones[i]->ptrs, text);
		if (out->ptr)
			return DNS_FOUND;
		ours |= in_subnet(zones[i], ip);
	}
	return ours ? DNS_ABSENT : DNS_UNKNOWN;
}
