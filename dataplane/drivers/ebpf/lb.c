// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Services, backends and their Maglev tables, in memory shared with the programs: only making room takes system calls.
 * A table is never changed while a program may read it: a new one is written elsewhere, and one word switches to it.
 * The previous table has for every slot the oldest backend that still lives: its flows are not in "choices", however
 * often the backends have changed since. No step depends on how many services there are.
 */
#include "dataplane/drivers/ebpf/internal.h"
#include "dataplane/plan/turns.h"

/* ---- services and members ---- */

struct service *lb_service_new(struct ebpf *e, uint64_t key)
{
	bool fresh;
	uint32_t i = index_take(&e->free_services, e->n_services, &fresh);
	struct service *s;

	if (!i)
		return NULL;
	if (!service_room(e, i)) {
		vec_push(&e->free_services.free, i);
		return NULL;
	}
	s = XNEW(struct service);
	memset(&e->services[i], 0, sizeof(e->services[i]));
	e->services[i].key = key;
	s->key = key;
	s->index = i;
	return s;
}

static struct service *service_new(struct ebpf *e, uint64_t key)
{
	struct service *s = lb_service_new(e, key);

	if (s)
		(void)hset_put(&e->by_key, s);
	return s;
}

static enum abi_backend_state abi_state(enum dp_backend_state s)
{
	switch (s) {
	case DP_SERVING:
		return BACKEND_SERVING;
	case DP_DRAINING:
		return BACKEND_DRAINING;
	default:
		return BACKEND_STARTING;
	}
}

static uint8_t abi_spare(const struct ebpf_backend *b)
{
	if (b->stops)
		return BACKEND_STOPS;
	return b->suspected && !b->spare ? BACKEND_SUSPECTED : b->spare;
}

static struct member *member_new(struct ebpf *e, struct service *s, const struct abi_addr *ip)
{
	uint32_t i = lb_backend_alloc(e);

	if (!i)
		return NULL;
	*backend_at(e, i) = (struct abi_backend){
		.ip = *ip,
		.vni = e->services[s->index].vni,
		.service = s->index,
		.uid = e->next_uid++,
		.state = BACKEND_STARTING,
	};
	return member_add(e, s, i);
}

static int member_set(struct ebpf *e, struct service *s, const struct ebpf_backend *w)
{
	struct abi_addr ip = ebpf_addr(&w->ip);
	struct member *m = member_find(e, s, e->services[s->index].vni, &ip);
	const struct abi_iface *iface = NULL;
	struct abi_backend *b;

	m = m ? m : member_new(e, s, &ip);
	if (!m)
		return MESH_E_EXHAUSTED;
	m->wanted = true;
	b = backend_at(e, m->backend);
	b->node = w->local ? (struct abi_addr){} : ebpf_addr(&w->node);
	b->ifindex = w->local ? iface_of(e, b->vni, &ip, &iface) : 0;
	m->weight = w->weight ? w->weight : 1;
	if (iface)
		memcpy(b->mac, iface->mac, sizeof(b->mac));
	else
		dp_mac_of(&w->ip, b->mac);
	b->spare = abi_spare(w);
	b->state = (uint8_t)abi_state(w->suspected ? DP_SERVING : w->state);
	return 0;
}

/* ---- tables ---- */

size_t lb_serving(struct ebpf *e, const struct service *s, struct maglev_backend *out)
{
	size_t n = 0;

	for (size_t i = 0; i < s->members.len; i++) {
		uint32_t k = s->members.data[i]->backend;
		const struct abi_backend *b = backend_at(e, k);
		if (b->state == BACKEND_SERVING && !b->spare)
			out[n++] = (struct maglev_backend){ .id = hash64(&b->ip, sizeof(b->ip)),
				                            .weight = s->members.data[i]->weight,
				                            .value = k };
	}
	return n;
}

