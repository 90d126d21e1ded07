/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The Raft node on its loop: opens and closes it, feeds the core with events, and runs its effects. */
#include "control/manager/raft/raft_node_impl.h"

#include <assert.h>
#include <errno.h>

#include "base/os/log.h"
#include "base/core/mem.h"

#define RETRY_FULL_DISK_MS 500
#define SLOW_DISK_MS 2000 /* for one write */
#define LATE_GRACE_MS 10
#define SPARE_BYTES_DEFAULT (32u << 20)

static void on_kick(uv_idle_t *h);
static void on_timer(uv_timer_t *h);

static void kick(struct raft_node *n)
{
	if (!n->closing && !n->opening)
		uv_idle_start(&n->kick, on_kick);
}

static void arm(struct raft_node *n)
{
	if (n->opening || n->closing || n->fatal)
		return;
	int64_t in = raft_due(n->raft) - node_now_ms();
	uv_timer_start(&n->timer, on_timer, in > 0 ? (uint64_t)in : 0, 0);
}

static void finish_close(struct raft_node *n);
static void pump(struct raft_node *n);

static void snap_work(struct work *req)
{
	node_snapshot_write(CONTAINER_OF(req, struct raft_node, snap_req));
}

static void snap_after(struct work *req, int status)
{
	struct raft_node *n = CONTAINER_OF(req, struct raft_node, snap_req);
	if (status)
		n->snap_rc = work_fail(&n->snap_err, status, "raft: snapshot");
	n->snapping = false;
	n->c.picture_drop(n->c.arg, TAKE(n->picture));
	if (n->closing) {
		finish_close(n);
		return;
	}
	node_snapshot_done(n);
	pump(n);
}

/* Carries out all effects. Calls from inside a callback return at once; the outer call handles their effects. */
static void pump(struct raft_node *n)
{
	if (n->pumping)
		return;
	n->pumping = true;
	struct raft_fx fx;
	while (!n->fatal && !n->closing && raft_next_fx(n->raft, &fx)) {
		node_carry_out(n, &fx);
		raft_fx_fini(&fx);
	}
	n->pumping = false;
	if (n->outcomes.len)
		kick(n);
	if (n->fatal || n->closing)
		return;
	node_write_next(n);
	if (!n->opening)
		node_set_leads(n, raft_ready(n->raft));
	if (node_snapshot_begin(n))
		work_start(n->loop, &n->snap_req, WORK_RAFT_FILES, snap_work, snap_after);
	if (n->incoming.len)
		kick(n);
	arm(n);
}

/* ---- callbacks of the loop ---- */

static void take_incoming(struct raft_node *n)
{
	size_t i = 0;
	for (; i < n->incoming.len; i++) {
		struct proposal *p = &n->incoming.data[i];
		struct waiting w = { .term = raft_term(n->raft), .came = p->came, .cb = p->cb, .arg = p->arg };
		struct mesh_err err = { 0 };
		int rc = raft_propose(n->raft, p->p, p->n, &w.index);
		if (rc == -EAGAIN)
			break; /* too many uncommitted entries; the rest is proposed later */
		if (rc == MESH_E_NO_LEADER)
			(void)mesh_fail(&err, rc, "this node does not lead the swarm");
		else if (rc)
			(void)mesh_fail(&err, rc, "a command of %zu bytes is too large", p->n);
		if (rc)
			node_later(n, p->cb, p->arg, rc, 0, &err);
		else
			vec_push(&n->waiting, w);
		free(p->p);
	}
	if (i)
		memmove(n->incoming.data, n->incoming.data + i, (n->incoming.len - i) * sizeof(*n->incoming.data));
	n->incoming.len -= i;
	raft_flush(n->raft);
}

static void on_kick(uv_idle_t *h)
{
	struct raft_node *n = CONTAINER_OF(h, struct raft_node, kick);
	uv_idle_stop(h);
	bool full = n->incoming.len > 0;
	if (n->fatal && full) {
		node_fail_all(n, -EIO, "raft: this member has stopped after a disk error");
	} else if (full) {
		size_t before = n->incoming.len;
		take_incoming(n);
		bool stuck = n->incoming.len == before;
		pump(n);
		/* The log takes no more until entries commit, and pump runs again then. */
		if (stuck && n->incoming.len)
			uv_idle_stop(h);
	} else if (!n->fatal) {
		raft_flush(n->raft);
		pump(n);
	}
	node_call_outcomes(n);
}

