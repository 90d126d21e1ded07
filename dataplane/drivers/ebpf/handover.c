// SPDX-License-Identifier: GPL-2.0-or-later
#include <dirent.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/stat.h>

#include <bpf/bpf.h>
#include <bpf/btf.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/drivers/ebpf/handover.h"

/* ---- indexes ---- */

static uint32_t number(const uint32_t *map, uint32_t n, uint32_t old)
{
	return old < n ? map[old] : 0;
}

static void renumber_free(struct renumber *r)
{
	free(r->backend);
	free(r->service);
	*r = (struct renumber){ 0 };
}

/* Replaces the index of a backend or service in a converted value. */
static void renumber_field(struct btype t, const char *field, const uint32_t *map, uint32_t n, uint8_t *value)
{
	uint32_t at, v;

	struct btype m = btype_member(t, field, &at);

	if (!m.id || btype_size(m) != sizeof(v))
		return;
	memcpy(&v, value + at, sizeof(v));
	v = number(map, n, v);
	memcpy(value + at, &v, sizeof(v));
}

/* ---- services, backends and their tables: into h's memory ---- */

static bool is_zero(const uint8_t *p, size_t n)
{
	return !n || (!p[0] && !memcmp(p, p + 1, n - 1));
}

/* Element i, converted to type to; one that was never written is zero there, too. */
static int get_as(struct lmap *m, uint32_t i, struct btype to, void *out)
{
	CLEAN_FREE uint8_t *raw = xcalloc(1, lmap_value_bytes(m));
	int rc = lmap_get(m, i, raw);

	if (rc)
		return rc;
	if (!is_zero(raw, m->value_size))
		return btf_convert(m->value, raw, to, out);
	memset(out, 0, (size_t)btype_size(to));
	return 0;
}

struct old_tables {
	struct lmap chunks;
	struct btype slot; /* the array of a chunk */
	uint32_t slot_at, per, size;
};

static int old_tables_open(struct old_tables *o, const char *dir)
{
	int rc = lmap_open(&o->chunks, dir, "slots", "abi_chunk");

	if (rc)
		return rc;
	o->slot = btype_member(o->chunks.value, "slot", &o->slot_at);
	o->per = o->slot.id ? btype_array(o->slot, &o->size) : 0;
	return o->per && o->size <= sizeof(uint32_t) ? 0 : MESH_E_UNSUPPORTED;
}

/* Converts a slot: a backend's index, and SLOT_LOOKUP, which is the type's highest bit in every layout. */
static uint32_t slot_of(const struct renumber *r, const uint8_t *raw, uint32_t size)
{
	uint32_t v = 0, lookup = 1u << (size * 8 - 1);

	memcpy(&v, raw, size);
	uint32_t now = number(r->backend, r->n_backends, v & ~lookup);
	return now | (v & lookup ? SLOT_LOOKUP : 0);
}

/* Copies a Maglev table into h's memory. 0: word is no valid table, or there is no room. */
static uint64_t take_table(struct ebpf *h, struct old_tables *o, const struct renumber *r, uint64_t word)
{
	CLEAN_FREE uint8_t *raw = xcalloc(1, lmap_value_bytes(&o->chunks));
	unsigned bits = (unsigned)(word & 0xff);
	uint64_t table = word && bits >= MAGLEV_BITS_MIN && bits <= MAGLEV_BITS_MAX ? lb_table_alloc(h, bits) : 0;
	__auto_type to = lb_table(h, table);

	for (uint32_t i = 0; table && i < 1u << bits; i++) {
		if (i % o->per == 0 && lmap_get(&o->chunks, (uint32_t)(word >> 8) + i / o->per, raw))
			memset(raw, 0, o->chunks.value_size);
		to[i] = (__typeof__(*to))slot_of(r, raw + o->slot_at + (size_t)(i % o->per) * o->size, o->size);
	}
	return table;
}

static int take_backends(struct ebpf *h, const char *old, const struct btf *now, struct renumber *r)
{
	struct btype to = btype_named(now, "abi_backend");
	struct lmap m;
	int rc = lmap_open(&m, old, "backends", "abi_backend");

	r->n_backends = rc ? 0 : m.max;
	r->backend = xcalloc(r->n_backends + 1, sizeof(*r->backend));
	for (uint32_t i = 1; i < r->n_backends && !rc; i++) {
		struct abi_backend b;
		rc = get_as(&m, i, to, &b);
		if (rc || b.state == BACKEND_FREE || b.state == BACKEND_GONE)
			continue;
		b.service = number(r->service, r->n_services, b.service);
		b.next = 0;
		uint32_t at = b.service ? lb_backend_alloc(h) : 0;
		if (at)
			*backend_at(h, at) = b;
		r->backend[i] = at;
	}
	lmap_close(&m);
	return rc;
}

