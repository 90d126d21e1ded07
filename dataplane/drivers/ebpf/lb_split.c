// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * The split ranges of a service. Each has an element of "services" with tables of its own, whose slots are backends of
 * the service. They begin as a copy of the tables that had the range's clients until then, and change like any others.
 * So flows keep their task when a rule comes, changes or ends, and all nodes choose the same one.
 */
#include "dataplane/drivers/ebpf/internal.h"

#define KEY_BITS (8 * (offsetof(struct abi_split_key, net) - offsetof(struct abi_split_key, owner)))

static struct abi_split_key key_of(const struct service *s, const struct ebpf_split_range *r)
{
	uint32_t prefix = addr_prefix(&r->net, r->prefix);
	struct abi_addr net = ebpf_addr(&r->net);

	return (struct abi_split_key){ .prefix = KEY_BITS + prefix,
		                       .owner = who_of(s->key),
		                       .v6 = !ip_addr_is_v4(&r->net),
		                       .net = addr_masked(&net, prefix) };
}

static struct split_range *range_at(const struct service *s, const struct abi_split_key *k)
{
	for (size_t i = 0; i < s->split.len; i++)
		if (memcmp(&s->split.data[i].key, k, sizeof(*k)) == 0)
			return &s->split.data[i];
	return NULL;
}

static bool contains(const struct abi_split_key *outer, const struct abi_split_key *inner)
{
	struct abi_addr net = addr_masked(&inner->net, outer->prefix - KEY_BITS);

	return outer->v6 == inner->v6 && outer->prefix <= inner->prefix && memcmp(&net, &outer->net, sizeof(net)) == 0;
}

/* Whose tables the clients of k follow. */
static const struct service *tables_of(const struct service *s, const struct abi_split_key *k)
{
	const struct split_range *best = NULL;

	for (size_t i = 0; i < s->split.len; i++) {
		const struct split_range *r = &s->split.data[i];
		if (contains(&r->key, k) && (!best || r->key.prefix > best->key.prefix))
			best = r;
	}
	return best ? best->tables : s;
}

static uint64_t table_dup(struct ebpf *e, uint64_t table)
{
	unsigned bits = table & 0xff;
	uint64_t copy = table ? lb_table_alloc(e, bits) : 0;

	if (copy)
		memcpy(lb_table(e, copy), lb_table(e, table), sizeof(uint32_t) << bits);
	return copy;
}

/* NULL: no memory. */
static struct service *tables_dup(struct ebpf *e, const struct service *from, uint64_t key)
{
	struct service *t = lb_service_new(e, key);

	if (!t)
		return NULL;
	const struct abi_service *old = &e->services[from->index];
	struct abi_service *a = &e->services[t->index];
	*a = (struct abi_service){ .key = key,
		                   .cur = table_dup(e, old->cur),
		                   .prev = table_dup(e, old->prev),
		                   .changed_ns = old->changed_ns,
		                   .flags = old->flags & ~(uint32_t)SERVICE_SPLIT,
		                   .vni = old->vni,
		                   .affinity_s = old->affinity_s,
		                   .affinity_mask = key ^ old->key ^ old->affinity_mask };
	t->others = from->others ? xmemdup(from->others, sizeof(*from->others) << from->others_bits) : NULL;
	t->others_bits = from->others_bits;
	t->others_unknown = from->others_unknown;
	if (!a->cur == !old->cur && !a->prev == !old->prev)
		return t;
	lb_service_free(e, t);
	return NULL;
}

int lb_split_add(struct ebpf *e, struct service *s, const struct ebpf_service *w, struct mesh_err *err)
{
	int rc = 0;

	for (size_t i = 0; i < s->split.len; i++)
		s->split.data[i].wanted = false;
	for (size_t i = 0; i < w->n_split && !rc; i++) {
		struct abi_split_key k = key_of(s, &w->split[i]);
		if (!range_at(s, &k)) {
			struct service *t = tables_dup(e, tables_of(s, &k), hash64(&k, sizeof(k)) | 1);
			if (!t)
				return mesh_fail(err, MESH_E_EXHAUSTED, "no memory for the tables of a split's range");
			vec_push(&s->split, ((struct split_range){ .key = k, .tables = t }));
		}
		struct split_range *r = range_at(s, &k);
		struct abi_split value = { .service = r->tables->index };
		r->wanted = true;
		r->group = w->split[i].group;
		r->sleeps = w->split[i].sleeper;
		rc = table_set(&e->split_ranges, &k, &value, e->pass, "ranges of splits", err);
	}
	return rc;
}