static void on_yielded(void *arg, int status, uint64_t index, const struct mesh_err *err)
{
	(void)status, (void)index, (void)err; /* a leader whose disk is still slow tries again */
	((struct raft_node *)arg)->yields = false;
}

/*
 * A leader applies only what is on its own disk, so a disk that hangs would hold up all reads and decisions. If more is
 * committed than is durable here, the others are a majority with faster disks.
 */
static void yield_if_slow(struct raft_node *n)
{
	if (n->yields || raft_role_of(n->raft) != RAFT_LEADER || !raft_node_slow(n) ||
	    raft_commit(n->raft) <= raft_durable(n->raft))
		return;
	log_warn("raft: the disk is slow, another manager is to lead dir=%s waited_ms=%lld", n->dir,
	         (long long)(node_now_ms() - n->write_began));
	n->yields = true;
	raft_node_transfer(n, 0, on_yielded, n);
}

static void on_timer(uv_timer_t *h)
{
	struct raft_node *n = h->data;
	if (n->fatal || n->closing)
		return;
	if (h == &n->retry) {
		node_write_retry(n);
		return;
	}
	int64_t now = node_now_ms();
	/* After a delay, timers run before the waiting messages are read. Read those first. */
	if (!n->late && now - raft_due(n->raft) > (int64_t)n->c.tuning.election_ms / 4) {
		n->late = true;
		uv_timer_start(&n->timer, on_timer, LATE_GRACE_MS, 0);
		return;
	}
	n->late = false;
	raft_tick(n->raft, now);
	yield_if_slow(n);
	pump(n);
}

static void write_work(struct work *req)
{
	struct raft_node *n = CONTAINER_OF(req, struct raft_node, write_req);
	n->write_rc = node_step_write(n);
}

static void spare_work(struct work *req)
{
	struct raft_node *n = CONTAINER_OF(req, struct raft_node, spare_req);
	n->spare = wal_spare_make(n->wal);
}

static void spare_after(struct work *req, int status)
{
	struct raft_node *n = CONTAINER_OF(req, struct raft_node, spare_req);
	n->sparing = false;
	n->spare_made = !status;
	if (n->closing)
		finish_close(n);
}

/* Between writes: passes a new segment to the log, and has the next one made. */
static void look_after_spare(struct raft_node *n)
{
	if (n->spare_made)
		wal_spare_take(n->wal, n->spare);
	n->spare_made = false;
	if (n->sparing || n->opening || !wal_spare_wanted(n->wal))
		return;
	n->sparing = true;
	work_start(n->loop, &n->spare_req, WORK_RAFT_FILES, spare_work, spare_after);
}

static void write_after(struct work *req, int status)
{
	struct raft_node *n = CONTAINER_OF(req, struct raft_node, write_req);
	if (status)
		n->write_rc = work_fail(&n->write_err, status, "raft: writing the log");
	n->writing = false;
	if (n->closing) {
		finish_close(n);
		return;
	}
	if (!n->write_rc)
		prom_times_add(&n->times.sync, wal_sync_ns(n->wal));
	look_after_spare(n);
	node_step_done(n, n->write_rc);
	if (n->step_failed)
		uv_timer_start(&n->retry, on_timer, RETRY_FULL_DISK_MS, 0);
	pump(n);
}

void node_write_start(struct raft_node *n)
{
	work_start(n->loop, &n->write_req, WORK_RAFT_LOG, write_work, write_after);
}

/* ---- opening ---- */

bool raft_node_sealed(const char *dir)
{
	return wal_sealed(dir);
}

static int check_config(const struct raft_node_config *c, struct mesh_err *err)
{
	if (!c->id || !c->key || !c->apply || !c->picture || !c->restore || !c->tuning.heartbeat_ms ||
	    c->tuning.election_ms < c->tuning.heartbeat_ms * 2 || !c->tuning.snapshot_entries)
		return mesh_fail(err, MESH_E_INVALID,
		                 "raft: an id, a key, callbacks, a snapshot interval and an election time of two "
		                 "heartbeats are needed");
	return 0;
}

