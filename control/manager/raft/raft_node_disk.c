/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Collects writes of the log into steps, and decides when a snapshot is due. */
#include "control/manager/raft/raft_node_impl.h"

#include <errno.h>

#include "base/os/log.h"

#define SENDING_ENTRIES 30000 /* by so many a snapshot may be late while the last one is being sent */

/* ---- the mark ---- */

void node_mark_open(struct raft_node *n, bool bootstrap)
{
	struct wal_end end = wal_end(n->wal);
	n->mark = bootstrap ? (struct raft_mark){ 0 } : raft_mark_read(n->dir);
	n->lost = !bootstrap && raft_mark_lost(&n->mark, n->c.cluster, n->c.id, &end, n->c.had_log);
	/* A power cut must not take back the mark that has shown the loss. */
	struct mesh_err err = { 0 };
	if (n->lost && n->mark.member && raft_mark_write(n->dir, &n->mark_fd, &n->mark, true, &err))
		log_warn("raft: a power cut may hide the loss of the log error=%s", err.msg);
	raft_mark_take(&n->mark, n->c.cluster, n->c.id);
}

void node_mark_end(struct raft_node *n)
{
	struct mesh_err err = { 0 };
	if (n->lost)
		return;
	/* The first batch is synced, so that even after a power cut an empty log is not taken for a new one. */
	bool first = !n->mark.end.batch;
	n->mark.end = wal_end(n->wal);
	if (raft_mark_write(n->dir, &n->mark_fd, &n->mark, first, &err))
		log_warn("raft: a loss of the log's newest entries would not be noticed error=%s", err.msg);
}

/* Until the first write the mark stays as it is, so the operator can still put the whole log back. */
static int mark_lost(struct raft_node *n)
{
	if (!n->lost || n->mark.lost)
		return 0;
	n->mark.lost = true;
	int rc = raft_mark_write(n->dir, &n->mark_fd, &n->mark, true, &n->write_err);
	n->mark.lost = !rc;
	return rc;
}

/* ---- writes of the log ---- */

void node_step_fini(struct step *s)
{
	if (s->install)
		buf_fini(&s->install->data);
	free(s->install);
	wal_batch_fini(&s->batch);
	*s = (struct step){ 0 };
}

int node_step_write(struct raft_node *n)
{
	if (n->step_compact)
		wal_compact(n->wal, n->step_compact);
	int rc = mark_lost(n);
	if (!rc && n->step.install)
		rc = wal_snapshot_write(n->wal, n->step.install, &n->write_err);
	if (!rc && !wal_batch_empty(&n->step.batch))
		rc = wal_write(n->wal, &n->step.batch, &n->write_err);
	if (!rc)
		node_mark_end(n);
	/* Before the snapshot is durable the log is all that this member has. */
	if (!rc && n->step.install)
		wal_compact(n->wal, n->step.install->index);
	return rc;
}

static void on_disk_full(struct raft_node *n)
{
	if (!n->full.code)
		log_error("raft: no space left on disk dir=%s error=%s", n->dir, n->write_err.msg);
	n->full = n->write_err;
	bool dropped = raft_disk_full(n->raft);
	node_fail_waiting(n, -ENOSPC, n->write_err.msg, dropped);
	if (!dropped) {
		n->step_failed = true;
		return;
	}
	node_step_fini(&n->step);
	for (size_t i = 0; i < n->queue.len; i++)
		node_step_fini(&n->queue.data[i]);
	n->queue.len = 0;
}

void node_step_done(struct raft_node *n, int rc)
{
	if (rc == -ENOSPC && !n->opening) {
		on_disk_full(n);
		return;
	}
	if (rc) {
		node_die(n, &n->write_err);
		return;
	}
	if (n->full.code)
		log_info("raft: there is room on disk again dir=%s", n->dir);
	n->full.code = 0;
	uint64_t seq = n->step.seq;
	node_step_fini(&n->step);
	raft_persisted(n->raft, seq, node_now_ms());
}