static int take_services(struct ebpf *h, const char *old, const struct btf *now, struct renumber *r)
{
	struct btype to = btype_named(now, "abi_service");
	struct lmap m;
	uint32_t at = 1;
	int rc = lmap_open(&m, old, "services", "abi_service");

	r->n_services = rc ? 0 : m.max;
	r->service = xcalloc(r->n_services + 1, sizeof(*r->service));
	for (uint32_t i = 1; i < r->n_services && !rc; i++) {
		struct abi_service s;
		rc = get_as(&m, i, to, &s);
		if (rc || !s.key || at >= h->n_services || !service_room(h, at))
			continue;
		s.turns = s.search = 0; /* until the service is set */
		h->services[at] = s;
		r->service[i] = at++;
	}
	lmap_close(&m);
	return rc;
}

static int take_tables(struct ebpf *h, const char *old, const struct renumber *r)
{
	struct old_tables o = { 0 };
	int rc = old_tables_open(&o, old);

	for (uint32_t i = 1; service_there(h, i); i++) {
		struct abi_service *s = &h->services[i];
		s->cur = rc ? 0 : take_table(h, &o, r, s->cur);
		s->prev = rc ? 0 : take_table(h, &o, r, s->prev);
	}
	lmap_close(&o.chunks);
	return rc;
}

static int read_runtime(const char *old, const struct btf *now, struct abi_runtime *out)
{
	struct lmap m;
	int rc = lmap_open(&m, old, "runtime", "abi_runtime");

	rc = rc ? rc : get_as(&m, 0, btype_named(now, "abi_runtime"), out);
	lmap_close(&m);
	return rc;
}

/* Takes every field but those about maps that begin empty. The daemon sets its own only seconds later. */
static int take_runtime(struct ebpf *h, const char *old, const struct btf *now)
{
	struct abi_runtime rt;
	int rc = read_runtime(old, now, &rt);

	if (rc)
		return rc;
	rt.phase = PHASE_BEFORE;
	rt.from_any = rt.to_any = rt.tcp = rt.udp = rt.other = rt.drops = 0;
	rt.link_ifindex = 0;
	memset(rt.removed, 0, sizeof(rt.removed));
	memcpy(rt.shares, h->runtime->shares, sizeof(rt.shares));
	rt.flows_size = h->runtime->flows_size;
	rt.flows_limit = h->runtime->flows_limit;
	/* The flows that are taken over have these names. Layout 18 had none. */
	if (!rt.names[0])
		memcpy(rt.names, h->runtime->names, sizeof(rt.names));
	*h->runtime = rt;
	return 0;
}

/* Takes what the old programs have noted about their flows since take_runtime(). */
static void take_notes(struct ebpf *h, const char *old, const char *new)
{
	struct lmap own;
	struct abi_runtime rt;
	int rc = lmap_open(&own, new, "runtime", "abi_runtime");

	rc = rc ? rc : read_runtime(old, own.btf, &rt);
	lmap_close(&own);
	if (rc) {
		log_warn("hand-over map=runtime error=%s", mesh_code_text(rc));
		return;
	}
	__atomic_fetch_or(&h->runtime->other_ports, rt.other_ports, __ATOMIC_SEQ_CST);
	__atomic_fetch_or(&h->runtime->sent_from, rt.sent_from, __ATOMIC_SEQ_CST);
}

/* ---- hash maps: from pin to pin ---- */

struct copy {
	struct lmap from, to;
	struct lmap udp; /* with has_udp: the new table for the entries about UDP */
	bool has_udp, of_flows;
	const struct renumber *r;
	uint8_t *key, *value, *there;
	size_t n, full;
};

/* Is the value newer than the one that is there? Without a time it is not. */
static bool is_younger(const struct copy *c)
{
	uint32_t at;
	uint64_t a, b;

	if (!btype_member(c->to.value, "seen_ns", &at).id)
		return false;
	memcpy(&a, c->value + at, sizeof(a));
	memcpy(&b, c->there + at, sizeof(b));
	return a > b;
}

/* Up to layout 23, both protocols shared their tables. */
static bool is_udp(const struct copy *c)
{
	uint32_t at;

	if (btype_member(c->to.key, "proto", &at).id)
		return c->key[at] == IPPROTO_UDP;
	return ((const struct abi_sock_key *)c->key)->kind != SOCK_PEER;
}

/* No ring of the new maps has the key of a closed connection, so it is copied only for its last packets. */
static bool has_ended(const struct copy *c)
{
	const struct abi_flow *f = (const void *)c->value;

	return c->of_flows && f->state == FLOW_CLOSED && f->seen_ns + NS_PER_SEC < lb_now_ns();
}