/* The first entry of a new cluster's log: this node is its only member. */
static int write_bootstrap(struct raft_node *n, struct wal_content *w, struct mesh_err *err)
{
	struct raft_conf conf = { .n = 1, .m = { { n->c.id, true } } };
	CLEAN_BUF struct buf b = { 0 };
	struct wal_batch batch = { 0 };
	raft_conf_encode(&conf, &b);
	struct raft_entry *e = raft_entry_new(1, 1, RAFT_CONFIG, b.data, b.len);
	wal_batch_state(&batch, 1, 0);
	wal_batch_entry(&batch, e);
	int rc = wal_write(n->wal, &batch, err);
	vec_push(&w->entries, e);
	w->term = 1;
	wal_batch_fini(&batch);
	return rc;
}

static int load(struct raft_node *n, bool bootstrap, struct mesh_err *err)
{
	struct wal_content w;
	int rc = wal_open(n->dir, n->c.cluster, n->c.key, &n->wal, &w, err);
	if (rc)
		return rc;
	if (bootstrap && !w.empty)
		rc = mesh_fail(err, MESH_E_CONFLICT, "%s: already holds the state of a cluster", n->dir);
	else if (bootstrap)
		rc = write_bootstrap(n, &w, err);
	if (!rc) {
		node_mark_open(n, bootstrap);
		node_mark_end(n);
	}
	if (!rc && w.snap.index) {
		rc = n->c.restore(n->c.arg, w.snap.data.data, w.snap.data.len, err);
		if (rc)
			(void)mesh_wrap(err, rc, "%s: snapshot of index %llu", n->dir,
			                (unsigned long long)w.snap.index);
	}
	if (!rc) {
		struct raft_config c = { .id = n->c.id,
			                 .election_ms = n->c.tuning.election_ms,
			                 .heartbeat_ms = n->c.tuning.heartbeat_ms,
			                 .seed = uv_hrtime() ^ n->c.id,
			                 .now = node_now_ms() };
		struct raft_saved s = { .term = w.term,
			                .vote = w.vote,
			                .snap_index = w.snap.index,
			                .snap_term = w.snap.term,
			                .snap_conf = w.snap.conf,
			                .entries = w.entries.data,
			                .n_entries = w.entries.len,
			                .lost = n->lost };
		n->raft = raft_new(&c, &s);
		n->snap_due = w.snap.index + n->c.tuning.snapshot_entries;
		n->snap_bytes = w.snap.data.len;
		n->applied = w.snap.index;
	}
	wal_content_fini(&w);
	return rc;
}

static void node_free(struct raft_node *n)
{
	raft_free(n->raft);
	if (n->spare_made)
		wal_spare_take(n->wal, n->spare);
	wal_close(n->wal);
	if (n->mark_fd >= 0)
		close(n->mark_fd);
	node_step_fini(&n->step);
	vec_fini_with(&n->queue, node_step_fini);
	vec_fini(&n->incoming);
	vec_fini(&n->waiting);
	vec_fini(&n->ops);
	vec_fini(&n->outcomes);
	buf_fini(&n->snap.data);
	buf_fini(&n->scratch);
	free(n->dir);
	free(n);
}

/* Runs the core until it is idle. A sole voter leads after this and has applied its whole log. */
static int settle(struct raft_node *n, struct mesh_err *err)
{
	n->opening = true;
	do {
		n->wrote = false;
		pump(n);
	} while (!n->fatal && n->wrote);
	n->opening = false;
	if (n->fatal) {
		int code = n->write_err.code ? n->write_err.code : -EIO;
		if (err)
			*err = node_err(code, mesh_err_text(&n->write_err, code));
		return code;
	}
	return 0;
}