static void write_begin(struct raft_node *n)
{
	n->writing = true;
	n->write_began = node_now_ms();
	node_write_start(n);
}

void node_write_next(struct raft_node *n)
{
	while (!n->writing && !n->step_failed && !n->fatal && !n->closing && n->queue.len) {
		n->step = n->queue.data[0];
		vec_remove(&n->queue, 0);
		n->step_compact = n->compact_to;
		n->compact_to = 0;
		n->write_err = (struct mesh_err){ 0 };
		if (n->opening) {
			n->wrote = true;
			node_step_done(n, node_step_write(n));
			return;
		}
		write_begin(n);
	}
}

void node_write_retry(struct raft_node *n)
{
	n->step_failed = false;
	n->write_err = (struct mesh_err){ 0 };
	write_begin(n);
}

struct step *node_step_last(struct raft_node *n, bool fresh)
{
	if (fresh || !n->queue.len)
		vec_push(&n->queue, ((struct step){ 0 }));
	return &n->queue.data[n->queue.len - 1];
}

/* ---- snapshots ---- */

static bool installs(const struct raft_node *n)
{
	if (n->step.install)
		return true;
	for (size_t i = 0; i < n->queue.len; i++)
		if (n->queue.data[i].install)
			return true;
	return false;
}

/* Would a snapshot now free much space? After a failed one only snap_due starts the next. */
static bool too_large(const struct raft_node *n)
{
	return !n->snap_failed && raft_applied(n->raft) > n->snap.index &&
	       raft_log_bytes(n->raft) + n->snap_bytes > 2 * n->c.size(n->c.arg) + n->c.spare_bytes;
}

/* Are there enough new entries, compared with the cost of writing the whole state? */
static bool worth_it(const struct raft_node *n)
{
	return raft_applied(n->raft) >= n->snap_due &&
	       (n->c.tuning.snapshot_exact || raft_log_bytes(n->raft) >= n->kept_bytes + n->c.size(n->c.arg) / 4);
}

bool node_snapshot_begin(struct raft_node *n)
{
	uint64_t applied = raft_applied(n->raft);
	if ((!worth_it(n) && !too_large(n)) || n->snapping || n->opening || installs(n))
		return false;
	/* A new snapshot would restart a follower's transfer of the last one; wait for it, within limits. */
	if (raft_sends_snapshot(n->raft) && applied < n->snap_due + SENDING_ENTRIES)
		return false;
	n->snapping = true;
	n->snap_due = applied + n->c.tuning.snapshot_entries;
	n->snap = (struct wal_snapshot){ .index = applied,
		                         .term = raft_term_at(n->raft, applied),
		                         .keep_old = n->c.tuning.keep_snapshots,
		                         .conf = *raft_conf_applied(n->raft) };
	n->snap_err = (struct mesh_err){ 0 };
	n->picture = n->c.picture(n->c.arg);
	return true;
}

void node_snapshot_write(struct raft_node *n)
{
	n->c.picture_encode(n->picture, &n->snap.data);
	n->snap_rc = wal_snapshot_write(n->wal, &n->snap, &n->snap_err);
}

void node_snapshot_done(struct raft_node *n)
{
	size_t bytes = n->snap.data.len;
	buf_fini(&n->snap.data);
	n->snap_failed = n->snap_rc != 0;
	if (n->snap_failed) {
		log_error("raft: snapshot not written, tried again later index=%llu error=%s",
		          (unsigned long long)n->snap.index, n->snap_err.msg);
		n->snap_due = raft_applied(n->raft) + n->c.tuning.snapshot_entries / 4 + 1;
		return;
	}
	n->snap_bytes = bytes;
	log_debug("raft: snapshot index=%llu", (unsigned long long)n->snap.index);
	raft_compacted(n->raft, n->snap.index, n->c.tuning.keep_entries, n->c.spare_bytes / 4);
	n->kept_bytes = raft_log_bytes(n->raft);
	n->compact_to = n->snap.index;
	(void)node_step_last(n, false); /* wal_compact runs with the next step, even an empty one */
}