static void range_drop(struct ebpf *e, struct service *s, size_t i)
{
	struct split_range *r = &s->split.data[i];

	table_del(&e->split_ranges, &r->key);
	__atomic_fetch_add(&e->services[s->index].refused, e->services[r->tables->index].refused, __ATOMIC_RELAXED);
	lb_service_free(e, r->tables);
	vec_remove(&s->split, i);
}

/* The backends that get the new flows of a range. */
static size_t takers(struct ebpf *e, const struct service *s, const struct ebpf_service *w, uint64_t group,
                     struct maglev_backend *out)
{
	size_t n = 0;

	if (!group)
		return lb_serving(e, s, out);
	for (size_t i = 0; i < w->n; i++) {
		struct abi_addr ip = ebpf_addr(&w->backends[i].ip);
		const struct member *m = w->backends[i].group == group ? member_find(e, s, w->vni, &ip) : NULL;
		if (m)
			out[n++] = (struct maglev_backend){ hash64(&ip, sizeof(ip)), 1, m->backend };
	}
	return n;
}

int lb_split_update(struct ebpf *e, struct service *s, const struct ebpf_service *w, bool gone, struct mesh_err *err)
{
	CLEAN_FREE struct maglev_backend *list = s->split.len ? xcalloc(w->n + 1, sizeof(*list)) : NULL;

	for (size_t i = s->split.len; i-- > 0;) {
		const struct split_range *r = &s->split.data[i];
		struct service *t = r->tables;
		uint64_t built = t->built;
		if (!r->wanted) {
			range_drop(e, s, i);
			continue;
		}
		e->services[t->index].affinity_mask = t->key ^ s->key ^ r->group;
		__atomic_store_n(&e->services[t->index].search, e->services[s->index].search, __ATOMIC_RELEASE);
		lb_set_flags(e, t, w,
		             (e->services[s->index].flags & SERVICE_EJECTS) | (r->group ? SERVICE_GROUP : 0u) |
		                     (r->sleeps ? SERVICE_SLEEPS : 0u));
		int rc = lb_rebuild(e, t, list, takers(e, s, w, r->group, list), err);
		if (rc)
			return rc;
		if (gone || built != t->built)
			lb_clear_gone(e, t, gone);
	}
	return 0;
}

void lb_split_clear(struct ebpf *e, struct service *s)
{
	while (s->split.len)
		range_drop(e, s, s->split.len - 1);
}

uint64_t lb_split_refused(const struct ebpf *e, const struct service *s)
{
	uint64_t n = 0;

	for (size_t i = 0; i < s->split.len; i++)
		n += e->services[s->split.data[i].tables->index].refused;
	return n;
}

/* Tables that no entry names stay among the services, and the sweep removes them. */
void lb_split_adopt(struct ebpf *e, struct service **by_index)
{
	HSET_FOREACH(&e->split_ranges.entries, struct table_entry, entry) {
		struct split_range r = { 0 };
		struct abi_split value;
		memcpy(&r.key, table_key(&e->split_ranges, entry), sizeof(r.key));
		memcpy(&value, entry->value, sizeof(value));
		struct service *s = lb_service(e, (uint64_t)r.key.owner.w[1] << 32 | r.key.owner.w[0]);
		r.tables = value.service < e->n_services ? by_index[value.service] : NULL;
		if (!s || !r.tables || r.tables == s)
			continue;
		by_index[value.service] = NULL;
		(void)hset_del(&e->by_key, &r.tables->key);
		vec_push(&s->split, r);
	}
}