int raft_node_open(uv_loop_t *loop, const struct raft_node_config *c, bool bootstrap, struct raft_node **out,
                   struct mesh_err *err)
{
	*out = NULL;
	int rc = check_config(c, err);
	if (rc)
		return rc;
	struct raft_node *n = XNEW(struct raft_node);
	n->loop = loop;
	n->c = *c;
	n->mark_fd = -1;
	if (!n->c.spare_bytes)
		n->c.spare_bytes = SPARE_BYTES_DEFAULT;
	n->dir = xstrdup(c->dir);
	n->c.dir = n->dir;
	rc = load(n, bootstrap, err);
	if (!rc)
		rc = settle(n, err);
	if (rc) {
		node_free(n);
		return rc;
	}
	/* These fail only for NULL. */
	(void)uv_timer_init(loop, &n->timer);
	(void)uv_timer_init(loop, &n->retry);
	(void)uv_idle_init(loop, &n->kick);
	n->timer.data = n->retry.data = n;
	n->handles = 3;
	kick(n);
	*out = n;
	return 0;
}

/* ---- closing ---- */

static void on_handle_closed(uv_handle_t *h)
{
	struct raft_node *n = h->data;
	if (--n->handles)
		return;
	node_fail_all(n, MESH_E_CLOSED, "this node's raft member was closed");
	node_call_outcomes(n);
	void (*cb)(void *) = n->close_cb;
	void *close_arg = n->close_arg;
	node_free(n);
	if (cb)
		cb(close_arg);
}

static void finish_close(struct raft_node *n)
{
	if (n->writing || n->snapping || n->sparing)
		return;
	uv_handle_t *h[] = { (uv_handle_t *)&n->timer, (uv_handle_t *)&n->retry, (uv_handle_t *)&n->kick };
	for (size_t i = 0; i < ARRAY_SIZE(h); i++) {
		h[i]->data = n;
		uv_close(h[i], on_handle_closed);
	}
}

void raft_node_close(struct raft_node *n, void (*cb)(void *arg), void *arg)
{
	assert(!n->closing);
	n->closing = true;
	n->close_cb = cb;
	n->close_arg = arg;
	uv_timer_stop(&n->timer);
	uv_timer_stop(&n->retry);
	uv_idle_stop(&n->kick);
	finish_close(n);
}

/* ---- calls from outside ---- */

void raft_node_tune(struct raft_node *n, const struct raft_tuning *t)
{
	/* snap_due counts from the last snapshot. */
	uint64_t before = n->c.tuning.snapshot_entries, last = n->snap_due > before ? n->snap_due - before : 0;
	n->snap_due = last + t->snapshot_entries;
	n->c.tuning = *t;
	raft_set_times(n->raft, t->election_ms, t->heartbeat_ms, node_now_ms());
	kick(n);
}

void raft_node_propose(struct raft_node *n, const void *p, size_t len, raft_propose_cb cb, void *arg)
{
	struct proposal prop = { .p = xrealloc(NULL, len + 1), .n = len, .came = uv_hrtime(), .cb = cb, .arg = arg };
	if (len)
		memcpy(prop.p, p, len);
	vec_push(&n->incoming, prop);
	kick(n);
}

void raft_node_receive(struct raft_node *n, uint64_t from, const void *p, size_t len)
{
	struct raft_msg m;
	uint64_t cluster;
	if (n->fatal || n->closing)
		return;
	int rc = raft_msg_decode(&m, &cluster, p, len);
	if (rc) {
		log_warn("raft: dropped a message that cannot be read from=%llx bytes=%zu error=%s",
		         (unsigned long long)from, len, mesh_code_text(rc));
		return;
	}
	if (cluster != n->c.cluster || m.from != from || m.to != n->c.id) {
		log_warn("raft: dropped a message that is not for this member from=%llx says=%llx to=%llx",
		         (unsigned long long)from, (unsigned long long)m.from, (unsigned long long)m.to);
	} else {
		raft_receive(n->raft, &m, node_now_ms());
		pump(n);
	}
	raft_msg_fini(&m);
}

void raft_node_lost(struct raft_node *n, uint64_t member)
{
	if (n->fatal || n->closing)
		return;
	raft_lost(n->raft, member, node_now_ms());
	pump(n);
}

void raft_node_found(struct raft_node *n, uint64_t member)
{
	if (n->fatal || n->closing)
		return;
	raft_found(n->raft, member, node_now_ms());
	pump(n);
}

