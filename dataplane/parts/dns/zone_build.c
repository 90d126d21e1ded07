/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Collects the names of a network in maps, and writes them as a zone. */
#include <stdio.h>

#include "dataplane/parts/dns/zone_format.h"

struct name {
	struct VEC(struct ip_addr) ips;
	bool service; /* a service's, or an alias of one */
	service_id asleep;
};

/* The maps are those of struct dns_zone. */
struct draft {
	const struct dp_network *net;
	char *suffix;
	struct map names; /* -> struct name */
	struct map ptrs, first, asleep, stack_of;
	struct map stacks; /* -> struct draft */
};

/* Lower-cased into a caller's buffer; empty when it is too long to be asked for. */
static const char *lowered(char out[ZONE_NAME_MAX + 1], const char *prefix, const char *name)
{
	int n = snprintf(out, ZONE_NAME_MAX + 1, "%s%s", prefix, name);
	if (n < 0 || n > ZONE_NAME_MAX)
		return "";
	for (char *c = out; *c; c++)
		if (*c >= 'A' && *c <= 'Z')
			*c += 32;
	return out;
}

/* The entry of a name, made when it is new; NULL for a name that cannot be asked for. */
static struct name *name_of(struct draft *z, const char *prefix, const char *name)
{
	char buf[ZONE_NAME_MAX + 1];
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
static void add_service_name(struct draft *z, const char *name, const struct ip_addr *vip)
{
	struct name *n = name_of(z, "", name);
	if (n)
		n->service = true;
	if (vip)
		add_ip(n, vip);
	(void)name_of(z, "tasks.", name);
}

static void add_service(struct draft *z, const struct dp_service *s)
{
	struct ip_addr vip;
	bool has_vip = s->vip && *s->vip && ip_addr_parse(s->vip, &vip, NULL) == 0;
	if (s->name && *s->name)
		add_service_name(z, s->name, has_vip ? &vip : NULL);
	for (size_t i = 0; i < s->aliases.n; i++)
		add_service_name(z, s->aliases.v[i], has_vip ? &vip : NULL);
}

static void mark_asleep(struct draft *z, const struct dp_service *s)
{
	map_put(&z->asleep, s->id.s, z);
	for (size_t i = 0; i <= s->aliases.n; i++) {
		const char *text = i ? s->aliases.v[i - 1] : s->name;
		struct name *names[] = { name_of(z, "", text), name_of(z, "tasks.", text) };
		for (size_t k = 0; k < ARRAY_SIZE(names); k++)
			if (names[k])
				names[k]->asleep = s->id;
	}
}

static void add_backend(struct draft *z, const struct dp_service *s, const char *name, const struct ip_addr *ip)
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

static void add_endpoint(struct draft *z, const struct map *services, const struct dp_endpoint *e, const char *addr,
                         const struct dns_zone *before)
{
	struct ip_addr ip;
	if (ip_addr_parse(addr, &ip, NULL) != 0)
		return;
	const struct known *k = ID_EMPTY(e->service) ? NULL : map_get(services, e->service.s);
	const struct dp_service *s = k ? k->s : NULL;
	bool first = k && e->state == DP_STARTING && e->runs && !e->unready &&
	             (!k->served || (before && zone_get(before, before->first, e->task.s)));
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

static struct draft *draft_new(const struct dp_network *net, const struct dp_service *const *services,
                               size_t n_services, const struct dp_endpoint *const *endpoints, size_t n_endpoints,
                               const struct dns_zone *before)
{
	struct draft *z = XNEW(struct draft);
	char buf[ZONE_NAME_MAX + 1];
	z->suffix = xstrdup(lowered(buf, ".", net->name ? net->name : ""));
	z->net = net;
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

static void draft_free(struct draft *z)
{
	MAP_FOREACH(&z->stacks, e)
		if (e->value != z)
			draft_free(e->value);
	MAP_FOREACH(&z->names, e)
		vec_fini(&((struct name *)e->value)->ips);
	map_fini(&z->stacks);
	map_free_values(&z->stack_of);
	map_free_values(&z->names);
	map_free_values(&z->ptrs);
	map_fini(&z->first);
	map_fini(&z->asleep);
	free(z->suffix);
	free(z);
}

/* ---- writing -------------------------------------------------------------------------------------- */

struct writer {
	struct buf *out;
	size_t start; /* of the zone in out */
	const struct draft *draft;
};

static uint32_t next_at(const struct writer *w)
{
	return (uint32_t)(w->out->len - w->start);
}

/* Appends n bytes, or zeros for NULL, and returns their offset. Padding is zero, because the resolver can read it. */
static uint32_t put(const struct writer *w, const void *p, size_t n)
{
	uint32_t at = next_at(w);
	uint8_t *to = memset(buf_reserve(w->out, zone_aligned(n)), 0, zone_aligned(n));
	if (p)
		memcpy(to, p, n);
	w->out->len += zone_aligned(n);
	return at;
}

static void put_text(const struct writer *w, const void *text)
{
	put(w, text, strlen(text) + 1);
}

static void put_name(const struct writer *w, const void *value)
{
	const struct name *n = value;
	size_t bytes = n->ips.len * sizeof(*n->ips.data);
	struct zone_name head = { .n = (uint32_t)n->ips.len };
	if (!ID_EMPTY(n->asleep))
		head.asleep_at = (uint32_t)(next_at(w) + sizeof(head) + bytes);
	put(w, &head, sizeof(head));
	put(w, n->ips.data, bytes);
	if (head.asleep_at)
		put(w, &n->asleep, sizeof(n->asleep));
}

static void put_zone(struct buf *out, const struct draft *draft);

static void put_stack(const struct writer *w, const void *value)
{
	uint32_t at = value == w->draft ? 0 : next_at(w) + (uint32_t)sizeof(at);
	put(w, &at, sizeof(at));
	if (at)
		put_zone(w->out, value);
}

/* put_value: NULL for a set. */
static struct zone_table put_table(const struct writer *w, const struct map *m,
                                   void (*put_value)(const struct writer *w, const void *value))
{
	struct zone_table t = { 0 };
	if (!m->count)
		return t;
	while (t.mask < 2 * m->count)
		t.mask = 2 * t.mask + 1;
	t.slots_at = put(w, NULL, (t.mask + 1) * sizeof(struct zone_slot));
	MAP_FOREACH(m, e) {
		size_t n = strlen(e->key);
		const struct zone_slot slot = { hash32(e->key, n), put(w, e->key, n + 1) };
		if (put_value)
			put_value(w, e->value);
		struct zone_slot *slots = (struct zone_slot *)(w->out->data + w->start + t.slots_at);
		uint32_t i = slot.hash & t.mask;
		while (slots[i].key_at)
			i = (i + 1) & t.mask;
		slots[i] = slot;
	}
	return t;
}

static void put_zone(struct buf *out, const struct draft *draft)
{
	const struct writer w = { out, out->len, draft };
	const struct dp_network *net = draft->net;
	struct dns_zone z;
	memset(&z, 0, sizeof(z));
	put(&w, NULL, sizeof(z));
	z.internal = net->internal;
	z.ipv6_only = net->ipv6_only;
	if (ip_addr_parse(net->subnet, &z.subnet, &z.prefix) != 0)
		z.prefix = 129; /* matches nothing */
	else if (ip_addr_is_v4(&z.subnet))
		z.prefix += 96;
	if (ip_addr_parse_net6(net->subnet6, &z.net6, NULL) != 0)
		z.net6 = (struct ip_addr){ 0 };
	z.suffix_at = put(&w, draft->suffix, strlen(draft->suffix) + 1);
	z.names = put_table(&w, &draft->names, put_name);
	z.ptrs = put_table(&w, &draft->ptrs, put_text);
	z.first = put_table(&w, &draft->first, NULL);
	z.asleep = put_table(&w, &draft->asleep, NULL);
	z.stack_of = put_table(&w, &draft->stack_of, put_text);
	z.stacks = put_table(&w, &draft->stacks, put_stack);
	z.size = next_at(&w);
	memcpy(out->data + w.start, &z, sizeof(z));
}

struct members {
	struct VEC(const struct dp_service *) services;
	struct VEC(const struct dp_endpoint *) endpoints;
};

struct dns_zone *dns_zone_new(const struct dp_network *net, const struct dp_service *const *services, size_t n_services,
                              const struct dp_endpoint *const *endpoints, size_t n_endpoints,
                              const struct dns_zone *before)
{
	struct draft *z = draft_new(net, services, n_services, endpoints, n_endpoints, before);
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
		struct draft *own = z;
		if (m->services.len < n_services)
			own = draft_new(net, m->services.data, m->services.len, m->endpoints.data, m->endpoints.len,
			                before);
		map_put(&z->stacks, e->key, own);
		vec_fini(&m->services);
		vec_fini(&m->endpoints);
	}
	struct buf out = { 0 };
	put_zone(&out, z);
	draft_free(z);
	return xrealloc(out.data, out.len);
}

void dns_zone_free(struct dns_zone *z)
{
	free(z);
}