/* prev first: a program that sees the new prev and the old cur finds the same backend in both. */
static void publish(struct ebpf *e, struct service *s, uint64_t cur, uint64_t prev)
{
	struct abi_service *a = &e->services[s->index];
	uint64_t old_cur = a->cur, old_prev = a->prev;

	a->changed_ns = lb_now_ns();
	__atomic_store_n(&a->prev, prev, __ATOMIC_RELEASE);
	__atomic_store_n(&a->cur, cur, __ATOMIC_RELEASE);
	lb_table_free(e, old_cur);
	if (old_prev != prev)
		lb_table_free(e, old_prev);
}

int lb_rebuild(struct ebpf *e, struct service *s, const struct maglev_backend *list, size_t n, struct mesh_err *err)
{
	struct abi_service *a = &e->services[s->index];
	uint64_t set = hash64(list, n * sizeof(*list)) | 1;
	unsigned old_bits = (unsigned)(a->cur & 0xff), bits = maglev_bits(n);
	uint64_t cur = 0, prev = 0;

	if (set == s->built)
		return 0;
	CLEAN_FREE uint32_t *want = xcalloc((size_t)1 << bits, sizeof(*want));
	maglev_build(want, bits, list, n);
	s->built = set;
	if (a->cur && n && bits == old_bits && !memcmp(want, lb_table(e, a->cur), sizeof(*want) << bits))
		return 0;
	if (!a->cur && !n)
		return 0;
	if (n) {
		cur = lb_table_alloc(e, bits);
		if (!cur) {
			s->built = 0;
			return mesh_fail(err, MESH_E_EXHAUSTED, "no memory for another load balancing table");
		}
		memcpy(lb_table(e, cur), want, sizeof(*want) << bits);
	}
	/* Without memory for it, old flows of moved slots depend on "choices" and on a second chance. */
	if (lb_prev_is_other(a))
		prev = a->prev;
	else if (a->cur || a->prev)
		prev = lb_prev_build(e, s, want, bits);
	publish(e, s, cur, prev);
	return 0;
}

#define TURNS_TABLE(word) ((word) & ((1ULL << ABI_TURNS_SHIFT) - 1))

/* Without a table of turns, as for a single backend, sockets take a random slot. */
static void set_turns(struct ebpf *e, const struct service *s, const struct maglev_backend *list, size_t n)
{
	struct abi_service *a = &e->services[s->index];
	CLEAN_FREE uint32_t *weights = n > 1 ? xcalloc(n, sizeof(*weights)) : NULL;
	CLEAN_VEC struct turns order = { 0 };
	uint64_t old = a->turns, table = 0;

	for (size_t i = 0; weights && i < n; i++)
		weights[i] = list[i].weight;
	if (weights)
		turns_order(weights, n, &order);

	unsigned bits = MAGLEV_BITS_MIN;
	while (order.len > (size_t)1 << bits)
		bits = bits == MAGLEV_BITS_MIN ? maglev_bits(2) : bits + 2;
	if (order.len)
		table = lb_table_alloc(e, bits);
	for (size_t i = 0; table && i < order.len; i++)
		lb_table(e, table)[i] = list[order.data[i]].value;

	__atomic_store_n(&a->turns, table ? table | (uint64_t)order.len << ABI_TURNS_SHIFT : 0, __ATOMIC_RELEASE);
	lb_table_free(e, TURNS_TABLE(old));
}

static bool any_gone(struct ebpf *e, const struct service *s)
{
	for (size_t i = 0; i < s->members.len; i++)
		if (backend_at(e, s->members.data[i]->backend)->state == BACKEND_GONE)
			return true;
	return false;
}

void lb_clear_gone(struct ebpf *e, struct service *s, bool any)
{
	const struct abi_service *a = &e->services[s->index];
	uint32_t *c = any ? lb_table(e, a->cur) : NULL;

	for (uint32_t i = 0; c && i < 1u << (a->cur & 31); i++)
		if (c[i] && !backend_lives(e, c[i]))
			c[i] = 0;
	lb_prev_clean(e, s);
}

