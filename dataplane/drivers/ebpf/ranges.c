// SPDX-License-Identifier: GPL-2.0-or-later
/* A service's flags, the address ranges that limit its published ports, its public ports and its ejected backends. */
#include <arpa/inet.h>

#include "dataplane/drivers/ebpf/internal.h"

static struct abi_range_key range_key(const struct service *s, const struct ebpf_range *r)
{
	uint32_t prefix = addr_prefix(&r->net, r->prefix);
	struct abi_addr net = ebpf_addr(&r->net);

	return (struct abi_range_key){ .prefix = 64 + prefix,
		                       .service = s->index,
		                       .kind = r->dialled ? RANGE_DIALLED : RANGE_SOURCE,
		                       .net = addr_masked(&net, prefix) };
}

static uint32_t flags_of(const struct ebpf_service *w)
{
	uint32_t flags = (w->direct_return ? SERVICE_DIRECT : 0) | (w->affinity_s ? SERVICE_AFFINITY : 0) |
	                 (w->wake || w->refuses ? SERVICE_SLEEPS : 0) | (w->encrypted ? SERVICE_ENCRYPTED : 0);

	for (size_t i = 0; i < w->n_ranges; i++)
		flags |= w->ranges[i].dialled ? SERVICE_DIALLED : SERVICE_SOURCES;
	return flags;
}

struct range_keys VEC(struct abi_range_key);

static bool has_key(const struct abi_range_key *v, size_t n, const struct abi_range_key *k)
{
	for (size_t i = 0; i < n; i++)
		if (memcmp(&v[i], k, sizeof(*k)) == 0)
			return true;
	return false;
}

static void ranges_drop(struct ebpf *e, struct service *s, const struct range_keys *keep)
{
	for (size_t i = s->ranges.len; i-- > 0;) {
		if (has_key(keep->data, keep->len, &s->ranges.data[i]))
			continue;
		table_del(&e->ranges, &s->ranges.data[i]);
		vec_remove(&s->ranges, i);
	}
}

static void keys_of(const struct service *s, const struct ebpf_service *w, struct range_keys *out)
{
	for (size_t i = 0; i < w->n_ranges; i++)
		vec_push(out, range_key(s, &w->ranges[i]));
	for (size_t i = 0; i < ARRAY_SIZE(w->public_ports) && w->public_ports[i]; i++) {
		struct abi_who who = who_of(w->key);
		struct abi_addr at = { { who.w[0], who.w[1], htons(w->public_ports[i]) } };
		vec_push(out, ((struct abi_range_key){ 192, 0, RANGE_PUBLIC, at }));
	}
	for (const struct ebpf_backend *b = w->backends; b < w->backends + w->n; b++)
		for (size_t i = 0; i < ARRAY_SIZE(b->ejected) && b->ejected[i]; i++) {
			struct abi_addr at = { { 0, 0, htons(b->ejected[i]), ebpf_addr(&b->ip).w[3] } };
			vec_push(out, ((struct abi_range_key){ 192, s->index, RANGE_EJECTED, at }));
		}
}

bool lb_has_ejected(const struct ebpf_service *w)
{
	for (size_t i = 0; i < w->n; i++)
		if (*w->backends[i].ejected)
			return true;
	return false;
}

/* The flag stays while a backend lives that may have taken connections of an ejected one. */
static uint32_t ejects_flag(const struct service *s, const struct ebpf_service *w)
{
	bool ejects = lb_has_ejected(w);

	for (size_t i = 0; i < s->members.len; i++)
		ejects |= s->members.data[i]->takes_over;
	return ejects ? SERVICE_EJECTS : 0;
}

void lb_set_flags(struct ebpf *e, struct service *s, const struct ebpf_service *w, uint32_t more)
{
	struct abi_service *a = &e->services[s->index];
	uint32_t flags = flags_of(w) | more;
	bool turned = (flags ^ a->flags) & SERVICE_AFFINITY,
	     other = turned ? lb_prev_rehash(e, s) : lb_prev_is_other(a);

	if (w->affinity_s)
		growth_prepare(e, TABLE_AFFINITY);
	a->affinity_s = w->affinity_s;
	__atomic_store_n(&a->flags, flags | (other ? SERVICE_PREV_OTHER : 0), __ATOMIC_RELEASE);
}

/* New ranges first, then the flags, then old ranges go: meanwhile no client is let in or kept out by mistake. */
int lb_set_policy(struct ebpf *e, struct service *s, const struct ebpf_service *w, struct mesh_err *err)
{
	CLEAN_VEC struct range_keys want = { 0 };
	uint32_t one = 1;

	keys_of(s, w, &want);
	VEC_EACH(&want, const struct abi_range_key, k) {
		int rc = table_set(&e->ranges, k, &one, e->pass, "ranges", err);
		if (rc)
			return rc;
		if (!has_key(s->ranges.data, s->ranges.len, k))
			vec_push(&s->ranges, *k);
	}
	lb_set_flags(e, s, w, (w->n_split ? SERVICE_SPLIT : 0) | ejects_flag(s, w));
	ranges_drop(e, s, &want);
	return 0;
}

void lb_ranges_fini(struct ebpf *e, struct service *s)
{
	ranges_drop(e, s, &(struct range_keys){ 0 });
}
