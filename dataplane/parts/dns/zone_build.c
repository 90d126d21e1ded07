/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Collects the names of a network in maps, and writes them as a zone. */
#include <strings.h>
#include <sys/param.h>

#include "dataplane/parts/dns/zone_format.h"
#include "dataplane/state/dns.h"

struct name {
	struct VEC(struct ip_addr) ips;
	bool service; /* a service's, or an alias of one */
	bool is_domain;
	service_id asleep;
	uint32_t rank;
	struct str_list services; /* as in zone_name */
};

/* The targets of the SRV records below one name. */
struct targets {
	struct VEC(struct zone_task) tasks;
	uint32_t rank;
};

/* A name of a service, and that with "tasks." before it. Both may be NULL. */
struct service_name {
	struct name *own, *tasks;
};

/* A service, and whether one of its tasks serves. */
struct known {
	const struct dp_service *s;
	char *internal;     /* its name below .internal; may be NULL */
	bool owns_internal; /* No alias is that name. */
	struct VEC(struct service_name) names;
	struct ip_addr vip;
	bool has_vip, served;
	size_t members;
};

/* The zone of a stack's services alone needs no names below .internal, which no other stack has. */
enum draft_of { OF_NETWORK, OF_STACK };

/* The maps are those of struct dns_zone. */
struct draft {
	const struct dp_network *net;
	enum draft_of of;
	char *suffix;
	struct map names, peer_names; /* -> struct name */
	struct map ptrs, first, asleep, stateful, stack_of, ports;
	struct map services; /* -> struct targets */
	struct map stacks;   /* -> struct draft */
};

