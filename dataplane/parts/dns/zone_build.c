/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Collects the names of a network in maps, and writes them as a zone. */
#include <stdio.h>
#include <strings.h>

#include "dataplane/parts/dns/zone_format.h"

struct name {
	struct VEC(struct ip_addr) ips;
	bool service; /* a service's, or an alias of one */
	bool is_domain;
	service_id asleep;
	uint32_t rank;
};

/* The maps are those of struct dns_zone. */
struct draft {
	const struct dp_network *net;
	char *suffix;
	struct map names, peer_names; /* -> struct name */
	struct map ptrs, first, asleep, stateful, stack_of;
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

static void mark_alias(struct draft *z, const char *alias)
{
	struct name *n = alias && strchr(alias, '.') ? name_of(z, "", alias) : NULL;
	if (n)
		n->is_domain = true;
}

static void add_service(struct draft *z, const struct dp_service *s)
{
	struct ip_addr vip;
	bool has_vip = s->vip && *s->vip && ip_addr_parse(s->vip, &vip, NULL) == 0;
	if (s->stateful)
		map_put(&z->stateful, s->id.s, z);
	if (s->name && *s->name)
		add_service_name(z, s->name, has_vip ? &vip : NULL);
	for (size_t i = 0; i < s->aliases.n; i++) {
		add_service_name(z, s->aliases.v[i], has_vip ? &vip : NULL);
		mark_alias(z, s->aliases.v[i]);
	}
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

/* Adds an address to the service's name and to its aliases, each with this prefix. */
static void add_backend(struct draft *z, const struct dp_service *s, const char *prefix, const struct ip_addr *ip)
{
	if (s->name && *s->name)
		add_ip(name_of(z, prefix, s->name), ip);
	for (size_t i = 0; i < s->aliases.n; i++)
		add_ip(name_of(z, prefix, s->aliases.v[i]), ip);
}

/* A service, and whether one of its tasks serves. */
struct known {
	const struct dp_service *s;
	bool served;
	size_t members;
};

/* Only the endpoints of services say whether their task runs. */
static bool has_started(const struct dns_zone_in *in, const struct dp_endpoint *e)
{
	if (e->runs || e->state == DP_SERVING || ID_EMPTY(e->service))
		return true;
	return in->attached && map_has(in->attached, e->task.s);
}

static void add_endpoint(struct draft *z, const struct map *services, const struct dp_endpoint *e, const char *addr,
                         const struct dns_zone_in *in)
{
	struct ip_addr ip;
	if (ip_addr_parse(addr, &ip, NULL) != 0)
		return;
	const struct dns_zone *before = in->before;
	const struct known *k = ID_EMPTY(e->service) ? NULL : map_get(services, e->service.s);
	const struct dp_service *s = k ? k->s : NULL;
	bool first = k && e->state == DP_STARTING && e->runs && !e->unready &&
	             (!k->served || (before && zone_get(before, before->first, e->task.s)));
	if (first)
		map_put(&z->first, e->task.s, z);

	bool serves = e->state == DP_SERVING || first;
	if (s && serves && (!s->vip || !*s->vip))
		add_backend(z, s, "", &ip);
	if (s && (serves || (s->stateful && has_started(in, e))))
		add_backend(z, s, "tasks.", &ip);

	for (size_t i = 0; i < e->names.n; i++)
		add_ip(name_of(z, "", e->names.v[i]), &ip);
	for (size_t i = 1; i < e->names.n; i++) /* The first is the name of the task. */
		mark_alias(z, e->names.v[i]);
	mark_alias(z, e->hostname);
	struct name *own = e->hostname && *e->hostname ? name_of(z, "", e->hostname) : NULL;
	if (own && !own->service && has_started(in, e))
		add_ip(own, &ip);

	char text[IP_ADDR_TEXT_MAX];
	if (e->names.n && e->names.v[0])
		free(map_put(&z->ptrs, ip_addr_format(&ip, text), xasprintf("%s%s", e->names.v[0], z->suffix)));
}

/* addr may be NULL. */
static void add_address(struct name *n, const char *addr)
{
	struct ip_addr ip;

	if (ip_addr_parse(addr, &ip, NULL) == 0)
		add_ip(n, &ip);
}

/* ---- members -------------------------------------------------------------------------------------- */

static void remove_address(struct name *n, const char *addr)
{
	struct ip_addr ip;
	size_t kept = 0;

	if (ip_addr_parse(addr, &ip, NULL) != 0)
		return;

	for (size_t i = 0; i < n->ips.len; i++)
		if (memcmp(&n->ips.data[i], &ip, sizeof(ip)) != 0)
			n->ips.data[kept++] = n->ips.data[i];
	n->ips.len = kept;
}

/* The member takes the place of its service's virtual IP. Other services that have the name keep it. */
static void lead_to_member(struct name *n, const struct dp_service *s, const struct dp_member *m)
{
	if (!n)
		return;

	n->rank = m->rank;
	remove_address(n, s->vip);
	add_address(n, m->addr);
	add_address(n, m->addr6);
}

static bool is_name_of(const struct dp_service *s, const char *name)
{
	for (size_t i = 0; i < s->aliases.n; i++)
		if (strcasecmp(s->aliases.v[i], name) == 0)
			return true;
	return s->name && strcasecmp(s->name, name) == 0;
}

static void set_ptr(struct draft *z, const char *addr, const char *name)
{
	struct ip_addr ip;
	char text[IP_ADDR_TEXT_MAX];

	if (ip_addr_parse(addr, &ip, NULL) == 0)
		free(map_put(&z->ptrs, ip_addr_format(&ip, text), xstrdup(name)));
}

static void add_member(struct draft *z, const struct dp_service *s, const struct dp_member *m)
{
	struct name *n = name_of(z, "", m->name);
	if (!n || (n->service && !is_name_of(s, m->name)))
		return;

	lead_to_member(n, s, m);
	set_ptr(z, m->addr, m->name);
	set_ptr(z, m->addr6, m->name);
}

/* Returns the entry that these askers get. That of peers begins as a copy of everybody's. */
static struct name *name_for(struct draft *z, enum dp_direct askers, const char *name)
{
	struct name *common = name_of(z, "", name);
	if (!common || askers == DP_DIRECT_ALL)
		return common;

	char buf[ZONE_NAME_MAX + 1];
	const char *key = lowered(buf, "", name);
	struct name *n = map_get(&z->peer_names, key);
	if (n)
		return n;

	n = XNEW(struct name);
	n->asleep = common->asleep;
	n->is_domain = common->is_domain;
	VEC_EACH(&common->ips, const struct ip_addr, ip)
		vec_push(&n->ips, *ip);
	map_put(&z->peer_names, key, n);
	return n;
}

static void add_only_members(struct draft *z, const struct map *services, const struct dns_zone_in *in,
                             enum dp_direct askers)
{
	for (size_t i = 0; i < in->n_members; i++) {
		const struct dp_member *m = in->members[i];
		const struct known *k = map_get(services, m->service.s);
		if (!k || k->members != 1 || k->s->direct != askers)
			continue;

		lead_to_member(name_for(z, askers, k->s->name), k->s, m);
		for (size_t a = 0; a < k->s->aliases.n; a++)
			lead_to_member(name_for(z, askers, k->s->aliases.v[a]), k->s, m);
	}
}

static void add_members(struct draft *z, const struct map *services, const struct dns_zone_in *in)
{
	for (size_t i = 0; i < in->n_members; i++) {
		struct known *k = map_get(services, in->members[i]->service.s);
		if (!k)
			continue;

		k->members++;
		add_member(z, k->s, in->members[i]);
	}

	add_only_members(z, services, in, DP_DIRECT_ALL);
	add_only_members(z, services, in, DP_DIRECT_PEERS);
}

/* ---- drafts --------------------------------------------------------------------------------------- */

static struct draft *draft_new(const struct dns_zone_in *in)
{
	struct draft *z = XNEW(struct draft);
	char buf[ZONE_NAME_MAX + 1];
	z->suffix = xstrdup(lowered(buf, ".", in->net->name ? in->net->name : ""));
	z->net = in->net;
	struct map by_id = { 0 };
	CLEAN_FREE struct known *known = xcalloc(in->n_services + 1, sizeof(*known));
	for (size_t i = 0; i < in->n_services; i++) {
		add_service(z, in->services[i]);
		known[i].s = in->services[i];
		map_put(&by_id, in->services[i]->id.s, &known[i]);
	}
	for (size_t i = 0; i < in->n_endpoints; i++) {
		struct known *k =
			in->endpoints[i]->state == DP_SERVING ? map_get(&by_id, in->endpoints[i]->service.s) : NULL;
		if (k)
			k->served = true;
	}
	for (size_t i = 0; i < in->n_services; i++)
		if (known[i].s->wake == DP_WAKE_LOOKUP && !known[i].served)
			mark_asleep(z, known[i].s);
	for (size_t i = 0; i < in->n_endpoints; i++) {
		add_endpoint(z, &by_id, in->endpoints[i], in->endpoints[i]->addr, in);
		add_endpoint(z, &by_id, in->endpoints[i], in->endpoints[i]->addr6, in);
	}
	add_members(z, &by_id, in);
	/* Services' VIPs have names too. */
	for (size_t i = 0; i < in->n_services; i++) {
		const struct dp_service *s = in->services[i];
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
	MAP_FOREACH(&z->peer_names, e)
		vec_fini(&((struct name *)e->value)->ips);
	map_free_values(&z->peer_names);
	map_fini(&z->stateful);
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
	struct zone_name head = { .rank = n->rank, .is_domain = n->is_domain, .n = (uint32_t)n->ips.len };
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
	MAP_FOREACH(&draft->names, e)
		z.has_wildcards |= starts_with(e->key, "*.");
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
	z.stateful = put_table(&w, &draft->stateful, NULL);
	z.peer_names = put_table(&w, &draft->peer_names, put_name);
	z.stack_of = put_table(&w, &draft->stack_of, put_text);
	z.stacks = put_table(&w, &draft->stacks, put_stack);
	z.size = next_at(&w);
	memcpy(out->data + w.start, &z, sizeof(z));
}

struct stack_objects {
	struct VEC(const struct dp_service *) services;
	struct VEC(const struct dp_endpoint *) endpoints;
};

struct dns_zone *dns_zone_new(const struct dns_zone_in *in)
{
	struct draft *z = draft_new(in);
	CLEAN_MAP struct map stacks = { 0 };
	for (size_t i = 0; i < in->n_services; i++) {
		const char *stack = in->services[i]->stack;
		if (!stack || !*stack)
			continue;
		struct stack_objects *m = MAP_ENSURE(&stacks, stack, struct stack_objects);
		vec_push(&m->services, in->services[i]);
		free(map_put(&z->stack_of, in->services[i]->id.s, xstrdup(stack)));
	}
	for (size_t i = 0; i < in->n_endpoints; i++) {
		const char *stack = map_get(&z->stack_of, in->endpoints[i]->service.s);
		struct stack_objects *m = stack ? map_get(&stacks, stack) : NULL;
		if (m)
			vec_push(&m->endpoints, in->endpoints[i]);
	}
	MAP_FOREACH(&stacks, e) {
		CLEAN_FREE struct stack_objects *m = e->value;
		struct draft *own = z;
		if (m->services.len < in->n_services) {
			struct dns_zone_in part = *in;
			part.services = m->services.data;
			part.n_services = m->services.len;
			part.endpoints = m->endpoints.data;
			part.n_endpoints = m->endpoints.len;
			own = draft_new(&part);
		}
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
