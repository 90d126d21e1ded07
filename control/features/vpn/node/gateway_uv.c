/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tells the managers what the gateway on this node sees. */
#include "control/effects/node.h"
#include "control/features/vpn/vpn.h"
#include "control/loop/handle_uv.h"
#include "control/model/objects/node.h"
#include "control/model/wire/tasks.h"
#include "control/rpc/call.h"
#include "dataplane/state/gateway.h"

/* Each change of an endpoint is written to Raft's log, and a peer can change its own at will. */
constexpr uint64_t LOOK_MS = 2000;

struct watch {
	const struct node_env *env;
	uv_timer_t timer;
	struct str_map endpoints; /* as in md_vpn */
};

static void get_status(const struct watch *w, struct dp_gateway_status *out)
{
	if (*w->env->dp)
		dp_gateway_get(*w->env->dp, out);
}

static void on_timer(uv_timer_t *timer)
{
	struct watch *w = timer->data;
	SCH_LOCAL(dp_gateway_status, status);
	struct str_map now = { 0 };
	bool changed = false;

	get_status(w, &status);
	LIST_EACH(&status.peers, const struct dp_peer_status, p) {
		if (!p->endpoint)
			continue;
		smap_set(&now, p->id.s, p->endpoint);
		changed |= !streq(smap_get(&w->endpoints, p->id.s), p->endpoint);
	}
	changed |= now.n != w->endpoints.n;

	smap_clear(&w->endpoints);
	w->endpoints = now;
	if (changed)
		w->env->changed(w->env->arg);
}

/* Only a node that has been given a gateway needs the timer. */
static void follow(void *self, const struct wire_assign *a)
{
	struct watch *w = self;

	LIST_EACH(&a->net.changes, const struct dp_change, c)
		if (c->gateway && !uv_is_active((uv_handle_t *)&w->timer))
			uv_timer_start(&w->timer, on_timer, LOOK_MS, LOOK_MS);
}

static void describe(void *self, struct md_node_description *d)
{
	const struct watch *w = self;
	smap_set_all(&d->peer_endpoints, &w->endpoints);
}

static void check(void *self, struct findings *out)
{
	SCH_LOCAL(dp_gateway_status, status);

	get_status(self, &status);
	if (status.problem)
		finding_add(out, FINDING_ERROR, FOUND_VPN, NULL, NULL, "the VPN's gateway does not run: %s",
		            status.problem);
	LIST_EACH(&status.peers, const struct dp_peer_status, p)
		if (p->problem) {
			finding_add(out, FINDING_ERROR, FOUND_VPN, NULL, "meshctl vpn ls names the peers",
			            "the VPN's gateway cannot serve a peer: %s", p->problem);
			return;
		}
}

static void answer(struct rpc_call *call)
{
	SCH_LOCAL(dp_gateway_status, status);

	get_status(call->context, &status);
	rpc_answer(call, &status);
}

static void *on_open(const struct node_env *env)
{
	struct watch *w = XNEW(struct watch);

	w->env = env;
	uv_timer_init(env->loop, &w->timer);
	w->timer.data = w;
	return w;
}

static void on_close(void *self)
{
	struct watch *w = self;

	smap_clear(&w->endpoints);
	handle_close_free(&w->timer, w);
}

static const struct rpc_method methods[] = { { VPN_CALL, &dp_gateway_status_schema, answer }, { 0 } };

const struct node_hooks vpn_node = {
	.open = on_open,
	.close = on_close,
	.methods = methods,
	.follow = follow,
	.describe = describe,
	.check = check,
};