bool raft_node_leads(const struct raft_node *n)
{
	return n->leads;
}

uint64_t raft_node_leader(const struct raft_node *n)
{
	return n->fatal ? 0 : raft_leader(n->raft);
}

bool raft_node_log_lost(const struct raft_node *n, uint64_t member)
{
	return raft_log_lost(n->raft, member);
}

const struct mesh_err *raft_node_full(const struct raft_node *n)
{
	return n->full.code ? &n->full : NULL;
}

bool raft_node_slow(const struct raft_node *n)
{
	return n->writing && node_now_ms() - n->write_began >= SLOW_DISK_MS;
}

uint64_t raft_node_term(const struct raft_node *n)
{
	return raft_term(n->raft);
}

uint64_t raft_node_applied(const struct raft_node *n)
{
	return n->applied;
}

int64_t raft_node_silence_ms(const struct raft_node *n, uint64_t member)
{
	return raft_silence_ms(n->raft, member);
}

uint64_t raft_node_behind(const struct raft_node *n, uint64_t member)
{
	return raft_behind(n->raft, member);
}

const struct raft_node_times *raft_node_times(const struct raft_node *n)
{
	return &n->times;
}

const struct raft_conf *raft_node_members(const struct raft_node *n)
{
	return raft_conf_latest(n->raft);
}

static uint64_t op_add(struct raft_node *n, raft_propose_cb cb, void *arg)
{
	struct op op = { .ctx = ++n->next_ctx, .cb = cb, .arg = arg };
	vec_push(&n->ops, op);
	return op.ctx;
}

/* Reports the operation ctx if the core refused it. */
static void op_started(struct raft_node *n, uint64_t ctx, int rc, struct mesh_err *err)
{
	for (size_t i = 0; rc && i < n->ops.len; i++) {
		if (n->ops.data[i].ctx != ctx)
			continue;
		node_later(n, n->ops.data[i].cb, n->ops.data[i].arg, rc, 0, err);
		vec_remove(&n->ops, i);
	}
	kick(n);
}

static bool op_refused(struct raft_node *n, raft_propose_cb cb, void *arg)
{
	if (!n->fatal && !n->closing)
		return false;
	struct mesh_err err = { 0 };
	int rc = mesh_fail(&err, n->fatal ? -EIO : MESH_E_CLOSED, "raft: this member has stopped");
	node_later(n, cb, arg, rc, 0, &err);
	kick(n);
	return true;
}

static void change(struct raft_node *n, enum raft_change what, uint64_t id, raft_propose_cb cb, void *arg)
{
	struct mesh_err err = { 0 };
	if (op_refused(n, cb, arg))
		return;
	uint64_t ctx = op_add(n, cb, arg);
	op_started(n, ctx, raft_change(n->raft, what, id, ctx, &err), &err);
}

void raft_node_add(struct raft_node *n, uint64_t id, raft_propose_cb cb, void *arg)
{
	change(n, RAFT_ADD, id, cb, arg);
}

void raft_node_promote(struct raft_node *n, uint64_t id, raft_propose_cb cb, void *arg)
{
	change(n, RAFT_PROMOTE, id, cb, arg);
}

void raft_node_remove(struct raft_node *n, uint64_t id, raft_propose_cb cb, void *arg)
{
	change(n, RAFT_REMOVE, id, cb, arg);
}

void raft_node_transfer(struct raft_node *n, uint64_t to, raft_propose_cb cb, void *arg)
{
	struct mesh_err err = { 0 };
	if (op_refused(n, cb, arg))
		return;
	uint64_t ctx = op_add(n, cb, arg);
	op_started(n, ctx, raft_transfer(n->raft, to, ctx, node_now_ms(), &err), &err);
}

void raft_node_read(struct raft_node *n, raft_propose_cb cb, void *arg)
{
	struct mesh_err err = { 0 };
	if (op_refused(n, cb, arg))
		return;
	uint64_t ctx = op_add(n, cb, arg);
	int rc = raft_read(n->raft, ctx);
	if (rc)
		(void)mesh_fail(&err, rc, "this node does not lead the swarm");
	op_started(n, ctx, rc, &err);
}