static int copy_entry(void *arg, const void *key, const void *value)
{
	struct copy *c = arg;
	int rc = btf_convert(c->from.key, key, c->to.key, c->key);

	rc = rc ? rc : btf_convert(c->from.value, value, c->to.value, c->value);
	if (rc)
		return rc;
	renumber_field(c->to.key, "service", c->r->service, c->r->n_services, c->key);
	renumber_field(c->to.value, "backend", c->r->backend, c->r->n_backends, c->value);
	renumber_field(c->to.value, "service", c->r->service, c->r->n_services, c->value);
	int fd = c->has_udp && is_udp(c) ? c->udp.fd : c->to.fd;
	if (bpf_map_lookup_elem(fd, c->key, c->there) ? has_ended(c) : !is_younger(c))
		return 0;
	/* The new table may be smaller, and full: copy_map() logs that. */
	if (bpf_map_update_elem(fd, c->key, c->value, BPF_ANY))
		c->full++;
	else
		c->n++;
	return 0;
}

static int copy_map(const char *name, const char *old, const char *new, const struct renumber *r, size_t *n)
{
	CLEAN_FREE char *udp = xasprintf("udp_%s", name);
	struct copy c = { .r = r, .of_flows = streq(name, "flows") };
	int rc = lmap_open(&c.from, old, name, NULL), to = lmap_open(&c.to, new, name, NULL);

	c.has_udp = !lmap_open(&c.udp, new, udp, NULL);
	rc = rc ? rc : to;
	if (!rc) {
		c.key = xcalloc(1, c.to.key_size + 8);
		c.value = xcalloc(1, lmap_value_bytes(&c.to));
		c.there = xcalloc(1, lmap_value_bytes(&c.to));
		rc = lmap_each(&c.from, copy_entry, &c);
	}
	if ((rc && rc != -ENOENT) || c.full)
		log_warn("hand-over map=%s lost=%zu error=%s", name, c.full, mesh_code_text(rc));
	*n += c.n;
	lmap_close(&c.from);
	lmap_close(&c.to);
	lmap_close(&c.udp);
	free(c.key);
	free(c.value);
	free(c.there);
	return rc;
}

/* Copies the tables that the programs write. If one fails, which is logged, the others are copied all the same. */
static size_t copy_flows(const char *old, const char *new, const struct renumber *r)
{
	size_t n = 0;

	for (unsigned t = 0; t < ABI_ALL_TABLES; t++)
		if (t != ABI_OVERFLOW(TABLE_FLOWS))
			(void)copy_map(ebpf_table_names[t], old, new, r, &n);
	return n;
}

static int copy_tables(const char *old, const char *new, const struct renumber *r)
{
	static const char *const names[] = { "nodes",   "host_addrs", "host_nets", "bare_links",   "subnets",
		                             "ifaces",  "endpoints",  "vips",      "ports",        "ranges",
		                             "rules",   "bans",       "members",   "split_ranges", "underlay6",
		                             "senders", "lans",       "labels",    "grants",       "answers" };
	size_t n = 0;
	int rc = 0;

	for (size_t i = 0; i < ARRAY_SIZE(names) && !rc; i++) {
		rc = copy_map(names[i], old, new, r, &n);
		rc = rc == -ENOENT ? 0 : rc; /* the old build did not have this map */
	}
	return rc;
}

static void copy_stats(const char *old, const char *new, const struct renumber *r)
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

/* ---- the programs ---- */

/* As ebpf_map_dir() names them; older builds left the size out. */
static bool is_map_dir(const char *name)
{
	return strncmp(name, "maps", 4) == 0 && name[4] && !name[4 + strspn(name + 4, "_0123456789")];
}

/* NULL when there are no maps but ours; the caller frees. */
static char *other_layout(const char *pin_dir, const char *own)
{
	DIR *d = opendir(pin_dir);
	char *found = NULL;

	for (struct dirent *de; d && (de = readdir(d));) {
		CLEAN_FREE char *path = xasprintf("%s/%s", pin_dir, de->d_name);
		if (!found && is_map_dir(de->d_name) && !streq(path, own))
			found = TAKE(path);
	}
	if (d)
		closedir(d);
	return found;
}

/* Loads the programs for IPv6 clients if the old ones have them. */
static int take_clients6(struct ebpf *h, const char *old)
{
	CLEAN_FREE char *path = xasprintf("%s/clients6", old);
	CLEAN_CLOSE int fd = bpf_obj_get(path);
	uint32_t first = 0, id;

	return fd >= 0 && !bpf_map_lookup_elem(fd, &first, &id) ? ebpf_set_clients6(h, true, NULL) : 0;
}

