/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/transfer/transfer_int.h"

struct transfers *transfers_new(const struct transfers_env *env)
{
	struct transfers *t = XNEW(struct transfers);
	t->env = *env;
	return t;
}

const struct wire_move *transfers_order(const struct transfers *t, const char *id)
{
	for (size_t i = 0; i < t->orders.moves.n; i++)
		if (streq(t->orders.moves.v[i].id, id))
			return &t->orders.moves.v[i];
	return NULL;
}

void transfers_hold(struct transfers *t)
{
	CLEAN_FREE struct volume_move *moves = xcalloc(t->orders.moves.n + 1, sizeof(*moves));
	size_t n = 0;
	for (size_t i = 0; i < t->orders.moves.n; i++) {
		const struct wire_move *o = &t->orders.moves.v[i];
		if (order_is_standby(o))
			continue;

		moves[n++] = (struct volume_move){
			.id = o->id,
			.names = &o->volumes,
			.hold_starts = o->last && !receiver_is_done(t, o),
		};
	}

	agent_moves_follow(t->env.agent, moves, n);
	agent_standbys_follow(t->env.agent, &t->orders);
}

void transfers_serve(struct transfers *t, struct rpc_call *call)
{
	if (call->request->args.n == 1)
		receivers_serve(t, call);
	else
		senders_serve(t, call);
}

static void set_orders(struct transfers *t, const struct wire_moves *orders)
{
	sch_replace(&wire_moves_schema, &t->orders, orders);
	senders_follow(t);
	receivers_follow(t);
}

void transfers_follow(struct transfers *t, const struct wire_moves *orders)
{
	fence_follow(t->env.fence, &orders->fence);
	set_orders(t, orders);
	transfers_hold(t);
}

void transfers_stop(struct transfers *t, bool keep, void (*cb)(void *arg), void *arg)
{
	last_passes_cancel(t);
	set_orders(t, &(struct wire_moves){ 0 });
	if (!keep) {
		transfers_hold(t);
		fence_end(t->env.fence);
	}

	t->stopped = cb;
	t->stopped_arg = arg;
	transfers_check_stopped(t);
}

void transfers_check_stopped(struct transfers *t)
{
	if (!t->stopped || t->senders.len || t->receivers.len)
		return;

	void (*stopped)(void *arg) = TAKE(t->stopped);
	stopped(t->stopped_arg);
}

void transfers_free(struct transfers *t)
{
	sch_clear(&wire_moves_schema, &t->orders);
	vec_fini(&t->senders);
	vec_fini(&t->receivers);
	vec_fini(&t->last_passes);
	map_fini(&t->snapshots);
	free(t);
}
