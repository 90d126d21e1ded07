/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the nodes that keep standbys of this node's volumes for a pass out of turn. */
#include "base/os/log.h"
#include "control/effects/node.h"
#include "control/features/volumes/transfer/transfer_int.h"

#define CONNECT_MS 3000

struct last_pass {
	struct transfers *t;
	struct rpc_dial *dial;
	char *volume;
};

static void last_pass_free(struct last_pass *p)
{
	vec_remove_item(&p->t->last_passes, p);
	free(p->volume);
	free(p);
}

static void on_frame(void *, uint16_t, uint32_t, const uint8_t *, size_t)
{
}

static void on_end(void *arg, enum rpc_dial_state, const struct mesh_err *err)
{
	struct last_pass *p = arg;

	if (err->code)
		log_warn("a standby lacks the last writes volume=%s reason=\"%s\"", p->volume,
		         mesh_err_text(err, err->code));
	else
		log_info("a standby has the last writes volume=%s", p->volume);
	last_pass_free(p);
}

static void ask(struct transfers *t, const struct wire_move *o)
{
	static const struct rpc_dial_ops ops = { on_frame, on_end, CONNECT_MS, NODE_LAST_WORK_MS };
	char *args[] = { (char *)(uintptr_t)o->id };
	const struct wire_call call = { (char *)(uintptr_t)TRANSFER_CALL, .args = { .v = args, .n = 1 } };
	struct mesh_err err = { 0 };

	struct last_pass *p = XNEW(struct last_pass);
	*p = (struct last_pass){ .t = t, .volume = xstrdup(o->volumes.v[0]) };
	vec_push(&t->last_passes, p);

	p->dial = rpc_dial(t->env.port, o->to.s, NULL, &call, &ops, p, &err);
	if (!p->dial)
		on_end(p, RPC_CONNECTING, &err);
}

void transfers_last_passes_begin(struct transfers *t)
{
	LIST_EACH(&t->orders.moves, const struct wire_move, o)
		if (order_is_standby(o) && o->volumes.n && ID_EQ(o->from, rpc_port_self(t->env.port)))
			ask(t, o);
}

bool transfers_last_passes_run(const struct transfers *t)
{
	return t->last_passes.len > 0;
}

void last_passes_cancel(struct transfers *t)
{
	while (t->last_passes.len) {
		rpc_dial_cancel(t->last_passes.data[0]->dial);
		last_pass_free(t->last_passes.data[0]);
	}
}
