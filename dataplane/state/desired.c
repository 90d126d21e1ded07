/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/desired.h"

#include <stdio.h>

#include "base/core/mem.h"
#include "dataplane/state/dns.h"

#define ENDED_RANGES_MAX 64 /* of one service */
#define PIECE_CHANGES 256

static const struct schema *const schemas[DP_KIND_MAX] = {
	[DP_NODE] = &dp_node_schema,       [DP_NETWORK] = &dp_network_schema,
	[DP_SERVICE] = &dp_service_schema, [DP_ENDPOINT] = &dp_endpoint_schema,
	[DP_BANS] = &dp_bans_schema,       [DP_FORMER] = &dp_former_schema,
	[DP_ADDRESS] = &dp_address_schema, [DP_BANDWIDTH] = &dp_bandwidth_schema,
	[DP_MEMBER] = &dp_member_schema,   [DP_GATEWAY] = &dp_gateway_schema,
	[DP_DNS] = &dp_dns_schema,
};

/* NULL for endpoints, which are in by_network. */
static struct map *map_of(struct desired *d, int kind)
{
	struct map *maps[DP_KIND_MAX] = { &d->nodes,      &d->networks, &d->services,  NULL,
		                          &d->bans.lists, &d->formers,  &d->addresses, &d->bandwidths,
		                          &d->members,    &d->gateways, &d->dns };
	return maps[kind];
}

/* The change's pointer to its object; NULL for an unknown kind. */
static void **object_of(struct dp_change *c)
{
	switch (c->kind) {
	case DP_NODE:
		return (void **)&c->node;
	case DP_NETWORK:
		return (void **)&c->network;
	case DP_SERVICE:
		return (void **)&c->service;
	case DP_ENDPOINT:
		return (void **)&c->endpoint;
	case DP_BANS:
		return (void **)&c->bans;
	case DP_FORMER:
		return (void **)&c->former;
	case DP_ADDRESS:
		return (void **)&c->address;
	case DP_BANDWIDTH:
		return (void **)&c->bandwidth;
	case DP_MEMBER:
		return (void **)&c->member;
	case DP_GATEWAY:
		return (void **)&c->gateway;
	case DP_DNS:
		return (void **)&c->dns;
	default:
		return NULL;
	}
}

/* Joins the parts of an endpoint's keys, cut to size. snprintf takes several times as long. */
static const char *join(char *out, size_t size, const char *const parts[4])
{
	size_t len = 0;
	for (int i = 0; i < 4; i++) {
		size_t n = strnlen(parts[i], size - 1 - len);
		memcpy(out + len, parts[i], n);
		len += n;
	}
	out[len] = '\0';
	return out;
}
#define JOIN(out, size, ...) join(out, size, (const char *const[4]){ __VA_ARGS__ })

#define KEY_MAX (2 * (MESH_ID_LEN + 1))
static const char *key_of(int kind, const void *obj, char out[KEY_MAX])
{
	const struct dp_service *s = obj;
	const struct dp_former *f = obj;
	const struct dp_member *m = obj;
	switch (kind) {
	case DP_NODE:
		return ((const struct dp_node *)obj)->id.s;
	case DP_NETWORK:
		return ((const struct dp_network *)obj)->id.s;
	case DP_BANS:
		return ((const struct dp_bans *)obj)->id;
	case DP_ADDRESS:
		return ((const struct dp_address *)obj)->id;
	case DP_BANDWIDTH:
		return ((const struct dp_bandwidth *)obj)->service.s;
	case DP_GATEWAY:
		return ((const struct dp_gateway *)obj)->id.s;
	case DP_DNS:
		return ((const struct dp_dns *)obj)->id;
	case DP_SERVICE:
		return JOIN(out, KEY_MAX, "", s->id.s, "/", s->network.s);
	case DP_MEMBER:
		return JOIN(out, KEY_MAX, "", m->id, "/", m->network.s);
	default:
		return JOIN(out, KEY_MAX, "", f->task.s, "/", f->network.s);
	}
}

/* ---- entries ------------------------------------------------------------------------------------- */

const struct desired_entry *desired_entry(const struct desired *d, const char *key)
{
	return map_get(&d->entries, key);
}

