/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/network/address.h"

#include "base/core/mem.h"
#include "control/model/objects/node.h"

static const char *const state_texts[] = { "checking", "active", "refused" };
static_assert(ARRAY_SIZE(state_texts) == MD_ADDRESS_STATE_MAX, "one text a state");
const struct sch_enum md_address_state_names = { state_texts, ARRAY_SIZE(state_texts) };

#define T md_address
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "Address", addr, SCH_ALWAYS),
       SF(3, BOOL, "Routed", routed, SCH_ALWAYS),
       SF(4, STRS, "Constraints", constraints, SCH_ALWAYS),
       SF_ENUM(5, "State", state, &md_address_state_names, SCH_ALWAYS | SCH_READONLY),
       SF(6, STRS, "nodes", nodes, SCH_INTERNAL),
       SF(7, U64, "turn", turn, SCH_INTERNAL),
       SF(8, ID, "NodeID", holder, SCH_ALWAYS | SCH_READONLY),
       SF(9, ID, "TargetNodeID", target, SCH_READONLY),
       SF(10, TIME, "Since", since, SCH_READONLY),
       SF(11, STR, "Reason", reason, SCH_READONLY),
       SF(12, TIME, "waits_since", waits_since, SCH_INTERNAL),
       SF(13, STRS, "superseded", superseded, SCH_INTERNAL),
       SF(14, STRS, "senders", senders, SCH_INTERNAL));
#undef T

const struct dp_address_status *md_address_status(const struct md_node *n, const struct md_address *a)
{
	for (size_t i = 0; i < n->description.addresses.n; i++)
		if (streq(n->description.addresses.v[i].id, a->meta.id))
			return &n->description.addresses.v[i];
	return NULL;
}
