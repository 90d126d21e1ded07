// SPDX-License-Identifier: GPL-2.0-or-later
/* Copies the hash maps of another layout into ours, from pin to pin. */
#include <errno.h>

#include <bpf/bpf.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/drivers/ebpf/tables/handover.h"
#include "dataplane/drivers/ebpf/tables/lifetimes.h"
#include "base/os/thread.h"

#define BATCH 512
#define SMALL 131072            /* entries, whose walk takes some tens of ms */
#define NO_TABLE ABI_ALL_TABLES /* a map that only the daemon writes */
#define NO_FIELD UINT32_MAX
/* An entry's time may be this much older than its last change. */
#define LAG_NS (2 * NS_PER_SEC)

/* The copy of one map. A second thread has a duplicate, in which the fields after the empty line are its own. */
struct copy {
	struct copying *pass;
	unsigned table;
	int64_t now;
	struct lmap from, to;
	struct map_walk *walk;
	struct conversion keys, values;
	struct {
		uint32_t key_service, backend, second, service, seen_ns;
	} at;

	uint8_t *batch_keys, *batch_values; /* The next entry is converted behind those that wait. */
	uint32_t waiting;
	uint8_t *there;
	size_t found, written, lost;
	int rc;
};

static uint32_t offset_of(struct btype t, const char *field, long size)
{
	uint32_t at;
	struct btype member = btype_member(t, field, &at);

	return member.id && btype_size(member) == size ? at : NO_FIELD;
}

/* Replaces the index of a backend or service in a converted value. */
static void renumber_at(uint8_t *value, uint32_t at, const uint32_t *map, uint32_t n)
{
	uint32_t v;

	if (at == NO_FIELD)
		return;
	memcpy(&v, value + at, sizeof(v));
	v = renumbered(map, n, v);
	memcpy(value + at, &v, sizeof(v));
}

/* Is the value newer than the one that is there? Without a time it is not. */
static bool is_younger(const struct copy *c, const uint8_t *value)
{
	uint64_t a, b;

	if (c->at.seen_ns == NO_FIELD)
		return false;
	memcpy(&a, value + c->at.seen_ns, sizeof(a));
	memcpy(&b, c->there + c->at.seen_ns, sizeof(b));
	return a > b;
}

/* No ring of the new maps has the key of a closed connection, so it is copied only for its last packets. */
static bool has_ended(const struct copy *c, const struct lifetime_entry *x)
{
	const struct abi_flow *f = x->value;
	union lifetime_key other;

	if (c->table == TABLE_FLOWS)
		return f->state == FLOW_CLOSED && lifetime_seen(x) + NS_PER_SEC < c->now;
	return c->table != NO_TABLE && lifetime_is_over(x, c->now, c->now) && !lifetime_other_direction(x, &other);
}

static bool was_copied(const struct copy *c, const struct lifetime_entry *x)
{
	int64_t seen = c->table == NO_TABLE ? 0 : lifetime_seen(x);

	return seen && seen + LAG_NS < c->pass->copied_ns;
}

/* The new table may be smaller, and full: copy_map() logs that. */
static void put(struct copy *c, const void *key, const void *value)
{
	if (bpf_map_update_elem(c->to.fd, key, value, BPF_ANY))
		c->lost++;
	else
		c->written++;
}

static void flush(struct copy *c)
{
	uint32_t n = c->waiting;

	if (n && !bpf_map_update_batch(c->to.fd, c->batch_keys, c->batch_values, &n, NULL))
		c->written += n;
	else
		for (size_t i = 0; i < c->waiting; i++)
			put(c, c->batch_keys + i * c->to.key_size, c->batch_values + i * c->to.value_size);
	c->waiting = 0;
}

static void copy_entry(void *arg, const void *old_key, const void *old_value)
{
	struct copy *c = arg;
	const struct renumber *r = c->pass->r;
	uint8_t *key = c->batch_keys + (size_t)c->waiting * c->to.key_size;
	uint8_t *value = c->batch_values + (size_t)c->waiting * c->to.value_size;
	const struct lifetime_entry x = { c->table, key, value };

	c->found++;
	conversion_apply(&c->values, old_value, value);
	if (was_copied(c, &x))
		return;
	conversion_apply(&c->keys, old_key, key);
	if (c->table != NO_TABLE)
		lifetime_inherit(c->table, value);
	renumber_at(key, c->at.key_service, r->service, r->n_services);
	renumber_at(value, c->at.backend, r->backend, r->n_backends);
	renumber_at(value, c->at.second, r->backend, r->n_backends);
	renumber_at(value, c->at.service, r->service, r->n_services);

	if (c->pass->empty) {
		if (!has_ended(c, &x) && ++c->waiting == BATCH)
			flush(c);
	} else if (bpf_map_lookup_elem(c->to.fd, key, c->there) ? !has_ended(c, &x) : is_younger(c, value)) {
		put(c, key, value);
	}
}