bool desired_runs_here(const struct desired *d, const struct dp_service *s)
{
	char key[DESIRED_KEY_MAX];
	const struct desired_entry *entry = desired_entry(d, JOIN(key, sizeof(key), "s ", s->id.s, "/", s->network.s));
	for (size_t i = 0; entry && i < entry->n; i++)
		if (desired_is_here(d, entry->by[i]))
			return true;
	return false;
}

static void touch_key(struct desired *d, const char *key)
{
	if (!d->all_dirty)
		map_put(&d->dirty, key, d);
}

/* Puts new (nullable) in the place of old (nullable) among the objects of the entry. */
static void replace(struct desired *d, const char *key, const void *old, const void *new)
{
	struct desired_entry *entry = map_get(&d->entries, key), *was = entry;
	size_t i = 0, n = entry ? entry->n : 0;
	touch_key(d, key);
	while (i < n && (!old || entry->by[i] != old))
		i++;
	if (i < n && new) {
		entry->by[i] = new;
	} else if (i < n) {
		memmove(&entry->by[i], &entry->by[i + 1], (n - i - 1) * sizeof(entry->by[0]));
		if (--entry->n == 0)
			free(map_del(&d->entries, key));
	} else if (new) {
		entry = xrealloc(entry, sizeof(*entry) + (n + 1) * sizeof(entry->by[0]));
		entry->n = n + 1;
		entry->by[n] = new;
		if (entry != was)
			map_put(&d->entries, key, entry);
	}
}

static const char *former_key(char out[DESIRED_KEY_MAX], const char *addr)
{
	return JOIN(out, DESIRED_KEY_MAX, "f ", addr ? addr : "", "", "");
}

/* A former address yields to a task or service that gets it. */
static void touch_former(struct desired *d, const char *addr)
{
	char key[DESIRED_KEY_MAX];
	if (d->formers.count && desired_entry(d, former_key(key, addr)))
		touch_key(d, key);
}

/* The former addresses that depend on s. */
static void touch_formers(struct desired *d, const struct dp_service *s)
{
	touch_former(d, s->vip);
	MAP_FOREACH(&d->formers, e) {
		const struct dp_former *f = e->value;
		if (ID_EQ(f->service, s->id))
			touch_former(d, f->addr);
	}
}

/* A service whose split names this one has its tasks among its backends. */
static void touch_sharers(struct desired *d, const service_id *id, const network_id *network)
{
	char key[DESIRED_KEY_MAX];
	if (d->all_dirty)
		return;
	JOIN(key, sizeof(key), "t ", id->s, "/", network->s);
	const struct desired_entry *entry = desired_entry(d, key);
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_service *s = entry->by[i];
		snprintf(key, sizeof(key), "s %s/%s", s->id.s, s->network.s);
		touch_key(d, key);
	}
}

static void replace_service(struct desired *d, const struct dp_service *s, const void *old, const void *new)
{
	const struct dp_service *was = old, *is = new;
	char key[DESIRED_KEY_MAX];
	d->secret_dirty |= (was && was->encrypted) != (is && is->encrypted);
	snprintf(key, sizeof(key), "s %s/%s", s->id.s, s->network.s);
	touch_key(d, key);
	if (s->wake) /* the clients of split ranges wait for it */
		touch_sharers(d, &s->id, &s->network);
	if (s->vip && *s->vip) {
		touch_formers(d, s);
		snprintf(key, sizeof(key), "v %s", s->vip);
		replace(d, key, old, new);
	}
	for (size_t i = 0; i < s->ports.n; i++) {
		snprintf(key, sizeof(key), "p %d %u", s->ports.v[i].protocol, s->ports.v[i].published);
		replace(d, key, old, new);
	}
	for (size_t i = 0; i < s->split.n; i++) {
		snprintf(key, sizeof(key), "t %s/%s", s->split.v[i].service.s, s->network.s);
		replace(d, key, old, new);
	}
}

