/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/busy.h"

#include <stdio.h>
#include <sys/param.h>

#include "bpf/abi.h"
#include "dataplane/drivers/nft/rules_int.h"

struct mark_text {
	char s[12];
};

static struct mark_text text_of(uint32_t mark)
{
	struct mark_text t;
	snprintf(t.s, sizeof(t.s), "%x", mark);
	return t;
}

/* total: the size of the whole sample, of which marks may be a part. */
static void find_busy(const struct nft_marks *marks, size_t total, const struct owned_addrs *owners, struct busy *out)
{
	struct map by_mark = { 0 }, by_owner = { 0 };
	size_t most = 0, ownerless = total;

	VEC_EACH(marks, const uint32_t, mark)
		++*MAP_ENSURE(&by_mark, text_of(*mark).s, size_t);
	VEC_EACH(owners, const struct owned_addr, a) {
		const size_t *n = map_get(&by_mark, text_of(rules_task_mark(&a->ip)).s);
		if (!n)
			continue;
		*MAP_ENSURE(&by_owner, a->owner, size_t) += *n;
		ownerless -= MIN(*n, ownerless);
	}

	VEC_EACH(owners, const struct owned_addr, a) {
		const size_t *n = map_get(&by_owner, a->owner);
		if (n && *n * ABI_RESERVE_PART > total)
			vec_push(&out->tasks, a->ip);
		if (n && *n > most && *n >= ownerless) {
			most = *n;
			out->busiest = a->ip;
		}
	}
	map_free_values(&by_mark);
	map_free_values(&by_owner);
}

void busy_in_map(const struct nft_marks *sample, const struct owned_addrs *owners, struct busy *out)
{
	find_busy(sample, sample->len, owners, out);
}

/* The kernel evicts handshakes, closed connections and short exchanges of datagrams. */
static bool is_lasting(const struct ct_flow *f)
{
	return f->stream && !f->finished && !f->reset;
}

void busy_in_conntrack(const struct ct_flows *sample, const struct owned_addrs *owners, struct busy *out)
{
	CLEAN_VEC struct nft_marks marks = { 0 };
	size_t lasting = 0;

	VEC_EACH(sample, const struct ct_flow, f) {
		vec_push(&marks, rules_task_mark(&f->answers));
		lasting += is_lasting(f);
	}
	find_busy(&marks, sample->len, owners, out);
	if (lasting * 4 < sample->len * 3)
		out->tasks.len = 0;
}