static void *walk(void *arg)
{
	struct copy *c = arg;
	CLEAN_FREE uint8_t *keys = xcalloc(BATCH, c->to.key_size), *values = xcalloc(BATCH, lmap_value_bytes(&c->to));
	CLEAN_FREE uint8_t *there = xcalloc(1, lmap_value_bytes(&c->to));

	c->batch_keys = keys;
	c->batch_values = values;
	c->there = there;
	c->rc = lmap_each(&c->from, c->walk, copy_entry, c);
	flush(c);
	return NULL;
}

/* Writing an entry takes three times as long as reading it, so a large table gets a second thread. */
static int walk_in_threads(struct copy *c)
{
	struct copy second = *c;
	pthread_t thread;
	bool has_second = c->table != NO_TABLE && c->from.max > SMALL && !thread_start(&thread, walk, &second);

	walk(c);
	if (has_second)
		pthread_join(thread, NULL);
	c->found += second.found;
	c->written += second.written;
	c->lost += second.lost;
	return c->rc ? c->rc : second.rc;
}

static int copy_entries(struct copy *c)
{
	int rc = conversion_init(&c->keys, c->from.key, c->to.key);

	c->at.key_service = offset_of(c->to.key, "service", sizeof(uint32_t));
	c->at.backend = offset_of(c->to.value, "backend", sizeof(uint32_t));
	c->at.second = offset_of(c->to.value, "second", sizeof(uint32_t));
	c->at.service = offset_of(c->to.value, "service", sizeof(uint32_t));
	c->at.seen_ns = offset_of(c->to.value, "seen_ns", sizeof(uint64_t));

	rc = rc ? rc : conversion_init(&c->values, c->from.value, c->to.value);
	rc = rc ? rc : walk_in_threads(c);
	conversion_fini(&c->keys);
	conversion_fini(&c->values);
	return rc;
}

static int copy_map(struct copying *pass, const char *name, unsigned table)
{
	struct copy c = { pass, table, clock_mono_ns(), .walk = &MAP_WALK };
	int rc = lmap_open(&c.from, pass->old, name, NULL), to = lmap_open(&c.to, pass->new, name, NULL);

	rc = rc ? rc : to;
	rc = rc ? rc : copy_entries(&c);
	pass->n += c.written;
	if (table != NO_TABLE)
		pass->found[table] = c.found;
	if ((rc && rc != -ENOENT) || c.lost)
		log_warn("hand-over map=%s lost=%zu error=%s", name, c.lost, mesh_code_text(rc));
	lmap_close(&c.from);
	lmap_close(&c.to);
	return rc;
}

static void copy_if_at_most(struct copying *pass, size_t entries)
{
	for (unsigned t = 0; t < ABI_ALL_TABLES; t++)
		if (t != ABI_OVERFLOW(TABLE_FLOWS) && pass->found[t] <= entries)
			(void)copy_map(pass, ebpf_table_names[t], t); /* it has logged its failure */
}

void copy_flows(struct copying *pass)
{
	int64_t began = clock_mono_ns();

	copy_if_at_most(pass, SIZE_MAX);
	pass->empty = false;
	pass->copied_ns = began;
}

void copy_small_tables(struct copying *pass)
{
	copy_if_at_most(pass, SMALL);
}

int copy_tables(const char *old, const char *new, const struct renumber *r)
{
	static const char *const names[] = { "nodes",   "host_addrs", "host_nets", "bare_links",   "subnets",
		                             "ifaces",  "endpoints",  "vips",      "ports",        "ranges",
		                             "rules",   "bans",       "members",   "split_ranges", "underlay6",
		                             "senders", "lans",       "labels",    "grants",       "answers" };
	struct copying pass = { old, new, r };
	int rc = 0;

	for (size_t i = 0; i < ARRAY_SIZE(names) && !rc; i++) {
		rc = copy_map(&pass, names[i], NO_TABLE);
		rc = rc == -ENOENT ? 0 : rc; /* the old build did not have this map */
	}
	return rc;
}

void copy_stats(const char *old, const char *new, const struct renumber *r)
{
	struct lmap from, to;
	int rc = lmap_open(&from, old, "backend_stats", "abi_stats"),
	    rc2 = lmap_open(&to, new, "backend_stats", "abi_stats");

	if (!rc && !rc2) {
		size_t from_one = (from.value_size + 7u) & ~7u, to_one = (to.value_size + 7u) & ~7u;
		size_t cpus = lmap_value_bytes(&to) / to_one;
		CLEAN_FREE uint8_t *a = xcalloc(1, lmap_value_bytes(&from)), *b = xcalloc(1, lmap_value_bytes(&to));
		for (uint32_t i = 1; i < from.max && i < r->n_backends; i++) {
			if (!r->backend[i] || lmap_get(&from, i, a))
				continue;
			for (size_t c = 0; c < cpus && !rc; c++)
				rc = btf_convert(from.value, a + c * from_one, to.value, b + c * to_one);
			if (rc || lmap_set(&to, r->backend[i], b))
				log_debug("hand-over without the counters of backend=%u", r->backend[i]);
		}
	}
	lmap_close(&from);
	lmap_close(&to);
}
