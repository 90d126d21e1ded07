/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The simulated nodes list their volumes and folders for the leader, and carry out its orders to move them and to keep
 * standbys (control/model/volumes/move.h).
 */
#pragma once

#include "tests/sim/fences.h"

#define PASS_STEP (200 * MS)
#define PASS_PATIENCE 15 /* steps without the sending node */
#define VOLUME_BYTES (INT64_C(1) << 30)
#define PASS_VOLUMES_MAX 8

/* One pass on the receiving node. */
struct pass {
	struct daemon *d;
	struct wire_moved report;
	unsigned steps, waited; /* steps: that are left */
	bool began;
	bool repeats;                    /* It is for a standby. */
	bool dropped;                    /* The order for its standby has ended. */
	int64_t read_at, taken_at;       /* It began then, in virtual time and by the clock of the sending machine. */
	uint64_t read[PASS_VOLUMES_MAX]; /* what each volume had when the pass began */
};

/* A daemon stores no orders, so these count only while d runs. */
static struct {
	const struct daemon *d;
	struct wire_moves orders;
	struct VEC(struct pass *) passes;
} movers[HOSTS_MAX];
static bool standby_disks_full; /* All passes to standbys fail. */

static int by_volume_name(const void *a, const void *b)
{
	return strcmp(((const struct wire_volume *)a)->name, ((const struct wire_volume *)b)->name);
}

static const struct wire_moves *orders_of(int host)
{
	static const struct wire_moves none;
	return machines[host].d && machines[host].d == movers[host].d ? &movers[host].orders : &none;
}

static void look_at(const struct machine *mc, const char *path, struct wire_path *out)
{
	CLEAN_FREE char *name = folder_name(path);
	const struct volume *v = map_get(&real.volumes, name);
	out->path = xstrdup(path);
	out->absent = !v || !v->directory[mc->host];
	out->has_files = out->occupied = v && v->at[mc->host];
	out->size = out->has_files ? VOLUME_BYTES : 0;
}

static void list_volumes(struct machine *mc, const struct str_list *looks, struct wire_volumes *out)
{
	for (size_t i = 0; looks && i < looks->n; i++)
		look_at(mc, looks->v[i], LIST_ADD(&out->paths));

	MAP_FOREACH(&real.volumes, e) {
		struct volume *v = e->value;
		if (v->directory[mc->host] && !v->on[mc->host] && strs_has(&orders_of(mc->host)->folders, v->path))
			make_copy(v, mc->host);
		if (!v->on[mc->host])
			continue;
		struct wire_volume w = *copy_on(v, mc->host);
		w.size = w.empty ? 0 : VOLUME_BYTES;
		sch_copy(&wire_volume_schema, LIST_ADD(&out->volumes), &w);
	}
	if (out->volumes.n)
		qsort(out->volumes.v, out->volumes.n, sizeof(*out->volumes.v), by_volume_name);
}

static void report_volumes(struct machine *mc)
{
	if (mc->d)
		NODE_PARTS_CALL(&mc->d->m.parts, volumes_changed);
}

static const struct wire_move *order_of(int host, const struct wire_moved *r)
{
	const struct wire_moves *all = orders_of(host);
	for (size_t i = 0; i < all->moves.n; i++)
		if (streq(all->moves.v[i].id, r->id) && all->moves.v[i].pass == r->pass)
			return &all->moves.v[i];
	return NULL;
}

/* The sending node starts no task on a volume during its last pass. */
static bool held_by_move(const struct program *p)
{
	const struct wire_moves *all = orders_of(p->box->mc->host);
	for (size_t i = 0; p->volume && i < all->moves.n; i++) {
		const struct wire_move *m = &all->moves.v[i];
		if (m->last && host_of(m->from.s) == p->box->mc->host && strs_has(&m->volumes, p->volume->name))
			return true;
	}
	return false;
}

static bool is_kept(const struct program *p)
{
	return strs_has(&movers[p->box->mc->host].orders.kept, p->volume->name);
}

static bool is_written(const struct volume *v, int host)
{
	EACH_PROGRAM(p)
	if (p->alive && p->volume == v && p->box->mc->host == host)
		return true;
	return false;
}

static void install_copy(struct volume *v, const struct pass *p, const struct wire_move *m, uint64_t read)
{
	int from = host_of(m->from.s), to = p->d->mc->host;
	/* A pass that was under way adds to the standby that a user has chosen. */
	if (v->chosen[to] && v->newest == v->at[to])
		v->newest = read;

	make_copy(v, to);
	v->id[to] = v->id[from];
	v->at[to] = read;
	v->directory[to] = v->path != NULL;
	v->read_at[to] = p->read_at;
	v->taken_at[to] = m->every_ns ? p->taken_at : 0;
	sch_replace(&md_stamp_schema, &v->stamp[to], md_stamp_named(&m->received, v->name));

	md_passes_set(&v->passes[to], &v->passes[from]);
	if (m->counted) {
		v->pass[to] = md_passes_next(&v->passes[from], v->stamp[to].generation);
		md_passes_add(&v->passes[from], v->pass[to]);
	}
}

