/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Carries out the effects of the Raft core (raft.h). */
#include "control/manager/raft/raft_node_impl.h"

#include "base/os/log.h"
#include "base/core/mem.h"

static void fx_apply(struct raft_node *n, const struct raft_entry *e)
{
	struct mesh_err err = { 0 };
	int rc = 0;
	n->applied = e->index;
	if (e->type == RAFT_COMMAND)
		rc = n->c.apply(n->c.arg, e->index, e->p, e->n, &err);
	if (n->waiting_head == n->waiting.len || n->waiting.data[n->waiting_head].index != e->index)
		return;
	struct waiting w = n->waiting.data[n->waiting_head++];
	if (n->waiting_head == n->waiting.len)
		n->waiting_head = n->waiting.len = 0;
	if (w.term != e->term)
		rc = mesh_fail(&err, MESH_E_NO_LEADER, "another leader's entry took this one's place");
	else
		prom_times_add(&n->times.commit, (int64_t)(uv_hrtime() - w.came));
	if (w.cb)
		w.cb(w.arg, rc, e->index, rc ? &err : NULL);
}

static void fx_install(struct raft_node *n, struct raft_fx *fx)
{
	struct mesh_err err = { 0 };
	int rc = n->c.restore(n->c.arg, fx->data.data, fx->data.len, &err);
	if (rc) {
		(void)mesh_wrap(&err, rc, "raft: snapshot from the leader, index %llu", (unsigned long long)fx->index);
		node_die(n, &err);
		return;
	}
	n->applied = fx->index;
	struct step *s = node_step_last(n, true);
	s->install = XNEW(struct wal_snapshot);
	*s->install = (struct wal_snapshot){ fx->index, fx->term, fx->conf, fx->data, n->c.tuning.keep_snapshots };
	fx->data = (struct buf){ 0 };
	wal_batch_reset(&s->batch, fx->index, fx->term);
	s->seq = fx->seq;
	n->snap_due = fx->index + n->c.tuning.snapshot_entries;
	n->snap_bytes = s->install->data.len;
	log_info("raft: took over a snapshot from the leader index=%llu bytes=%zu", (unsigned long long)fx->index,
	         s->install->data.len);
}

static void fx_send(struct raft_node *n, const struct raft_msg *m)
{
	if (n->opening || !n->c.send)
		return;
	buf_clear(&n->scratch);
	raft_msg_encode(m, n->c.cluster, &n->scratch);
	/* send may call back into this node, which then needs a scratch buffer of its own. */
	struct buf b = n->scratch;
	n->scratch = (struct buf){ 0 };
	n->c.send(n->c.arg, m->to, b.data, b.len);
	buf_fini(&n->scratch);
	n->scratch = b;
}

static void fx_send_snapshot(struct raft_node *n, struct raft_msg *m)
{
	size_t len = RAFT_SNAPSHOT_CHUNK;
	CLEAN_FREE uint8_t *p = xrealloc(NULL, len);
	int rc = wal_snapshot_read(n->wal, m->index, m->offset, p, &len, &m->total);
	if (rc) {
		log_warn("raft: snapshot cannot be sent index=%llu error=%s", (unsigned long long)m->index,
		         mesh_code_text(rc));
	} else {
		m->data = p;
		m->n_data = len;
		fx_send(n, m);
	}
}

static void fx_done(struct raft_node *n, const struct raft_fx *fx)
{
	for (size_t i = 0; i < n->ops.len; i++) {
		if (n->ops.data[i].ctx != fx->ctx)
			continue;
		struct op op = n->ops.data[i];
		struct mesh_err err = { 0 };
		vec_remove(&n->ops, i);
		if (fx->status)
			(void)mesh_fail(&err, fx->status, "%s", mesh_code_text(fx->status));
		node_later(n, op.cb, op.arg, fx->status, fx->index, &err);
		return;
	}
}

void node_carry_out(struct raft_node *n, struct raft_fx *fx)
{
	struct step *s;
	switch (fx->type) {
	case RAFT_FX_SAVE:
		s = node_step_last(n, false);
		wal_batch_state(&s->batch, fx->term, fx->vote);
		s->seq = fx->seq;
		break;
	case RAFT_FX_APPEND:
		s = node_step_last(n, false);
		wal_batch_entry(&s->batch, fx->entry);
		s->seq = fx->seq;
		break;
	case RAFT_FX_INSTALL:
		fx_install(n, fx);
		break;
	case RAFT_FX_SEND:
		fx_send(n, fx->msg);
		break;
	case RAFT_FX_SEND_SNAPSHOT:
		fx_send_snapshot(n, fx->msg);
		break;
	case RAFT_FX_APPLY:
		fx_apply(n, fx->entry);
		break;
	case RAFT_FX_DONE:
		fx_done(n, fx);
		break;
	case RAFT_FX_LOST:
		node_fail_waiting(n, MESH_E_NO_LEADER, "this node lost the leadership", false);
		node_set_leads(n, false);
		break;
	}
}