/* Clears backends that are gone from the service's own tables, and frees them. */
static void drop_gone(struct ebpf *e, struct service *s)
{
	const struct abi_service *a = &e->services[s->index];

	lb_clear_gone(e, s, any_gone(e, s));
	for (size_t i = s->members.len; i-- > 0;) {
		struct member *m = s->members.data[i];
		struct abi_addr ip = m->at.ip;
		if (backend_at(e, m->backend)->state != BACKEND_GONE)
			continue;
		vec_remove(&s->members, i);
		lb_backend_free(e, m->backend);
		member_free(e, m);
		endpoint_refresh(e, a->vni, &ip);
	}
}

/* Links the tasks here and the next node's, from the end: a program that reads meanwhile finds a list that ends. */
static void set_search(struct ebpf *e, const struct service *s, const struct ebpf_service *w)
{
	struct abi_addr ip = ebpf_addr(&w->search.next);
	const struct member *next = w->search.steps ? member_find(e, s, w->vni, &ip) : NULL;
	uint32_t first = next ? next->backend : 0;

	for (size_t i = 0; i < s->members.len; i++) {
		const struct member *m = s->members.data[i];
		struct abi_backend *b = backend_at(e, m->backend);
		if (!m->wanted || b->node.w[3])
			continue;
		__atomic_store_n(&b->next, first, __ATOMIC_RELEASE);
		first = m->backend;
	}
	__atomic_store_n(&e->services[s->index].search, first << 8 | w->search.steps, __ATOMIC_RELEASE);
}

int ebpf_set_service(struct ebpf *e, const struct ebpf_service *w, struct mesh_err *err)
{
	struct service *s = lb_service(e, w->key);
	int rc = 0;

	if (!w->key)
		return mesh_fail(err, MESH_E_INVALID, "a service needs a key");
	if (s) /* no packet reaches a new one yet */
		endpoints_flush_early(e);
	lb_retired_release(e, false);
	s = s ? s : service_new(e, w->key);
	if (!s)
		return mesh_fail(err, MESH_E_EXHAUSTED, "a node holds %u services", e->n_services - 1);
	s->pass = e->pass;
	e->services[s->index].vni = w->vni;
	rc = lb_split_add(e, s, w, err);
	rc = rc ? rc : lb_set_policy(e, s, w, err);
	if (rc)
		return rc;
	for (size_t i = 0; i < s->members.len; i++)
		s->members.data[i]->wanted = false;
	for (size_t i = 0; i < w->n && !rc; i++)
		rc = member_set(e, s, &w->backends[i]);
	if (rc)
		return mesh_fail(err, rc, "a node holds %u backends", e->backends.per * e->backends.max - 1);
	bool ejects = lb_has_ejected(w);
	for (size_t i = 0; i < s->members.len; i++) {
		s->members.data[i]->takes_over |= ejects;
		if (!s->members.data[i]->wanted)
			backend_at(e, s->members.data[i]->backend)->state = BACKEND_GONE;
	}
	set_search(e, s, w);
	uint64_t built = s->built;
	bool gone = any_gone(e, s);
	CLEAN_FREE struct maglev_backend *list = xcalloc(s->members.len + 1, sizeof(*list));
	size_t serving = lb_serving(e, s, list);
	rc = lb_rebuild(e, s, list, serving, err);
	if (rc || built != s->built)
		set_turns(e, s, list, serving);
	rc = rc ? rc : lb_split_update(e, s, w, gone, err);
	if (rc)
		return rc;
	if (built != s->built || gone)
		drop_gone(e, s);
	for (size_t i = 0; i < s->members.len; i++)
		endpoint_refresh(e, w->vni, &s->members.data[i]->at.ip);
	return 0;
}

static void service_free(struct service *s)
{
	for (size_t i = 0; i < s->members.len; i++)
		free(s->members.data[i]);
	vec_fini(&s->members);
	vec_fini(&s->ranges);
	for (size_t i = 0; i < s->split.len; i++)
		service_free(s->split.data[i].tables);
	vec_fini(&s->split);
	free(s->others);
	free(s);
}

