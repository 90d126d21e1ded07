/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of the VPN. */
#include "control/api/http/http.h"
#include "control/features/vpn/decide.h"
#include "control/features/vpn/objects.h"
#include "control/features/vpn/requests.h"
#include "control/manager/orchestrator/step/state.h"

struct state {
	bool lacks_room;       /* The last step found no free address. */
	uint64_t seen_changes; /* alloc_changes returned this after it. */
};

static void on_event(struct feature_ctx *c, const struct store_event *ev)
{
	struct alloc *a = c->orch->alloc;
	const struct md_meta *any = ev->new ?: ev->old;
	const struct md_vpn *v = vpn_enabled(c->orch->s);

	if (ev->object == STORE_VPN)
		alloc_vpn_put(a, ev->new);
	else if (ev->object == STORE_PEER && ev->new)
		alloc_peer_put(a, ev->new);
	else if (ev->object == STORE_PEER)
		alloc_peer_del(a, any->id);
	else if (!v || (ev->object != STORE_NETWORK && !streq(any->id, v->node.s)))
		return;
	c->due = 0;
}

/* What the probes say of a node is no event of the store, so every step looks at the gateway's node. */
static void step(struct feature_ctx *c)
{
	struct state *state = c->data;
	struct orch *orch = c->orch;

	bool moved = vpn_place(orch);
	bool may_find_room = state->lacks_room && state->seen_changes != alloc_changes(orch->alloc);
	if (c->due && !moved && !may_find_room)
		return;

	c->due = NEVER;
	vpn_note_endpoints(orch);
	state->lacks_room = !vpn_allocate(orch);
	state->seen_changes = alloc_changes(orch->alloc);
}

extern const struct route vpn_routes[];
extern const struct feature_findings vpn_findings;
extern const struct node_hooks vpn_node;

const struct feature vpn_feature = {
	.admit_service = vpn_admit_service,
	.size = sizeof(struct state),
	.on_event = on_event,
	.step = step,
	.kinds = vpn_kinds,
	.mark = vpn_mark,
	.routes = vpn_routes,
	.findings = &vpn_findings,
	.node = &vpn_node,
};