/* Lower-cased into a caller's buffer; empty when it is too long to be asked for. */
static const char *lowered(char out[ZONE_NAME_MAX + 1], const char *prefix, const char *name)
{
	if (strlen(prefix) + strlen(name) > ZONE_NAME_MAX)
		return "";
	stpcpy(stpcpy(out, prefix), name);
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

/* addr may be NULL. */
static void add_address(struct name *n, const char *addr)
{
	struct ip_addr ip;

	if (addr && ip_addr_parse(addr, &ip, NULL) == 0)
		add_ip(n, &ip);
}

/* ---- services ------------------------------------------------------------------------------------- */

static void note_service(struct name *n, const char *internal)
{
	if (n && internal)
		strs_add_once(&n->services, internal);
}

static void add_service_name(struct draft *z, struct known *k, const char *text)
{
	const struct service_name n = { name_of(z, "", text), name_of(z, "tasks.", text) };
	if (n.own)
		n.own->service = true;
	if (k->has_vip)
		add_ip(n.own, &k->vip);
	note_service(n.own, k->internal);
	note_service(n.tasks, k->internal);
	vec_push(&k->names, n);
}

/* No server outside has records for the peers of the VPN. */
static void mark_alias(struct draft *z, const char *alias)
{
	bool is_domain = alias && strchr(alias, '.') && !dp_name_is_in(alias, DP_VPN_DOMAIN);
	struct name *n = is_domain ? name_of(z, "", alias) : NULL;
	if (n)
		n->is_domain = true;
}

static void add_service(struct draft *z, struct known *k)
{
	const struct dp_service *s = k->s;
	char internal[DP_NAME_SIZE];
	if (dp_internal_name(s->name, s->stack, internal))
		k->internal = xstrdup(internal);
	k->has_vip = s->vip && *s->vip && ip_addr_parse(s->vip, &k->vip, NULL) == 0;
	if (s->stateful)
		map_put(&z->stateful, s->id.s, z);

	if (s->name && *s->name)
		add_service_name(z, k, s->name);
	for (size_t i = 0; i < s->aliases.n; i++) {
		add_service_name(z, k, s->aliases.v[i]);
		mark_alias(z, s->aliases.v[i]);
	}
}

/* NULL: the draft has no SRV records for the service. */
static struct targets *targets_of(struct draft *z, const struct known *k)
{
	return k && k->internal && z->of == OF_NETWORK ? MAP_ENSURE(&z->services, k->internal, struct targets) : NULL;
}

/* An alias that is such a name keeps its addresses. */
static void add_internal_names(struct draft *z, struct known *all, size_t n)
{
	for (struct known *k = all; k < all + n; k++)
		k->owns_internal = k->internal && !map_has(&z->names, k->internal);

	for (struct known *k = all; k < all + n; k++) {
		if (k->owns_internal)
			add_service_name(z, k, k->internal);
		if (!k->s->srv.n || !targets_of(z, k))
			continue;

		LIST_EACH(&k->s->srv, const struct str_pair, port) {
			CLEAN_FREE char *key = xasprintf("%s.%s", port->key ?: "", k->internal);
			free(map_put(&z->ports, key, xstrdup(port->value ?: "")));
		}
	}
}

static void mark_asleep(struct draft *z, const struct known *k)
{
	map_put(&z->asleep, k->s->id.s, z);
	VEC_EACH(&k->names, const struct service_name, n) {
		if (n->own)
			n->own->asleep = k->s->id;
		if (n->tasks)
			n->tasks->asleep = k->s->id;
	}
}

/* ---- the targets of SRV records ------------------------------------------------------------------- */

static struct zone_task *add_target(struct targets *all, const char *name, const char *addr, const char *addr6)
{
	struct zone_task t;
	char buf[ZONE_NAME_MAX + 1];

	memset(&t, 0, sizeof(t));
	const char *label = lowered(buf, "", name ?: "");
	memcpy(t.label, label, strnlen(label, sizeof(t.label) - 1));
	for (char *dot = t.label; (dot = strchr(dot, '.'));)
		*dot = '-';
	t.n_ips += addr && ip_addr_parse(addr, &t.ips[t.n_ips], NULL) == 0;
	t.n_ips += addr6 && ip_addr_parse(addr6, &t.ips[t.n_ips], NULL) == 0;
	if (!*t.label || !t.n_ips)
		return NULL;

	vec_push(&all->tasks, t);
	return &all->tasks.data[all->tasks.len - 1];
}

/* Members need each other's records before any of them runs. */
static void add_member_targets(struct draft *z, const struct map *services, const struct dns_zone_in *in)
{
	for (size_t i = 0; i < in->n_members; i++) {
		const struct dp_member *m = in->members[i];
		struct targets *all = targets_of(z, map_get(services, m->service.s));
		struct zone_task *t = all ? add_target(all, m->name, m->addr, m->addr6) : NULL;
		if (!t)
			continue;

		t->is_listed = true;
		all->rank = MAX(all->rank, m->rank);
	}
}

static struct zone_task *target_at(const struct targets *all, const char *addr)
{
	struct ip_addr ip;
	if (!addr || ip_addr_parse(addr, &ip, NULL) != 0)
		return NULL;

	VEC_EACH(&all->tasks, struct zone_task, t)
		if (memcmp(&t->ips[0], &ip, sizeof(ip)) == 0)
			return t;
	return NULL;
}

static void set_ports(struct zone_task *t, const char *listens)
{
	t->n_ports = 0;
	for (char *end; listens && t->n_ports < ARRAY_SIZE(t->ports); listens = end) {
		uint16_t port = (uint16_t)strtoul(listens, &end, 10);
		if (!port)
			return;
		t->ports[t->n_ports++] = port;
	}
}

static void add_task_target(struct draft *z, const struct known *k, const struct dp_endpoint *e, bool is_listed)
{
	struct targets *all = e->listens || k->s->srv.n ? targets_of(z, k) : NULL;
	if (!all)
		return;

	const char *addr = e->addr ?: e->addr6;
	struct zone_task *t = k->s->stateful ? target_at(all, addr) : NULL;
	if (!t)
		t = add_target(all, e->task.s, e->addr, e->addr6);
	if (!t)
		return;

	t->is_listed |= is_listed;
	set_ports(t, e->listens);
}

/* ---- tasks ---------------------------------------------------------------------------------------- */

/* Only the endpoints of services say whether their task runs. */
static bool has_started(const struct dns_zone_in *in, const struct dp_endpoint *e)
{
	if (e->runs || e->state == DP_SERVING || ID_EMPTY(e->service))
		return true;
	return in->attached && map_has(in->attached, e->task.s);
}

/* A task that does not serve yet counts as serving if it began while no other did. */
static bool is_first(const struct dns_zone_in *in, const struct known *k, const struct dp_endpoint *e)
{
	return e->state == DP_STARTING && e->runs && !e->unready &&
	       (!k->served || (in->before && zone_get(in->before, in->before->first, e->task.s)));
}

/* Adds the task to the names of its service. */
static void add_backend(struct draft *z, const struct known *k, const struct dp_endpoint *e,
                        const struct dns_zone_in *in)
{
	bool first = is_first(in, k, e);
	if (first)
		map_put(&z->first, e->task.s, z);

	bool serves = e->state == DP_SERVING || first;
	bool is_listed = serves || (k->s->stateful && has_started(in, e));
	const char *const addrs[] = { e->addr, e->addr6 };
	for (size_t i = 0; i < ARRAY_SIZE(addrs); i++) {
		struct ip_addr ip;
		if (!addrs[i] || ip_addr_parse(addrs[i], &ip, NULL) != 0)
			continue;

		VEC_EACH(&k->names, const struct service_name, n) {
			add_ip(serves && !k->has_vip ? n->own : NULL, &ip);
			/* "tasks.web.internal" may be the service tasks of the stack web. */
			add_ip(is_listed && n->tasks && !n->tasks->service ? n->tasks : NULL, &ip);
		}
	}
	add_task_target(z, k, e, is_listed);
}

/* Adds the names that the task has alone. */
static void add_endpoint(struct draft *z, const struct dp_endpoint *e, const char *addr, const struct dns_zone_in *in)
{
	struct ip_addr ip;
	if (ip_addr_parse(addr, &ip, NULL) != 0)
		return;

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
	strs_add_all(&n->services, &common->services);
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
		if (k->owns_internal)
			lead_to_member(name_for(z, askers, k->internal), k->s, m);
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

static struct draft *draft_new(const struct dns_zone_in *in, enum draft_of of)
{
	struct draft *z = XNEW(struct draft);
	char buf[ZONE_NAME_MAX + 1];
	z->suffix = xstrdup(lowered(buf, ".", in->net->name ? in->net->name : ""));
	z->net = in->net;
	z->of = of;
	struct map by_id = { 0 };
	CLEAN_FREE struct known *known = xcalloc(in->n_services + 1, sizeof(*known));
	for (size_t i = 0; i < in->n_services; i++) {
		known[i].s = in->services[i];
		add_service(z, &known[i]);
		map_put(&by_id, in->services[i]->id.s, &known[i]);
	}
	if (of == OF_NETWORK)
		add_internal_names(z, known, in->n_services);
	add_member_targets(z, &by_id, in);
	for (size_t i = 0; i < in->n_endpoints; i++) {
		struct known *k =
			in->endpoints[i]->state == DP_SERVING ? map_get(&by_id, in->endpoints[i]->service.s) : NULL;
		if (k)
			k->served = true;
	}
	for (size_t i = 0; i < in->n_services; i++)
		if (known[i].s->wake == DP_WAKE_LOOKUP && !known[i].served)
			mark_asleep(z, &known[i]);
	for (size_t i = 0; i < in->n_endpoints; i++) {
		const struct dp_endpoint *e = in->endpoints[i];
		const struct known *k = ID_EMPTY(e->service) ? NULL : map_get(&by_id, e->service.s);
		if (k)
			add_backend(z, k, e, in);
		add_endpoint(z, e, e->addr, in);
		add_endpoint(z, e, e->addr6, in);
	}
	add_members(z, &by_id, in);
	/* Services' VIPs have names too. */
	for (size_t i = 0; i < in->n_services; i++) {
		const struct dp_service *s = in->services[i];
		char text[IP_ADDR_TEXT_MAX];
		if (s->name && *s->name && known[i].has_vip)
			free(map_put(&z->ptrs, ip_addr_format(&known[i].vip, text),
			             xasprintf("%s%s", s->name, z->suffix)));
		free(known[i].internal);
		vec_fini(&known[i].names);
	}
	map_fini(&by_id);
	return z;
}

static void name_free(struct name *n)
{
	vec_fini(&n->ips);
	strs_clear(&n->services);
	free(n);
}

static void targets_free(struct targets *t)
{
	vec_fini(&t->tasks);
	free(t);
}

static void draft_free(struct draft *z)
{
	MAP_FOREACH(&z->stacks, e)
		if (e->value != z)
			draft_free(e->value);
	map_fini_with(&z->names, name_free);
	map_fini_with(&z->peer_names, name_free);
	map_fini_with(&z->services, targets_free);
	map_free_values(&z->ports);
	map_fini(&z->stateful);
	map_fini(&z->stacks);
	map_free_values(&z->stack_of);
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

static void put_keys(const struct writer *w, const struct str_list *keys)
{
	size_t size = 1;
	for (size_t i = 0; i < keys->n; i++)
		size += strlen(keys->v[i]) + 1;

	uint32_t at = put(w, NULL, size);
	char *to = (char *)w->out->data + w->start + at;
	for (size_t i = 0; i < keys->n; i++)
		to = stpcpy(to, keys->v[i]) + 1;
}

static void put_name(const struct writer *w, const void *value)
{
	const struct name *n = value;
	struct zone_name head = { .rank = n->rank, .is_domain = n->is_domain, .n = (uint32_t)n->ips.len };
	uint32_t head_at = put(w, NULL, sizeof(head));

	put(w, n->ips.data, n->ips.len * sizeof(*n->ips.data));
	if (!ID_EMPTY(n->asleep))
		head.asleep_at = put(w, &n->asleep, sizeof(n->asleep));
	if (n->services.n) {
		head.services_at = next_at(w);
		put_keys(w, &n->services);
	}
	memcpy(w->out->data + w->start + head_at, &head, sizeof(head));
}

static void put_targets(const struct writer *w, const void *value)
{
	const struct targets *t = value;
	const struct zone_service head = { .rank = t->rank, .n = (uint32_t)t->tasks.len };

	put(w, &head, sizeof(head));
	put(w, t->tasks.data, t->tasks.len * sizeof(*t->tasks.data));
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
		size_t n;
		uint32_t hash = zone_hash(e->key, &n);
		const struct zone_slot slot = { hash, put(w, e->key, n + 1) };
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
	z.services = put_table(&w, &draft->services, put_targets);
	z.ports = put_table(&w, &draft->ports, put_text);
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
	struct draft *z = draft_new(in, OF_NETWORK);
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
			own = draft_new(&part, OF_STACK);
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
