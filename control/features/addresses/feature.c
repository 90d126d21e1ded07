/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of the cluster's addresses. */
#include "control/api/http/http.h"
#include "control/features/addresses/addresses.h"
#include "control/features/addresses/egress.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/manager/store/restoring.h"
#include "control/model/labels/egress.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

struct state {
	bool senders_agree; /* with the tasks */
};

static void review_senders(struct feature_ctx *c)
{
	((struct state *)c->data)->senders_agree = false;
	c->due = 0;
}

static bool has_other_ports(const struct md_service *was, const struct md_service *is)
{
	if (!was || was->endpoint.ports.n != is->endpoint.ports.n)
		return is->endpoint.ports.n;
	for (size_t i = 0; i < is->endpoint.ports.n; i++)
		if (was->endpoint.ports.v[i].published != is->endpoint.ports.v[i].published)
			return true;
	return false;
}

static void on_event(struct feature_ctx *c, const struct store_event *ev)
{
	if ((ev->object == STORE_NODE || ev->object == STORE_SERVICE) && store_count(c->orch->s, STORE_ADDRESS))
		c->due = 0;
	if (ev->object == STORE_ADDRESS || (ev->object == STORE_TASK && egress_sends(ev->old) != egress_sends(ev->new)))
		review_senders(c);
	if (ev->object == STORE_SERVICE && ev->new && store_count(c->orch->s, STORE_ADDRESS) &&
	    has_other_ports(ev->old, ev->new))
		review_senders(c);
	if (ev->object != STORE_ADDRESS)
		return;
	const struct md_address *a = ev->new, *any = a ? a : ev->old;
	alloc_address_put(c->orch->alloc, any->meta.id, a ? a->addr : NULL, a && a->routed);
}

static void step(struct feature_ctx *c)
{
	struct state *state = c->data;
	if (!state->senders_agree)
		egress_step(c->orch->tx);
	state->senders_agree = true;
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
	if (!a || a->state == MD_ADDRESS_REFUSED || restoring_is_drill(s))
		return false;
	o->addr = xstrdup(a->addr);
	strs_add_all(&o->nodes, &a->nodes);
	strs_add_all(&o->senders, &a->senders);
	o->turn = a->turn;
	o->checking = a->state == MD_ADDRESS_CHECKING;
	o->routed = a->routed;
	return true;
}

static const struct world_kind kinds[] = {
	{ .letter = 'a', .list = &world_dataplane, .name = name_address, .fill = fill_address },
	{ 0 },
};

static void mark(struct disp *d, const struct store_event *ev)
{
	disp_mark_stored(d, 'a', STORE_ADDRESS, ev && restoring_changes(ev) ? NULL : ev);
}

static bool outdates(const struct str_map *new, const struct str_map *labels)
{
	return !md_egress_same(new, labels);
}

extern const struct route addresses_routes[];
extern const struct feature_findings addresses_findings;
extern const struct node_hooks addresses_node;

const struct feature addresses_feature = {
	.admit_network = address_check_network,
	.admit_service = egress_admit,
	.size = sizeof(struct state),
	.on_event = on_event,
	.retry = review_senders,
	.step = step,
	.kinds = kinds,
	.mark = mark,
	.outdates = outdates,
	.routes = addresses_routes,
	.findings = &addresses_findings,
	.node = &addresses_node,
};