void lb_service_free(struct ebpf *e, struct service *s)
{
	struct abi_service *a = &e->services[s->index];

	publish(e, s, 0, 0);
	a->flags = 0;
	a->key = 0;
	vec_push(&e->free_services.free, s->index);
	service_free(s);
}

void ebpf_del_service(struct ebpf *e, uint64_t key)
{
	struct service *s = lb_service(e, key);

	if (!s)
		return;
	lb_retired_release(e, false);
	lb_split_clear(e, s);
	e->services[s->index].search = 0;
	set_turns(e, s, NULL, 0);
	publish(e, s, 0, 0);
	for (size_t i = 0; i < s->members.len; i++)
		backend_at(e, s->members.data[i]->backend)->state = BACKEND_GONE;
	drop_gone(e, s);
	lb_ranges_fini(e, s);
	(void)hset_del(&e->by_key, &key);
	lb_service_free(e, s);
}

/* ---- after a restart ---- */

static void adopt_services(struct ebpf *e, struct service **by_index)
{
	struct lb_adoption *tables = lb_adoption_new(e);

	e->free_services.next = 1;
	for (uint32_t i = 1; i < e->services_map.size; i++) {
		struct abi_service *a = &e->services[i];
		if (!service_there(e, i))
			continue;
		struct service *s = XNEW(struct service);
		s->key = a->key;
		s->index = i;
		s->others_unknown = true;
		a->cur = lb_adopt_table(e, tables, a->cur) ? a->cur : 0;
		a->prev = lb_adopt_table(e, tables, a->prev) ? a->prev : 0;
		a->turns = lb_adopt_table(e, tables, TURNS_TABLE(a->turns)) ? a->turns : 0;
		(void)hset_put(&e->by_key, s);
		by_index[i] = s;
		for (; e->free_services.next < i; e->free_services.next++)
			vec_push(&e->free_services.free, e->free_services.next);
		e->free_services.next = i + 1;
	}
	lb_adoption_end(e, tables);
}

static void adopt_backends(struct ebpf *e, struct service **by_index)
{
	e->free_backends.next = e->next_uid = 1;
	for (uint32_t i = 1; i < segments_size(&e->backends); i++) {
		struct abi_backend *b = backend_at(e, i);
		if (b->uid >= e->next_uid)
			e->next_uid = b->uid + 1;
		if (b->state == BACKEND_FREE)
			continue;
		for (; e->free_backends.next < i; e->free_backends.next++)
			vec_push(&e->free_backends.free, e->free_backends.next);
		e->free_backends.next = i + 1;
		if (b->service < e->n_services && by_index[b->service]) {
			member_add(e, by_index[b->service], i)->takes_over =
				e->services[b->service].flags & SERVICE_EJECTS;
		} else {
			b->state = BACKEND_FREE;
			vec_push(&e->free_backends.free, i);
		}
	}
}

void lb_adopt(struct ebpf *e)
{
	CLEAN_FREE struct service **by_index = xcalloc(e->n_services, sizeof(*by_index));

	e->by_key = HSET(struct service, key);
	e->by_place = HSET(struct member, at);
	adopt_services(e, by_index);
	lb_split_adopt(e, by_index);
	adopt_backends(e, by_index);
}

void lb_sweep(struct ebpf *e)
{
	struct VEC(uint64_t) old = {};

	HSET_FOREACH(&e->by_key, struct service, s)
		if (s->pass != e->pass)
			vec_push(&old, s->key);
	for (size_t i = 0; i < old.len; i++)
		ebpf_del_service(e, old.data[i]);
	vec_fini(&old);
}

void lb_fini(struct ebpf *e)
{
	HSET_FOREACH(&e->by_key, struct service, s)
		service_free(s);
	hset_fini(&e->by_key);
	hset_fini(&e->by_place);
	lb_tables_fini(e);
}
