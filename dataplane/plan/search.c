/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/search.h"

#include "base/core/mem.h"

static int compare(const struct ip_addr *a, const struct ip_addr *b)
{
	return memcmp(a, b, sizeof(*a));
}

static int by_node_and_task(const void *a, const void *b)
{
	const struct ebpf_backend *x = a, *y = b;
	int order = compare(&x->node, &y->node);
	return order ? order : compare(&x->ip, &y->ip);
}

struct ebpf_search search_from(const struct ip_addr *self, const struct ebpf_backend *b, size_t n)
{
	CLEAN_FREE struct ebpf_backend *others = xcalloc(n + 1, sizeof(*others));
	const struct ebpf_backend *next = NULL;
	size_t len = 0, nodes = 0;
	bool here = false;
	for (size_t i = 0; i < n; i++) {
		if (b[i].state == DP_STARTING)
			continue;
		here |= b[i].local;
		if (!b[i].local)
			others[len++] = b[i];
	}
	if (!len)
		return (struct ebpf_search){ 0 };
	qsort(others, len, sizeof(*others), by_node_and_task);
	for (size_t i = 0; i < len; i++) {
		nodes += !i || compare(&others[i].node, &others[i - 1].node);
		if (!next && compare(&others[i].node, self) > 0)
			next = &others[i];
	}
	size_t steps = nodes + here;
	return (struct ebpf_search){ .next = (next ? next : others)->ip,
		                     .steps =
		                             (uint8_t)(steps < EBPF_SEARCH_STEPS_MAX ? steps : EBPF_SEARCH_STEPS_MAX) };
}
