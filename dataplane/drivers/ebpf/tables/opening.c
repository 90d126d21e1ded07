// SPDX-License-Identifier: GPL-2.0-or-later
/* Opens the tables that grow, or makes them. */
#include "dataplane/drivers/ebpf/tables/opening.h"

#include <sys/param.h>

#include <bpf/bpf.h>

#include "base/os/log.h"
#include "base/os/thread.h"
#include "dataplane/drivers/ebpf/tables/cgroup.h"

#define FLOWS_FIRST 131072u /* its buckets take 2 MB */

const char *const ebpf_table_names[ABI_ALL_TABLES] = {
#define X(id, map, key, value) #map,
	ABI_TABLES(X)
#undef X
		"",
	"syns_overflow",
	"vip_flows_overflow",
	"choices_overflow",
	"syn_choices_overflow",
	"affinity_overflow",
	"talks_overflow",
	"udp_flows_overflow",
	"udp_vip_flows_overflow",
	"udp_choices_overflow",
	"udp_socks_overflow",
};

unsigned opening_cpus(void)
{
	long n = sysconf(_SC_NPROCESSORS_ONLN);

	return n > 0 ? (unsigned)n : 1;
}

bool opening_may_overflow(unsigned t)
{
	return t != TABLE_FLOWS && t < TABLE_UNSHARED;
}

/* Any task may send UDP to a service address, so the tables for that are not optional. */
static bool is_optional(unsigned t)
{
	return t == TABLE_AFFINITY || t == TABLE_ADMITTED || t == TABLE_TALKS || t == TABLE_UDP_FLOWS ||
	       t == TABLE_UDP_CHOICES;
}

uint32_t opening_first_size(const struct ebpf *e, unsigned t)
{
	uint32_t limit = e->lru[t].limit;

	if (t == TABLE_FLOWS)
		return MIN(FLOWS_FIRST, limit);
	return sizes_first(sizes_is_brief(t) ? 2048 : 4096, opening_cpus(), limit);
}

uint32_t opening_entry_bytes(const struct ebpf *e, unsigned t)
{
	return sizes_entry_bytes(e->lru[t].def->key_size, e->lru[t].def->value_size);
}

void opening_set_flows_size(struct ebpf *e, uint32_t size)
{
	e->runtime->flows_size = size;
	e->runtime->flows_limit = sizes_flows_limit(size, e->flows_max);
}

void opening_publish(struct ebpf *e, unsigned t)
{
	e->table_fd[t] = e->lru[t].fd;
	if (t == TABLE_FLOWS)
		opening_set_flows_size(e, e->lru[t].size);
	else if (t >= TABLE_MAX)
		e->runtime->shares[t - TABLE_MAX] = sizes_share(e->lru[t - TABLE_MAX].limit);
}

struct opening {
	struct growing *table;
	uint32_t fresh; /* its size if it is made now */
	bool shrinks; /* It shrinks now, and not below that size. expiry.c does that for the tables that the programs write. */
	pthread_t thread;
	bool has_thread;
	int rc;
};

static void *open_one(void *arg)
{
	struct opening *o = arg;
	struct growing *g = o->table;
	uint64_t used = 0;

	o->rc = growing_open(g, o->fresh);
	if (o->rc || !o->shrinks || g->size <= o->fresh || growing_used(g, &used))
		return NULL;
	uint32_t size = sizes_for(used, o->fresh, g->limit);
	int rc = size < g->size ? growing_resize(g, size) : 0;
	if (rc)
		log_warn("a table cannot shrink table=%s error=%s", g->name, mesh_code_text(rc));
	return NULL;
}

/* Each table waits for an RCU grace period. In threads, they all wait for the same one. */
static int open_at_once(struct opening *all, size_t n)
{
	int rc = 0;

	for (size_t i = 0; i < n; i++)
		all[i].has_thread = !thread_start(&all[i].thread, open_one, &all[i]);
	for (size_t i = 0; i < n; i++) {
		if (all[i].has_thread)
			pthread_join(all[i].thread, NULL);
		else
			open_one(&all[i]);
		rc = rc ? rc : all[i].rc;
	}
	return rc;
}

/* The size of the table that a hand-over takes; 0: there is none. */
static uint32_t old_size(const struct ebpf *e, const char *name)
{
	if (!e->handover)
		return 0;

	CLEAN_FREE char *path = xasprintf("%s/%s", e->old_dir, name);
	CLEAN_CLOSE int fd = bpf_obj_get(path);
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info);

	return fd < 0 || bpf_obj_get_info_by_fd(fd, &info, &len) ? 0 : info.max_entries;
}

/* No table grows during a hand-over. */
static uint32_t fresh_size(const struct ebpf *e, unsigned t, uint32_t first)
{
	if (e->grows)
		return is_optional(t) ? UNUSED_SIZE : first;
	if (!e->handover)
		return e->lru[t].limit;
	return sizes_hand_over(t, old_size(e, ebpf_table_names[t]), first, opening_entry_bytes(e, t),
	                       cgroup_memory_limit());
}

/* The same for a table that only the daemon writes. */
static uint32_t fresh_other_size(const struct ebpf *e, const struct growing *g)
{
	uint32_t old = old_size(e, g->name);

	return e->grows || e->handover ? MAX(g->limit / 32, old) : g->limit;
}

static void init_table(struct ebpf *e, unsigned t)
{
	struct growing *g = &e->lru[t];

	growing_init(g, e, ebpf_table_names[t % TABLE_MAX]);
	g->name = ebpf_table_names[t];
	g->limit = sizes_limit(t, e->flows_max, e->caches_max);
	g->place = t < TABLE_MAX ? ABI_REF_NOW : ABI_REF_OVERFLOW;
	g->live = true;
	e->table_fd[t] = -1;
}

/* An overflow is made when its table has had many entries. */
static bool opens_at_start(const struct ebpf *e, unsigned t)
{
	return t < TABLE_MAX || (opening_may_overflow(t - TABLE_MAX) &&
	                         (growing_exists(&e->lru[t]) || old_size(e, ebpf_table_names[t])));
}

int growth_open_tables(struct ebpf *e, struct growing *const *others, size_t n)
{
	CLEAN_VEC struct VEC(struct opening) all = { 0 };

	for (unsigned t = 0; t < ABI_ALL_TABLES; t++) {
		init_table(e, t);
		uint32_t first = opening_first_size(e, t);
		if (opens_at_start(e, t))
			vec_push(&all, ((struct opening){ &e->lru[t], fresh_size(e, t, first) }));
	}
	for (size_t i = 0; i < n; i++)
		vec_push(&all, ((struct opening){ others[i], fresh_other_size(e, others[i]), e->grows }));
	int rc = open_at_once(all.data, all.len);

	for (unsigned t = 0; t < ABI_ALL_TABLES && !rc; t++)
		if (e->lru[t].fd >= 0)
			opening_publish(e, t);
	return rc;
}
