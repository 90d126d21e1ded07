/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/room.h"

#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "bpf/abi.h"
#include "dataplane/drivers/nft/rules.h"

#define FULL_NS (300 * NS_PER_SEC) /* the busy services of a map are kept for so long */

static const struct {
	const char *name, *counter, *shown;
	bool lasting; /* its entries stay for hours */
} maps[ROOM_MAPS] = {
	{ "syns", RULES_EVENT "full_syns", "passed_syns" },
	{ "flows", RULES_EVENT "full_flows", "passed_flows", .lasting = true },
	{ "datagrams", RULES_EVENT "full_datagrams", "datagrams" },
};

static void busy_clear(struct busy *b)
{
	vec_fini(&b->tasks);
	*b = (struct busy){ 0 };
}

void room_fini(struct room *r)
{
	for (size_t i = 0; i < ROOM_MAPS; i++)
		busy_clear(&r->maps[i].busy);
	busy_clear(&r->conntrack);
	vec_fini(&r->busy);
	for (size_t i = 0; i < ARRAY_SIZE(r->orphans); i++)
		orphans_fini(&r->orphans[i]);
}

/* Has the counter grown since the last look? */
static bool has_refused(struct node *node, bool six, const char *table, const char *counter, uint64_t *last)
{
	struct nft_found found = { 0 };
	uint64_t before = *last;
	const struct nft_count *c =
		nft_read_counter(node->nfnl, six, table, counter, &found) ? NULL : map_get(&found.counters, counter);

	*last = c ? c->packets : before;
	nft_found_fini(&found);
	return *last > before;
}

static void check_map(struct room *r, size_t i, struct node *node, const struct room_tables *tables, int64_t now)
{
	CLEAN_FREE char *table = xasprintf("%s_lb", node->mark);
	CLEAN_VEC struct nft_marks sample = { 0 };
	CLEAN_VEC struct owned_addrs owners = { 0 };
	struct room_map *m = &r->maps[i];

	m->used = 0;
	for (int family = 0; family < (tables->six ? 2 : 1); family++) {
		uint32_t count = 0, size = node_flows_max(node);
		bool counted = !nft_count_elems(node->nfnl, family, table, maps[i].name, &count);
		bool refused =
			has_refused(node, family, table, maps[i].counter, &m->refusals[family]) && r->has_counted;

		m->used = MAX(m->used, counted ? count : size);
		if (!refused && !dp_is_nearly_full(&(struct dp_fill){ .used = count, .max = size }))
			continue;

		CLEAN_VEC struct nft_entries entries = { 0 };
		int rc = nft_sample_entries(node->nfnl, family, table, maps[i].name, &entries);
		if (rc)
			log_debug("cannot read a full map map=%s error=%s", maps[i].name, mesh_code_text(rc));
		VEC_EACH(&entries, const struct nft_entry, e)
			vec_push(&sample, e->mark);
		if (maps[i].lasting && tables->in_force[family])
			orphans_consider(&r->orphans[family], tables->in_force[family], &entries);
	}

	if (!sample.len && now < m->full_until)
		return;
	busy_clear(&m->busy);
	m->full_until = sample.len ? now + FULL_NS : 0;
	if (!sample.len)
		return;
	node_owned_addrs(node, &owners);
	busy_in_map(&sample, &owners, &m->busy);
}

static struct dp_fill fill_of_conntrack(const struct room *r)
{
	return (struct dp_fill){ "conntrack", ct_count(), ct_count_max(), r->conntrack.busiest };
}

static void check_conntrack(struct room *r, struct node *node)
{
	CLEAN_VEC struct ct_flows sample = { 0 };
	CLEAN_VEC struct owned_addrs owners = { 0 };
	struct dp_fill fill = fill_of_conntrack(r);

	busy_clear(&r->conntrack);
	if (!dp_is_nearly_full(&fill))
		return;
	int rc = ct_sample(node->nfnl, &sample);
	if (rc)
		log_debug("cannot read conntrack error=%s", mesh_code_text(rc));
	node_owned_addrs(node, &owners);
	busy_in_conntrack(&sample, &owners, &r->conntrack);
	if (fill.used < fill.max - fill.max / ABI_RESERVE_PART)
		r->conntrack.tasks.len = 0;
}

static void delete_orphans(struct room *r, struct node *node, const struct room_tables *tables)
{
	CLEAN_FREE char *table = xasprintf("%s_lb", node->mark);

	for (size_t i = 0; i < ARRAY_SIZE(r->orphans); i++)
		if (tables->in_force[i])
			orphans_delete(&r->orphans[i], tables->in_force[i], node->nfnl, table);
		else
			orphans_fini(&r->orphans[i]);
}

static uint64_t hash_of(const struct ip_addrs *ips)
{
	return ips->len ? hash64(ips->data, ips->len * sizeof(*ips->data)) : 0;
}

bool room_check(struct room *r, struct node *node, const struct room_tables *tables, int64_t now)
{
	uint64_t busy = hash_of(&r->busy), refused = hash_of(&r->conntrack.tasks);

	r->busy.len = 0;
	for (size_t i = 0; i < ROOM_MAPS; i++) {
		check_map(r, i, node, tables, now);
		VEC_EACH(&r->maps[i].busy.tasks, const struct ip_addr, ip)
			vec_push(&r->busy, *ip);
	}
	r->has_counted = true;
	delete_orphans(r, node, tables);
	check_conntrack(r, node);
	return busy != hash_of(&r->busy) || refused != hash_of(&r->conntrack.tasks);
}

void room_fills(const struct room *r, const struct node *node, struct dp_fills *out)
{
	uint64_t size = node_flows_max(node);

	out->v[out->n++] = fill_of_conntrack(r);
	for (size_t i = 0; i < ROOM_MAPS; i++)
		if (r->maps[i].full_until)
			out->v[out->n++] =
				(struct dp_fill){ maps[i].shown, r->maps[i].used, size, r->maps[i].busy.busiest };
}