static void replace_endpoint(struct desired *d, const struct dp_endpoint *e, const void *old, const void *new)
{
	char key[DESIRED_KEY_MAX];
	JOIN(key, sizeof(key), "e ", e->network.s, " ", e->addr ? e->addr : "");
	replace(d, key, old, new);
	touch_former(d, e->addr);
	if (ID_EMPTY(e->service))
		return;
	JOIN(key, sizeof(key), "s ", e->service.s, "/", e->network.s);
	replace(d, key, old, new);
	touch_sharers(d, &e->service, &e->network);
	const struct dp_service *s = d->formers.count ? map_get(&d->services, key + 2) : NULL;
	if (s && s->split.n)
		touch_formers(d, s);
}

static bool same_labels(const struct str_map *a, const struct str_map *b)
{
	for (size_t i = 0; i < a->n; i++)
		if (!streq(a->v[i].value, smap_get(b, a->v[i].key)))
			return false;
	return a->n == b->n;
}

/* Only the parts that encrypt depend on the other fields. */
static bool only_keys_differ(const struct dp_node *a, const struct dp_node *b)
{
	return a && b && streq(a->addr, b->addr) && streq(a->hostname, b->hostname) &&
	       same_labels(&a->labels, &b->labels) && dp_node_has_other_tables(a) == dp_node_has_other_tables(b);
}

/* Replaces old by new (either may be NULL) in all entries of obj, which is one of the two. */
static void replace_object(struct desired *d, int kind, const void *obj, const void *old, const void *new)
{
	char key[DESIRED_KEY_MAX];
	if (kind == DP_SERVICE)
		replace_service(d, obj, old, new);
	else if (kind == DP_FORMER)
		replace(d, former_key(key, ((const struct dp_former *)obj)->addr), old, new);
	else if (kind == DP_NODE && only_keys_differ(old, new))
		d->secret_dirty = true;
	else if (kind == DP_NODE || kind == DP_NETWORK)
		d->all_dirty = true;
}

void desired_touch_endpoint(struct desired *d, const network_id *n, const struct ip_addr *ip)
{
	char key[DESIRED_KEY_MAX], text[IP_ADDR_TEXT_MAX];
	snprintf(key, sizeof(key), "e %s %s", n->s, ip_addr_format(ip, text));
	touch_key(d, key);
}

void desired_touch_port(struct desired *d, int protocol, uint32_t published)
{
	char key[DESIRED_KEY_MAX];
	snprintf(key, sizeof(key), "p %d %u", protocol, published);
	touch_key(d, key);
}

void desired_touch_task(struct desired *d, const task_id *task, const network_id *n)
{
	const struct dp_endpoint *e = desired_endpoint(d, task->s, n->s);
	if (e)
		replace_endpoint(d, e, e, e);
}

void desired_touch_nodes(struct desired *d, const struct map *nodes)
{
	DESIRED_EACH_ENDPOINT(d, e) {
		if (!map_has(nodes, e->node.s))
			continue;
		replace_endpoint(d, e, e, e);
		map_put(&d->dirty_nets, e->network.s, d);
	}
}

/* ---- networks ------------------------------------------------------------------------------------ */

static struct desired_net *net_of(struct desired *d, const network_id *n)
{
	struct desired_net *net = map_get(&d->by_network, n->s);
	if (net)
		return net;
	net = XNEW(struct desired_net);
	net->services = HSET(struct dp_service, id);
	net->endpoints = HSET(struct dp_endpoint, task);
	map_put(&d->by_network, n->s, net);
	return net;
}

const struct dp_endpoint *desired_endpoint(const struct desired *d, const char *task, const char *network)
{
	const struct desired_net *net = map_get(&d->by_network, network);
	task_id id;
	mesh_id_set(id.s, task);
	return net ? hset_get(&net->endpoints, &id) : NULL;
}

static void place_service(struct desired *d, struct dp_service *s, bool del)
{
	struct hset *h = &net_of(d, &s->network)->services;
	(void)(del ? hset_del(h, &s->id) : hset_put(h, s));
}

/* Returns the endpoint that e replaces or removes, or NULL. */
static struct dp_endpoint *place_endpoint(struct desired *d, struct dp_endpoint *e, bool del)
{
	struct desired_net *net = del ? map_get(&d->by_network, e->network.s) : net_of(d, &e->network);
	size_t len = strlen(e->task.s);
	if (!net)
		return NULL;
	memset(e->task.s + len, 0, sizeof(e->task.s) - len); /* the set compares all bytes */
	return del ? hset_del(&net->endpoints, &e->task) : hset_put(&net->endpoints, e);
}

