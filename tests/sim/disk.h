/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * control/manager/raft/wal.h and control/blocking/work_uv.h in virtual time. A batch is durable as a whole once the writer has written it; of
 * one that is on its way when the power goes, all or nothing is there. A batch is read from the records that the product made.
 */
#pragma once

#include "control/manager/raft/mark.h"
#include "control/manager/raft/wal_impl.h"
#include "control/blocking/work_uv.h"
#include "tests/sim/loop.h"

struct disk {
	uint64_t term, vote, base; /* base: what the entries come after */
	struct VEC(struct raft_entry *) log;
	struct wal_snapshot snap;
	uint32_t batch;
	bool used;
	int64_t slow; /* at most so long does a write take */
};
struct wal {
	struct disk *disk;
	struct process *p;
};
static struct disk disks[12];  /* by host */
static struct disk copies[12]; /* of them, from some time ago */
static struct {
	struct raft_mark cached, synced;
} marks[12];

/* ---- what is on it ---- */

static void disk_cut(struct disk *d, uint64_t from)
{
	while (d->log.len && d->base + d->log.len >= from)
		raft_entry_unref(d->log.data[--d->log.len]);
}

static void disk_drop(struct disk *d, uint64_t upto)
{
	size_t n = upto > d->base ? (size_t)(upto - d->base) : 0;
	if (n > d->log.len)
		n = d->log.len;
	for (size_t i = 0; i < n; i++)
		raft_entry_unref(d->log.data[i]);
	if (n)
		memmove(d->log.data, d->log.data + n, (d->log.len - n) * sizeof(*d->log.data));
	d->log.len -= n;
	d->base += n;
}

static void disk_forget(struct disk *d)
{
	disk_cut(d, 0);
	vec_fini(&d->log);
	buf_fini(&d->snap.data);
	*d = (struct disk){ .slow = d->slow };
}

static void write_record(struct disk *d, const uint8_t *r)
{
	uint64_t term = get64(r + 8), index = get64(r + 16);
	uint32_t n = get32(r);
	switch ((enum wal_kind)r[28]) {
	case WAL_STATE:
		d->term = term;
		d->vote = index;
		break;
	case WAL_RESET:
		disk_cut(d, 0);
		d->base = index;
		break;
	default:
		CHECK(index > d->base && index <= d->base + d->log.len + 1, "entry %llu is written after %llu",
		      (unsigned long long)index, (unsigned long long)(d->base + d->log.len));
		disk_cut(d, index);
		vec_push(&d->log, raft_entry_new(index, term, r[29], r + WAL_RECORD_BYTES, n));
	}
}

/* ---- wal.h ---- */

bool wal_sealed(const char *)
{
	return false;
}

static void snapshot_copy(struct wal_snapshot *to, const struct wal_snapshot *s)
{
	buf_fini(&to->data);
	*to = *s;
	to->data = (struct buf){ 0 };
	buf_put(&to->data, s->data.data, s->data.len);
}

int wal_open(const char *, uint64_t, const struct seal_key *, struct wal **out, struct wal_content *c,
             struct mesh_err *)
{
	struct disk *d = &disks[sim.running->host];
	struct wal *w = *out = XNEW(struct wal);
	*w = (struct wal){ d, sim.running };
	*c = (struct wal_content){ .term = d->term, .vote = d->vote, .empty = !d->used };
	d->used = true;
	if (d->snap.term > c->term)
		c->term = d->term = d->snap.term;
	if (d->snap.index)
		snapshot_copy(&c->snap, &d->snap);
	/* The log goes on after the snapshot, or is older than it. */
	uint64_t s = d->snap.index, last = d->base + d->log.len;
	bool fits = s <= last && (s <= d->base || d->log.data[s - d->base - 1]->term == d->snap.term);
	if (s > d->base && !fits) {
		disk_cut(d, 0);
		d->base = s;
		d->batch += d->batch != 0; /* the reset */
	}
	disk_drop(d, s);
	for (size_t i = 0; i < d->log.len; i++)
		vec_push(&c->entries, raft_entry_ref(d->log.data[i]));
	c->base = d->base;
	c->base_known = true;
	return 0;
}

void wal_close(struct wal *w)
{
	free(w);
}

struct wal_end wal_end(const struct wal *w)
{
	const struct disk *d = w->disk;
	return (struct wal_end){ d->batch, d->base + d->log.len, d->term, d->vote };
}

