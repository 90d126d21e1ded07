// SPDX-License-Identifier: GPL-2.0-or-later
/* Takes over the services and backends of another layout, and replaces its programs (tables/handover.h). */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include <bpf/bpf.h>
#include <bpf/btf.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/drivers/ebpf/tables/handover.h"

static void renumber_free(struct renumber *r)
{
	free(r->backend);
	free(r->service);
	*r = (struct renumber){ 0 };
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
	uint32_t now = renumbered(r->backend, r->n_backends, v & ~lookup);
	return now | (v & lookup ? SLOT_LOOKUP : 0);
}

/* Copies a Maglev table into h's memory. 0: word is no valid table, or there is no room. */
static uint64_t take_table(struct ebpf *h, struct old_tables *o, const struct renumber *r, uint64_t word)
{
	CLEAN_FREE uint8_t *raw = xcalloc(1, lmap_value_bytes(&o->chunks));
	unsigned bits = (unsigned)(word & 0xff);
	uint64_t table = word && bits >= MAGLEV_BITS_MIN && bits <= MAGLEV_BITS_MAX ? lb_table_alloc(h, bits) : 0;
	auto to = lb_table(h, table);

	for (uint32_t i = 0; table && i < 1u << bits; i++) {
		if (i % o->per == 0 && lmap_get(&o->chunks, (uint32_t)(word >> 8) + i / o->per, raw))
			memset(raw, 0, o->chunks.value_size);
		to[i] = (typeof(*to))slot_of(r, raw + o->slot_at + (size_t)(i % o->per) * o->size, o->size);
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
		b.service = renumbered(r->service, r->n_services, b.service);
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
	rt.handed_over_ns = lb_now_ns();
	memset(rt.removed, 0, sizeof(rt.removed));
	memcpy(rt.shares, h->runtime->shares, sizeof(rt.shares));
	rt.flows_size = h->runtime->flows_size;
	rt.flows_limit = h->runtime->flows_limit;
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

/* ---- the programs ---- */

/* ebpf_map_dir() makes these names. */
static bool is_map_dir(const char *name)
{
	return strncmp(name, "maps", 4) == 0 && name[4] && !name[4 + strspn(name + 4, "0123456789")];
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
	bool gated = ebpf_swap_hooks(h);
	struct copying pass = { old, h->map_dir, r, .empty = gated };

	if (!gated)
		log_warn("hand-over without the programs of before: packets of the last moment may be lost");
	copy_flows(&pass);
	set_phase(h, PHASE_COPYING);
	if (rename(h->map_dir, own))
		return mesh_fail(err, -errno, "bpf maps '%s'", own);
	pass.new = own;
	copy_flows(&pass);
	int rc = c->cgroup ? ebpf_attach_socks(h, c->cgroup, err) : 0;
	copy_small_tables(&pass);
	take_notes(h, old, own);
	set_phase(h, PHASE_OWN);
	copy_small_tables(&pass);
	/* Until programs that read the old phase have ended. */
	usleep(5000);
	copy_flows(&pass);
	take_notes(h, old, own);
	copy_stats(old, own, r);
	log_info("maps of another layout taken over from=%s to=%s flows=%zu", old, own, pass.n);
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
		struct copying pass = { old, own, &r };
		copy_flows(&pass);
		log_info("the rest of a hand-over from=%s flows=%zu", old, pass.n);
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