/* ---- changes ------------------------------------------------------------------------------------- */

static void touch(struct desired *d, int kind, const void *obj)
{
	if (kind == DP_NETWORK)
		map_put(&d->dirty_nets, ((const struct dp_network *)obj)->id.s, d);
	else if (kind == DP_SERVICE)
		map_put(&d->dirty_nets, ((const struct dp_service *)obj)->network.s, d);
	else if (kind == DP_MEMBER)
		map_put(&d->dirty_nets, ((const struct dp_member *)obj)->network.s, d);
	else if (kind == DP_ADDRESS)
		d->addresses_dirty = true;
	else if (kind == DP_DNS)
		d->dns_dirty = true;
	d->gateway_dirty |= kind == DP_GATEWAY || kind == DP_NETWORK;
}

static void clear_kind(struct desired *d, int kind)
{
	MAP_FOREACH(map_of(d, kind), e) {
		touch(d, kind, e->value);
		sch_free(schemas[kind], e->value);
	}
	map_fini(map_of(d, kind));
}

static void clear(struct desired *d)
{
	for (int k = 0; k < DP_KIND_MAX; k++)
		if (k != DP_ENDPOINT)
			clear_kind(d, k);
	MAP_FOREACH(&d->by_network, e) {
		struct desired_net *net = e->value;
		if (net->endpoints.count)
			map_put(&d->dirty_nets, e->key, d);
		HSET_FOREACH(&net->endpoints, struct dp_endpoint, ep)
			sch_free(&dp_endpoint_schema, ep);
		hset_fini(&net->services);
		hset_fini(&net->endpoints);
		free(net);
	}
	map_fini(&d->by_network);
	MAP_FOREACH(&d->entries, e)
		free(e->value);
	map_fini(&d->entries);
	map_fini(&d->dirty);
	map_fini(&d->left);
	bans_settled(&d->bans, false);
	d->all_dirty = true;
}

void desired_fini(struct desired *d)
{
	clear(d);
	map_fini(&d->dirty_nets);
	*d = (struct desired){ 0 };
}

static bool in_split(const struct dp_service *s, const service_id *id)
{
	for (size_t i = 0; i < s->split.n; i++)
		if (ID_EQ(s->split.v[i].service, *id))
			return true;
	return ID_EQ(s->id, *id);
}

/*
 * A service that has left a split may still have connections that came through it: it stays with weight 0 as long as it
 * has tasks. The manager does not send that, because it does not know when connections end.
 */
static void keep_sharers(struct desired *d, const struct dp_service *old, struct dp_service *new, bool all)
{
	char key[DESIRED_KEY_MAX];
	for (size_t i = 0; old && i < old->split.n; i++) {
		const service_id *id = &old->split.v[i].service;
		snprintf(key, sizeof(key), "s %s/%s", id->s, new->network.s);
		if (in_split(new, id) || (!all && !desired_entry(d, key)))
			continue;
		if (!new->split.n)
			*LIST_ADD(&new->split) = (struct dp_share){ .service = new->id, .weight = 1 };
		LIST_ADD(&new->split)->service = *id;
	}
}

static bool has_split_range(const struct dp_service *s, const char *range)
{
	for (size_t i = 0; i < s->split_ranges.n; i++)
		if (streq(s->split_ranges.v[i].range, range))
			return true;
	return false;
}

/* So does a range whose rule is gone, as long as the split has other services. Those that ended last come first. */
static void keep_split_ranges(const struct dp_service *old, struct dp_service *new)
{
	size_t most = new->split_ranges.n + ENDED_RANGES_MAX;
	for (size_t i = 0; old && new->split.n &&i < old->split_ranges.n &&new->split_ranges.n < most; i++) {
		const char *range = old->split_ranges.v[i].range;
		if (range && !has_split_range(new, range))
			*LIST_ADD(&new->split_ranges) =
				(struct dp_split_range){ .range = xstrdup(range), .ended = true };
	}
}

