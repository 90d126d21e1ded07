/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of the cluster's addresses. */
#include "control/features/addresses/addresses.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/orchestrator/state.h"

static void on_event(struct feature_ctx *c, const struct store_event *ev)
{
	if (ev->object == STORE_NODE && store_count(c->orch->s, STORE_ADDRESS))
		c->due = 0;
	if (ev->object != STORE_ADDRESS)
		return;
	const struct md_address *a = ev->new, *any = a ? a : ev->old;
	alloc_address_put(c->orch->alloc, any->meta.id, a ? a->addr : NULL, a && a->routed);
	c->due = 0;
}

static void step(struct feature_ctx *c)
{
	if (c->due <= c->orch->now)
		c->due = addresses_step(c->orch->tx);
}

static void name_address(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_ADDRESS, .del = del, .address = XNEW(struct dp_address) };
	mesh_id_set(c->address->id, ref->id);
}

static bool fill_address(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_address *o = ((struct dp_change *)change)->address;
	const struct md_address *a = store_get(s, STORE_ADDRESS, ref->id);
	if (!a || a->state == MD_ADDRESS_REFUSED)
		return false;
	o->addr = xstrdup(a->addr);
	strs_add_all(&o->nodes, &a->nodes);
	o->turn = a->turn;
	o->checking = a->state == MD_ADDRESS_CHECKING;
	o->routed = a->routed;
	return true;
}

static const struct world_kind kinds[] = { { 'a', MD_ADDRESS_LEVEL, &world_dataplane, name_address, fill_address },
	                                   { 0 } };

static void mark(struct disp *d, const struct store_event *ev)
{
	disp_mark_stored(d, 'a', STORE_ADDRESS, ev);
}

const struct feature addresses_feature = {
	.admit_network = address_check_network,
	.on_event = on_event,
	.step = step,
	.kinds = kinds,
	.mark = mark,
};