int wal_write(struct wal *w, struct wal_batch *b, struct mesh_err *)
{
	w->disk->batch += !w->p->dead;
	for (size_t at = 0; !w->p->dead && at < b->b.len;) {
		const uint8_t *r = b->b.data + at;
		write_record(w->disk, r);
		at += WAL_RECORD_BYTES + ((get32(r) + 7u) & ~7u);
	}
	return 0;
}

int wal_snapshot_write(struct wal *w, const struct wal_snapshot *s, struct mesh_err *)
{
	if (!w->p->dead && s->index > w->disk->snap.index)
		snapshot_copy(&w->disk->snap, s);
	return 0;
}

void wal_compact(struct wal *w, uint64_t index)
{
	if (w->p->dead)
		return;
	CHECK(index <= w->disk->snap.index, "the log is thrown away up to %llu, and the snapshot is of %llu",
	      (unsigned long long)index, (unsigned long long)w->disk->snap.index);
	disk_drop(w->disk, index);
}

int wal_snapshot_read(struct wal *w, uint64_t index, uint64_t offset, void *p, size_t *n, uint64_t *total)
{
	const struct wal_snapshot *s = &w->disk->snap;
	if (s->index != index || offset > s->data.len)
		return -ESTALE;
	size_t left = s->data.len - offset;
	*n = left < *n ? left : *n;
	*total = s->data.len;
	memcpy(p, s->data.data + offset, *n);
	return 0;
}

bool wal_spare_wanted(const struct wal *)
{
	return false;
}

int64_t wal_sync_ns(const struct wal *)
{
	return 0;
}

/* ---- mark.h ---- */

struct raft_mark raft_mark_read(const char *)
{
	return marks[sim.running->host].cached;
}

int raft_mark_write(const char *, int *fd, const struct raft_mark *m, bool sync, struct mesh_err *)
{
	int host = sim.running->host;
	if (sim.running->dead)
		return 0;
	marks[host].cached = *m;
	if (sync || *fd == -1)
		marks[host].synced = *m;
	*fd = -2; /* written before, and nothing to close */
	return 0;
}

/* ---- losses, while the daemon is down ---- */

static void disk_copy(struct disk *to, const struct disk *d)
{
	disk_forget(to);
	*to = (struct disk){ d->term, d->vote, d->base, .batch = d->batch, .used = d->used, .slow = to->slow };
	for (size_t i = 0; i < d->log.len; i++)
		vec_push(&to->log, raft_entry_ref(d->log.data[i]));
	snapshot_copy(&to->snap, &d->snap);
}

/* The newest batches go: some entries, and perhaps the term and the vote. */
static void disk_shorten(struct disk *d)
{
	disk_cut(d, d->base + d->log.len + 1 - below(d->log.len < 30 ? d->log.len + 1 : 30));
	if (chance(50)) {
		d->term = d->log.len ? d->log.data[d->log.len - 1]->term : 0;
		d->vote = 0;
	}
	d->batch -= 1 + (uint32_t)below(d->batch < 5 ? d->batch : 5);
}

/* ---- work_uv.h ---- */

static struct work *log_writes[12]; /* by host: the write that has begun */

static void written(void *arg, uint64_t host)
{
	struct work *w = arg;
	log_writes[host] = NULL;
	w->run(w);
	w->done(w, 0);
}

static void work_done(void *arg, uint64_t)
{
	struct work *w = arg;
	w->done(w, 0);
}

static void work_due(void *arg, uint64_t)
{
	struct work *w = arg;
	w->run(w);
	later(process_of(w->ran.loop), (int64_t)below(3 * MS), work_done, w, 0);
}

void work_start(uv_loop_t *loop, struct work *w, enum work_queue queue, work_fn fn, work_done_fn done)
{
	struct process *p = process_of(loop);
	w->ran.loop = loop;
	w->run = fn;
	w->done = done;
	if (queue != WORK_RAFT_LOG) {
		later(p, (int64_t)below(20 * MS), work_due, w, 0);
		return;
	}
	log_writes[p->host] = w;
	later(p, 50000 + (int64_t)below((uint64_t)disks[p->host].slow), written, w, (uint64_t)p->host);
}

/* Every request has a thread at once, so none can be taken back. */
void work_cancel(struct work *)
{
}

/* The daemon dies now: what it was writing is on the disk, or is not. */
static void disk_crash(int host)
{
	struct work *w = TAKE(log_writes[host]);
	if (w && chance(50))
		w->run(w);
}