/* Takes e. */
static void apply_endpoint(struct desired *d, struct dp_endpoint *e, bool del)
{
	struct dp_endpoint *old = place_endpoint(d, e, del);
	map_put(&d->dirty_nets, e->network.s, d);
	if (!del)
		replace_endpoint(d, e, old, e);
	if (old)
		replace_endpoint(d, old, old, NULL);
	sch_free(&dp_endpoint_schema, del ? e : NULL);
	sch_free(&dp_endpoint_schema, old);
}

static void apply_change(struct desired *d, struct dp_change *c, const struct map *before)
{
	void **slot = object_of(c);
	char key[KEY_MAX];
	if (!slot || !*slot)
		return;
	void *obj = TAKE(*slot);
	if (c->kind == DP_ENDPOINT) {
		apply_endpoint(d, obj, c->del);
		return;
	}
	const char *k = key_of(c->kind, obj, key);
	void *old = map_get(map_of(d, c->kind), k);
	if (c->kind == DP_SERVICE && !c->del) {
		const struct dp_service *was = before ? map_get(before, k) : old;
		keep_sharers(d, was, obj, before);
		keep_split_ranges(was, obj);
	}
	if (c->kind == DP_BANS)
		bans_note(&d->bans, old, c->del ? NULL : obj);
	touch(d, c->kind, obj);
	if (!c->del)
		replace_object(d, c->kind, obj, old, obj);
	/* Claims that only old has; nodes have none. */
	if (old && (c->del || c->kind != DP_NODE))
		replace_object(d, c->kind, old, old, NULL);
	if (c->del)
		map_del(map_of(d, c->kind), k);
	else
		map_put(map_of(d, c->kind), k, obj);
	if (c->kind == DP_SERVICE && (old || !c->del))
		place_service(d, c->del ? old : obj, c->del);
	sch_free(schemas[c->kind], c->del ? obj : NULL);
	sch_free(schemas[c->kind], old);
}

/* ---- services that have left a network ---- */

/* Returns a service without names and addresses that has the rules of s. */
static struct dp_service *policy_of(const struct dp_service *s)
{
	struct dp_service rules = { .id = s->id, .network = s->network, .policy = s->policy };
	rules.rules = s->rules;
	rules.names = s->names;
	rules.inside = s->inside;
	return sch_dup(&dp_service_schema, &rules);
}

static void note_policy(const struct desired *d, const struct dp_service *s, struct map *policies)
{
	char key[KEY_MAX];
	const struct dp_network *net = s ? map_get(&d->networks, s->network.s) : NULL;
	if (net && (s->policy || net->closed) && !map_has(policies, key_of(DP_SERVICE, s, key)))
		map_put(policies, key, policy_of(s));
}

/* Returns the policies of the services that the delta may remove, by their keys. */
static struct map endangered_policies(const struct desired *d, const struct dp_delta *delta)
{
	struct map policies = { 0 };
	char key[KEY_MAX];
	if (delta->snapshot)
		MAP_FOREACH(&d->services, e)
			note_policy(d, e->value, &policies);

	LIST_EACH(&delta->changes, const struct dp_change, c)
		if (c->kind == DP_SERVICE && c->del && c->service)
			note_policy(d, map_get(&d->services, key_of(DP_SERVICE, c->service, key)), &policies);
	return policies;
}

/* The tasks of a removed service run on for their grace period, and its policy holds for as long. Takes policies. */
static void keep_policies(struct desired *d, struct map *policies)
{
	MAP_FOREACH(policies, e) {
		struct dp_change c = { .kind = DP_SERVICE, .service = e->value };
		if (!map_has(&d->services, e->key) && desired_runs_here(d, c.service)) {
			apply_change(d, &c, NULL);
			map_put(&d->left, e->key, NULL);
		}
		sch_free(&dp_service_schema, c.service);
	}
	map_fini(policies);
}

static void drop_unused_policies(struct desired *d)
{
	struct map left = d->left;
	d->left = (struct map){ 0 };
	MAP_FOREACH(&left, e) {
		const struct dp_service *s = map_get(&d->services, e->key);
		if (!s || s->name) /* It has come back. */
			continue;

		if (desired_runs_here(d, s))
			map_put(&d->left, e->key, NULL);
		else
			apply_change(d, &(struct dp_change){ .kind = DP_SERVICE, .del = true, .service = policy_of(s) },
			             NULL);
	}
	map_fini(&left);
}