/* These three return why the pass fails, or NULL. */
static const char *pass_begin(struct pass *p, const struct wire_move *m)
{
	int from = host_of(m->from.s);
	CHECK(m->volumes.n <= PASS_VOLUMES_MAX, "a move has %zu volumes", m->volumes.n);
	for (size_t i = 0; i < m->volumes.n; i++) {
		const struct volume *v = map_get(&real.volumes, m->volumes.v[i]);
		if (!v->on[from] || md_copy_usable(v->name, copy_on(v, from), md_stamp_named(&m->sent, v->name), NULL))
			return "the other node has no such volume";
		CHECK(!m->last || !is_written(v, from), "two writers: the last pass reads %s while a task writes it",
		      v->name);
		p->read[i] = v->at[from];
	}
	p->began = true;
	p->read_at = sim.now;
	p->taken_at = EPOCH + sim.now + machines[from].skew;
	return NULL;
}

static const char *pass_end(struct pass *p, const struct wire_move *m)
{
	struct machine *to = p->d->mc;
	int from = host_of(m->from.s);
	for (size_t i = 0; (m->last || m->every_ns) && i < m->volumes.n; i++) {
		struct volume *v = map_get(&real.volumes, m->volumes.v[i]);
		if (is_written(v, to->host))
			return "a container uses the volume";
		const struct md_stamp *stamp = md_stamp_named(&m->received, v->name);
		if (md_copy_replaceable(copy_on(v, to->host), v->id[from], stamp, &v->passes[from], NULL))
			return "the node has other data";
		if (m->last)
			tell("%s gets a copy of %s", to->name, v->name);
		install_copy(v, p, m, p->read[i]);
		reached.standby_passes += !m->last;
		if (m->every_ns)
			report_volumes(&machines[from]);
		report_volumes(to);
	}
	p->report.done = true;
	p->report.done_bytes = VOLUME_BYTES;
	return NULL;
}

static const char *pass_step(struct pass *p, const struct wire_move *m)
{
	int from = host_of(m->from.s), to = p->d->mc->host;
	if (!order_of(from, &p->report) || !path_open(from, to) || !path_open(to, from))
		return p->began || ++p->waited > PASS_PATIENCE ? "the other node does not answer" : NULL;
	if (!p->began)
		return pass_begin(p, m);
	if ((flaky && chance(2)) || (m->every_ns && standby_disks_full))
		return "no space left on device";
	return p->steps-- ? NULL : pass_end(p, m);
}

static void on_pass(void *arg, uint64_t)
{
	struct pass *p = arg;
	const struct wire_move *m = p->d->p.dead ? NULL : order_of(p->d->mc->host, &p->report);
	if (!m || over || p->dropped)
		return;
	p->report.error = (char *)(uintptr_t)pass_step(p, m);
	reached.failed_passes += p->report.error != NULL;
	bool ended = p->report.done || p->report.error;
	if (p->d->m.session && (ended || !m->every_ns))
		(void)rpc_leader_send(&p->d->m.leader, WIRE_MOVED, &p->report);

	if (!ended) {
		later(&p->d->p, PASS_STEP, on_pass, p, 0);
	} else if (m->every_ns) {
		*p = (struct pass){ .d = p->d, .report = p->report, .repeats = true, .steps = (unsigned)below(5) };
		p->report.done = false;
		p->report.error = NULL;
		later(&p->d->p, m->every_ns, on_pass, p, 0);
	}
}

/* A pass that is ordered again repeats its report. */
static void follow_order(struct machine *mc, const struct wire_move *m)
{
	for (size_t i = 0; i < movers[mc->host].passes.len; i++) {
		const struct pass *p = movers[mc->host].passes.data[i];
		if (p->d != mc->d || p->dropped || !streq(p->report.id, m->id) || p->report.pass != m->pass)
			continue;
		if (!m->every_ns)
			(void)rpc_leader_send(&mc->d->m.leader, WIRE_MOVED, &p->report);
		return;
	}
	struct pass *p = keep(XNEW(struct pass));
	*p = (struct pass){ .d = mc->d, .repeats = m->every_ns != 0, .steps = (unsigned)below(m->pass > 1 ? 5 : 20) };
	p->report = (struct wire_moved){ .pass = m->pass, .total_bytes = VOLUME_BYTES };
	p->report.sent_bytes = m->pass > 1 ? below(VOLUME_BYTES / 32) : VOLUME_BYTES;
	mesh_id_set(p->report.id, m->id);
	vec_push(&movers[mc->host].passes, p);
	later(&mc->d->p, 0, on_pass, p, 0);
}

static void follow_orders(struct machine *mc, const struct wire_moves *all)
{
	sch_clear(&wire_moves_schema, &movers[mc->host].orders);
	sch_copy(&wire_moves_schema, &movers[mc->host].orders, all);
	movers[mc->host].d = mc->d;
	fence_order(mc, &all->fence);
	for (size_t i = 0; i < movers[mc->host].passes.len; i++) {
		struct pass *p = movers[mc->host].passes.data[i];
		p->dropped |= p->repeats && !order_of(mc->host, &p->report);
	}
	for (size_t i = 0; i < all->moves.n; i++)
		if (host_of(all->moves.v[i].to.s) == mc->host && all->moves.v[i].pass)
			follow_order(mc, &all->moves.v[i]);
}

static void copies_end(void)
{
	for (int i = 0; i < HOSTS_MAX; i++) {
		sch_clear(&wire_moves_schema, &movers[i].orders);
		vec_fini(&movers[i].passes);
	}
	memset(movers, 0, sizeof(movers));
	standby_disks_full = false;
}
