// SPDX-License-Identifier: GPL-2.0-or-later
/* Per-CPU counters of the programs. */
#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dataplane/drivers/ebpf/internal.h"

uint64_t counters_sum(int fd, uint32_t i)
{
	int cpus = libbpf_num_possible_cpus();
	CLEAN_FREE uint64_t *v = xcalloc((size_t)(cpus > 0 ? cpus : 1), sizeof(*v));
	uint64_t sum = 0;

	if (cpus <= 0 || bpf_map_lookup_elem(fd, &i, v))
		return 0;
	for (int c = 0; c < cpus; c++)
		sum += v[c];
	return sum;
}

struct abi_events counters_events(const struct ebpf *e)
{
	int cpus = libbpf_num_possible_cpus();
	CLEAN_FREE struct abi_events *v = xcalloc((size_t)(cpus > 0 ? cpus : 1), sizeof(*v));
	struct abi_events sum = {};
	uint32_t zero = 0;

	if (cpus <= 0 || bpf_map_lookup_elem(e->events_fd, &zero, v))
		return sum;
	for (int c = 0; c < cpus; c++)
		for (uint32_t i = 0; i < EVENT_MAX; i++)
			sum.n[i] += v[c].n[i];
	return sum;
}

void counters_clear(struct ebpf *e, uint32_t backend)
{
	int cpus = libbpf_num_possible_cpus();
	CLEAN_FREE struct abi_stats *zero = xcalloc((size_t)(cpus > 0 ? cpus : 1), sizeof(*zero));
	uint32_t in = backend % ABI_SEGMENT_BACKENDS;

	/* If it fails, the new backend begins with old counters, which does no harm. */
	if (cpus > 0 && backend < segments_size(&e->stats))
		(void)bpf_map_update_elem(e->stats.fds[backend / ABI_SEGMENT_BACKENDS], &in, zero, BPF_ANY);
}