/* ---- deltas ---- */

void desired_apply(struct desired *d, struct dp_delta *delta)
{
	struct map before = { 0 }, policies = endangered_policies(d, delta);
	if (delta->snapshot) {
		before = d->services;
		MAP_FOREACH(&before, e)
			touch(d, DP_SERVICE, e->value);
		d->services = (struct map){ 0 };
		clear(d);
		d->whole = true;
	}
	if (!ID_EMPTY(delta->self)) {
		d->all_dirty |= !ID_EQ(d->self, delta->self);
		d->self = delta->self;
	}
	for (size_t i = 0; i < delta->changes.n; i++)
		apply_change(d, &delta->changes.v[i], delta->snapshot ? &before : NULL);
	MAP_FOREACH(&before, e)
		sch_free(schemas[DP_SERVICE], e->value);
	map_fini(&before);
	keep_policies(d, &policies);
	drop_unused_policies(d);
	if (delta->version || delta->snapshot) /* the node's own changes have none */
		d->version = delta->version;
	dp_delta_free(delta);
}

/* The change borrows its object. */
typedef void (*change_fn)(void *arg, const struct dp_change *c);

/* Endpoints that claim one address come oldest first, so that the same one has it after a restart. */
static void each_endpoint(const struct desired *d, change_fn fn, void *arg)
{
	MAP_FOREACH(&d->entries, e) {
		const struct desired_entry *entry = e->value;
		for (size_t i = 0; *e->key == 'e' && i < entry->n; i++)
			fn(arg, &(struct dp_change){ .kind = DP_ENDPOINT, .endpoint = (void *)entry->by[i] });
	}
}

static void each_object(const struct desired *d, change_fn fn, void *arg)
{
	for (int k = 0; k < DP_KIND_MAX; k++) {
		if (k == DP_ENDPOINT) {
			each_endpoint(d, fn, arg);
			continue;
		}
		MAP_FOREACH(map_of((struct desired *)d, k), e) {
			struct dp_change c = { .kind = k };
			*object_of(&c) = e->value;
			fn(arg, &c);
		}
	}
}

/* The encodings of deltas, one after the other, are that of one delta with all their changes. */
struct encoding {
	struct dp_delta piece;
	struct buf bytes;
	void (*put)(void *arg, const struct buf *piece);
	void *arg;
};

static void put_piece(struct encoding *e)
{
	buf_clear(&e->bytes);
	sch_encode(&dp_delta_schema, &e->piece, &e->bytes);
	e->put(e->arg, &e->bytes);
	e->piece = (struct dp_delta){ .changes.v = e->piece.changes.v };
}

static void on_encode(void *arg, const struct dp_change *c)
{
	struct encoding *e = arg;
	if (e->piece.changes.n == PIECE_CHANGES)
		put_piece(e);
	e->piece.changes.v[e->piece.changes.n++] = *c;
}

void desired_encode(const struct desired *d, void (*put)(void *arg, const struct buf *piece), void *arg)
{
	struct dp_change changes[PIECE_CHANGES];
	struct encoding e = {
		.piece = { .version = d->version, .snapshot = true, .self = d->self, .changes.v = changes },
		.put = put,
		.arg = arg
	};
	each_object(d, on_encode, &e);
	put_piece(&e);
	buf_fini(&e.bytes);
}

static void on_copy(void *arg, const struct dp_change *c)
{
	struct dp_delta *all = arg;
	sch_copy(&dp_change_schema, LIST_ADD(&all->changes), c);
}

struct dp_delta *desired_snapshot(const struct desired *d)
{
	struct dp_delta *all = XNEW(struct dp_delta);
	*all = (struct dp_delta){ .version = d->version, .snapshot = true, .self = d->self };
	each_object(d, on_copy, all);
	return all;
}

bool desired_has_here(const struct desired *d, const char *task)
{
	MAP_FOREACH(&d->networks, n) {
		const struct dp_endpoint *e = desired_endpoint(d, task, n->key);
		if (e && desired_is_here(d, e))
			return true;
	}
	return false;
}
