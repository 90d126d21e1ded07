/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The queue of effects, and messages held until the writes before them are durable. */
#include "control/manager/raft/raft_impl.h"

#include "base/core/mem.h"

struct raft_fx *raft_emit(struct raft *r, enum raft_fx_type type)
{
	if (r->fx_len == r->fx_cap) {
		r->fx_cap = r->fx_cap ? r->fx_cap * 2 : 16;
		r->fx = xrealloc(r->fx, r->fx_cap * sizeof(*r->fx));
	}
	struct raft_fx *fx = &r->fx[r->fx_len++];
	*fx = (struct raft_fx){ .type = type };
	return fx;
}

bool raft_next_fx(struct raft *r, struct raft_fx *fx)
{
	if (r->fx_head == r->fx_len) {
		r->fx_head = r->fx_len = 0;
		return false;
	}
	*fx = r->fx[r->fx_head++];
	return true;
}

void raft_fx_fini(struct raft_fx *fx)
{
	raft_entry_unref(fx->entry);
	if (fx->msg) {
		raft_msg_fini(fx->msg);
		free(fx->msg);
	}
	buf_fini(&fx->data);
	fx->entry = NULL;
	fx->msg = NULL;
}

void raft_done(struct raft *r, uint64_t ctx, int status, uint64_t index)
{
	struct raft_fx *fx = raft_emit(r, RAFT_FX_DONE);
	fx->ctx = ctx;
	fx->status = status;
	fx->index = index;
}

struct raft_msg *raft_msg_new(struct raft *r, enum raft_msg_type type, uint64_t to)
{
	struct raft_msg *m = XNEW(struct raft_msg);
	m->type = type;
	m->from = r->id;
	m->to = to;
	m->term = r->term;
	return m;
}

void raft_send(struct raft *r, struct raft_msg *m, bool now_ok)
{
	if (!now_ok && r->write_seq > r->durable_seq) {
		vec_push(&r->held, ((struct raft_held){ r->write_seq, m }));
		return;
	}
	raft_emit(r, RAFT_FX_SEND)->msg = m;
}

uint64_t raft_write_add(struct raft *r, uint64_t last)
{
	vec_push(&r->writes, ((struct raft_write){ ++r->write_seq, last }));
	return r->write_seq;
}

void raft_save(struct raft *r)
{
	uint64_t last = r->writes.len ? r->writes.data[r->writes.len - 1].last : r->durable;
	struct raft_fx *fx = raft_emit(r, RAFT_FX_SAVE);
	fx->seq = raft_write_add(r, last);
	fx->term = r->term;
	fx->vote = r->vote;
}
