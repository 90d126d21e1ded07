// SPDX-License-Identifier: GPL-2.0-or-later
/* Statistics of the programs and their tables. */
#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dataplane/drivers/ebpf/internal.h"

const char *const ebpf_drop_ids[] = {
#define X(name, id, text) id,
	ABI_DROPS(X)
#undef X
};
const char *const ebpf_drop_texts[] = {
#define X(name, id, text) text,
	ABI_DROPS(X)
#undef X
};
const char *const ebpf_event_ids[] = {
#define X(name, id, text) id,
	ABI_EVENTS(X)
#undef X
};
static const char *const event_texts[] = {
#define X(name, id, text) text,
	ABI_EVENTS(X)
#undef X
};
static_assert(offsetof(struct abi_stats, udp_answers) == sizeof(struct dp_counters), "every counter has its place");

/* ---- counters ---- */

/* The sums of all CPUs. They are zero after a failure. */
static struct abi_stats read_backend(const struct ebpf *e, uint32_t i)
{
	int cpus = libbpf_num_possible_cpus();
	CLEAN_FREE struct abi_stats *v = xcalloc((size_t)(cpus > 0 ? cpus : 1), sizeof(*v));
	uint32_t in = i % ABI_SEGMENT_BACKENDS;
	struct abi_stats sum = { 0 };

	if (cpus <= 0 || i >= segments_size(&e->stats) ||
	    bpf_map_lookup_elem(e->stats.fds[i / ABI_SEGMENT_BACKENDS], &in, v))
		return sum;
	for (int c = 0; c < cpus; c++) {
#define X(name) sum.name += v[c].name;
		ABI_STATS(X)
#undef X
		sum.udp_answers += v[c].udp_answers;
	}
	return sum;
}

static void add_backend(const struct ebpf *e, uint32_t i, struct dp_counters *out)
{
	const struct abi_stats sum = read_backend(e, i);

#define X(name) out->name += sum.name;
	ABI_STATS(X)
#undef X
}

int64_t ebpf_poll_answers(struct ebpf *e, uint32_t vni, const struct ip_addr *task, int64_t now)
{
	const struct abi_addr ip = ebpf_addr(task);
	struct member *m = member_at(e, vni, &ip);

	if (!m)
		return 0;
	uint64_t answers = read_backend(e, m->backend).udp_answers;

	if (answers != m->udp_answers)
		m->answered_ns = now;
	m->udp_answers = answers;
	return m->answered_ns;
}

int ebpf_service_stats(struct ebpf *e, uint64_t service, const struct ip_addr *ip, struct dp_counters *out)
{
	const struct service *s = lb_service(e, service);
	bool found = s && !ip;

	memset(out, 0, sizeof(*out));
	for (size_t m = 0; s && m < s->members.len; m++) {
		if (ip && memcmp(&s->members.data[m]->at.ip, ip->b, sizeof(struct abi_addr)) != 0)
			continue;
		add_backend(e, s->members.data[m]->backend, out);
		found = true;
	}
	return found ? 0 : MESH_E_NOT_FOUND;
}

uint64_t ebpf_refused(const struct ebpf *e, uint64_t service)
{
	const struct service *s = lb_service(e, service);

	return s ? e->services[s->index].refused + lb_split_refused(e, s) : 0;
}

bool ebpf_drop(struct ebpf *e, unsigned i, const char **id, const char **text, uint64_t *packets)
{
	if (i >= DROP_MAX)
		return false;
	*id = ebpf_drop_ids[i];
	*text = ebpf_drop_texts[i];
	*packets = counters_sum(e->drops_fd, i);
	return true;
}

static void add_count(void *list, const char *id, const char *text, uint64_t n)
{
	struct dp_count *c = sch_list_add(list, sizeof(*c));

	*c = (struct dp_count){ xstrdup(id), xstrdup(text), n };
}

/* Element 0 of each is unused. */
static uint64_t indexes_used(const struct index_pool *n)
{
	return n->next > 1 + n->free.len ? n->next - 1 - n->free.len : 0;
}

static void add_fill(struct dp_fills *out, const char *table, uint64_t used, uint64_t max)
{
	out->v[out->n++] = (struct dp_fill){ table, used, max };
}

/* Appends the tables that the daemon fills. */
static void add_own_tables(const struct ebpf *e, struct dp_fills *out)
{
	add_fill(out, "services", indexes_used(&e->free_services), e->n_services - 1);
	add_fill(out, "backends", indexes_used(&e->free_backends), (uint64_t)e->backends.max * e->backends.per - 1);
	add_fill(out, "slot_tables", e->tables_used,
	         (uint64_t)e->slots.max * e->slots.per * ABI_CHUNK >> MAGLEV_BITS_MIN);
	add_fill(out, "ifaces", e->ifaces.entries.count, e->ifaces.max);
	add_fill(out, "endpoints", e->endpoints.entries.count, e->endpoints.max);
	add_fill(out, "vips", e->vips.entries.count, e->vips.max);
	add_fill(out, "ports", e->ports.entries.count, e->ports.max);
	add_fill(out, "nodes", e->nodes.entries.count, e->nodes.max);
}

void ebpf_fills(struct ebpf *e, int64_t now, struct dp_fills *out)
{
	add_own_tables(e, out);
	flows_count(e, now);
	add_fill(out, "flows", e->flows_counted.open, e->flows_max);
	out->v[out->n - 1].busiest = e->flows_counted.busiest;
}

void ebpf_stats(struct ebpf *e, struct dp_stats *out)
{
	struct dp_fills own = { 0 };

	for (uint32_t i = 0; i < DROP_MAX; i++)
		add_count(&out->drops, ebpf_drop_ids[i], ebpf_drop_texts[i], counters_sum(e->drops_fd, i));
	struct abi_events events = counters_events(e);
	for (uint32_t i = 0; i < EVENT_MAX; i++)
		add_count(&out->events, ebpf_event_ids[i], event_texts[i], events.n[i]);

	add_own_tables(e, &own);
	LIST_EACH(&own, const struct dp_fill, f)
		*LIST_ADD(&out->tables) =
			(struct dp_table_stats){ .name = xstrdup(f->table), .used = f->used, .max = f->max };
	lru_stats(e, out);
}