static int fill(struct ebpf *h, const char *old, struct renumber *r)
{
	struct lmap own;
	int rc = lmap_open(&own, h->map_dir, "services", "abi_service");

	rc = rc ? rc : take_runtime(h, old, own.btf);
	rc = rc ? rc : take_services(h, old, own.btf, r);
	rc = rc ? rc : take_backends(h, old, own.btf, r);
	rc = rc ? rc : take_tables(h, old, r);
	rc = rc ? rc : copy_tables(old, h->map_dir, r);
	rc = rc ? rc : take_clients6(h, old);
	arrays_fill(h);
	lmap_close(&own);
	return rc;
}

static void set_phase(struct ebpf *h, enum abi_phase phase)
{
	__atomic_store_n(&h->runtime->phase, phase, __ATOMIC_SEQ_CST);
}

static int change_over(struct ebpf *h, const char *old, const char *own, const struct ebpf_config *c,
                       const struct renumber *r, struct mesh_err *err)
{
	size_t n;
	bool gated = ebpf_swap_hooks(h);

	if (!gated)
		log_warn("hand-over without the programs of before: packets of the last moment may be lost");
	n = copy_flows(old, h->map_dir, r);
	set_phase(h, PHASE_COPYING);
	if (rename(h->map_dir, own))
		return mesh_fail(err, -errno, "bpf maps '%s'", own);
	n += copy_flows(old, own, r);
	int rc = c->cgroup ? ebpf_attach_socks(h, c->cgroup, err) : 0;
	n += copy_flows(old, own, r);
	take_notes(h, old, own);
	set_phase(h, PHASE_OWN);
	n += copy_flows(old, own, r);
	/* Until programs that read the old phase have ended. */
	usleep(5000);
	n += copy_flows(old, own, r);
	take_notes(h, old, own);
	copy_stats(old, own, r);
	log_info("maps of another layout taken over from=%s to=%s flows=%zu", old, own, n);
	return rc;
}

static int hand_over(const struct ebpf_config *c, const char *old, const char *own, struct mesh_err *err)
{
	CLEAN_FREE char *new = xasprintf("%s_new", own);
	struct renumber r = { 0 };
	struct ebpf *h = NULL;

	ebpf_remove_dir(new);
	int rc = ebpf_open_in(c, new, old, &h, err);
	if (rc)
		return rc;
	rc = fill(h, old, &r);
	if (rc)
		mesh_fail(err, rc, "bpf maps '%s' cannot be taken over", old);
	else
		rc = change_over(h, old, own, c, &r, err);
	renumber_free(&r);
	ebpf_close(h);
	ebpf_remove_dir(new);
	return rc;
}

/* Finishes a hand-over that was cut short. Backends are matched by their uid, which never changes. */
static void finish(const char *old, const char *own)
{
	struct lmap from, to;
	struct renumber r = { 0 };
	int rc = lmap_open(&from, old, "backends", "abi_backend"), rc2 = lmap_open(&to, own, "backends", "abi_backend");

	if (!rc && !rc2) {
		struct map by_uid = { 0 };
		struct abi_backend b;
		char uid[16];
		r.n_backends = from.max;
		r.backend = xcalloc(from.max, sizeof(*r.backend));
		for (uint32_t i = 1; i < to.max; i++)
			if (!get_as(&to, i, to.value, &b) && b.uid && snprintf(uid, sizeof(uid), "%u", b.uid))
				map_put(&by_uid, uid, (void *)(uintptr_t)i);
		for (uint32_t i = 1; i < from.max; i++)
			if (!get_as(&from, i, to.value, &b) && b.uid && snprintf(uid, sizeof(uid), "%u", b.uid))
				r.backend[i] = (uint32_t)(uintptr_t)map_get(&by_uid, uid);
		map_fini(&by_uid);
		log_info("the rest of a hand-over from=%s flows=%zu", old, copy_flows(old, own, &r));
	}
	renumber_free(&r);
	lmap_close(&from);
	lmap_close(&to);
}

void ebpf_hand_over(const struct ebpf_config *c, const char *own)
{
	CLEAN_FREE char *old = other_layout(c->pin_dir, own);
	struct mesh_err err = { 0 };

	if (!old)
		return;
	if (access(own, F_OK) == 0) {
		finish(old, own);
	} else {
		int rc = hand_over(c, old, own, &err);
		if (rc)
			log_warn("maps of another layout cannot be taken over, starting with empty ones error=\"%s\"",
			         mesh_err_text(&err, rc));
	}
	ebpf_remove_dir(old);
}
