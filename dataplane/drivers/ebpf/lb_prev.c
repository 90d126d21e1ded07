// SPDX-License-Identifier: GPL-2.0-or-later
/* The previous load balancing table of a service (lb.c). */
#include "dataplane/drivers/ebpf/internal.h"

#define MAX(a, b) ((a) > (b) ? (a) : (b))

static uint32_t slot_at(const uint32_t *table, uint64_t word, uint32_t i)
{
	return table ? table[i & ((1u << (word & 31)) - 1)] : 0;
}

static uint32_t other_at(const struct service *s, uint32_t prev, uint32_t i)
{
	if (s->others)
		return s->others[i & ((1u << s->others_bits) - 1)];
	return s->others_unknown && (prev & SLOT_LOOKUP) ? OTHERS_MANY : 0;
}

/* Adds backend to the others of a slot with this base. */
static uint32_t other_with(const struct ebpf *e, uint32_t others, uint32_t backend, uint32_t base)
{
	if (others == OTHERS_MANY || backend == base || backend == others || !backend_lives(e, backend))
		return others;
	return others ? OTHERS_MANY : backend;
}

static void fill(struct ebpf *e, struct service *s, uint64_t prev, const uint32_t *new, unsigned new_bits)
{
	const struct abi_service *a = &e->services[s->index];
	const uint32_t *c = lb_table(e, a->cur), *p = lb_table(e, a->prev);
	unsigned bits = prev & 0xff;
	uint32_t *out = lb_table(e, prev), *others = xcalloc((size_t)1 << bits, sizeof(*others));
	bool any = false;

	for (uint32_t i = 0; i < 1u << bits; i++) {
		uint32_t was = slot_at(c, a->cur, i), raw = slot_at(p, a->prev, i), other = other_at(s, raw, i);
		uint32_t base = raw ? raw & ~SLOT_LOOKUP : was;
		if (base && base == was && !other && base == slot_at(new, new_bits, i)) {
			out[i] = base; /* as most slots: new has only backends that live */
			continue;
		}
		if (!backend_lives(e, base))
			base = slot_at(new, new_bits, i);
		other = other == OTHERS_MANY || (backend_lives(e, other) && other != base) ? other : 0;
		other = other_with(e, other, was, base);
		others[i] = other;
		any |= other != 0;
		/* While no backend serves there is no base, but flows in "choices" go on. */
		out[i] = base | (other ? SLOT_LOOKUP : 0);
	}
	free(s->others);
	s->others = any ? others : NULL;
	s->others_bits = bits;
	s->others_unknown = false;
	if (!any)
		free(others);
}

uint64_t lb_prev_build(struct ebpf *e, struct service *s, const uint32_t *new, unsigned new_bits)
{
	const struct abi_service *a = &e->services[s->index];
	/* At least as many slots as the tables it is built from. */
	unsigned old_bits = (unsigned)MAX(a->cur & 0xff, a->prev & 0xff);
	uint64_t prev = lb_table_alloc(e, MAX(old_bits, new_bits));

	if (prev)
		fill(e, s, prev, new, new_bits);
	return prev;
}

/* Makes every packet of the service look in "choices" before it follows the table. */
static void lookup_all(struct ebpf *e, struct service *s)
{
	uint64_t prev = e->services[s->index].prev;
	uint32_t *m = lb_table(e, prev);

	for (uint32_t i = 0; m && i < 1u << (prev & 31); i++)
		m[i] |= SLOT_LOOKUP;
	free(TAKE(s->others));
	s->others_unknown = true;
}

bool lb_prev_rehash(struct ebpf *e, struct service *s)
{
	struct abi_service *a = &e->services[s->index];
	uint64_t old = a->prev, prev = 0;

	s->built = 0;
	if (lb_prev_is_other(a)) /* switched back: prev has the right hash */
		return false;
	if (old || a->cur)
		prev = lb_prev_build(e, s, lb_table(e, a->cur), (unsigned)(a->cur & 0xff));
	a->changed_ns = lb_now_ns();
	if (prev) {
		__atomic_store_n(&a->prev, prev, __ATOMIC_RELEASE);
		lb_table_free(e, old);
	}
	lookup_all(e, s);
	return a->prev != 0;
}

void lb_prev_clean(struct ebpf *e, struct service *s)
{
	struct abi_service *a = &e->services[s->index];
	const uint32_t *c = lb_table(e, a->cur);
	uint32_t *m = lb_table(e, a->prev);
	bool says = false, other_hash = lb_prev_is_other(a);

	for (uint32_t i = 0; m && i < 1u << (a->prev & 31); i++) {
		uint32_t base = m[i] & ~SLOT_LOOKUP, other = other_at(s, m[i], i),
			 now = other_hash ? 0 : slot_at(c, a->cur, i);
		base = backend_lives(e, base) ? base : now;
		if (other != OTHERS_MANY && (!backend_lives(e, other) || other == base))
			other = 0;
		if (s->others)
			s->others[i & ((1u << s->others_bits) - 1)] = other;
		m[i] = (backend_lives(e, base) ? base : 0) | (other ? SLOT_LOOKUP : 0);
		says |= m[i] != now;
	}
	if (!m || says)
		return;
	lb_table_free(e, a->prev);
	__atomic_store_n(&a->prev, 0, __ATOMIC_RELEASE);
	__atomic_store_n(&a->flags, a->flags & ~SERVICE_PREV_OTHER, __ATOMIC_RELEASE);
	free(TAKE(s->others));
	s->others_unknown = false;
}
