/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/nodes/pool.h"

#include "base/core/mem.h"
#include "control/model/objects/node.h"

static const char *const state_texts[] = { "creating", "joining", "ready",  "draining", "stopping",
	                                   "removing", "down",    "failed", "unknown" };
static_assert(ARRAY_SIZE(state_texts) == MD_MACHINE_STATE_MAX, "one text a state");
const struct sch_enum md_machine_state_names = { state_texts, ARRAY_SIZE(state_texts) };
static const char *const removal_texts[MD_REMOVAL_MAX] = { "", "requested", "forced" };
static const struct sch_enum removal_names = { removal_texts, ARRAY_SIZE(removal_texts) };

#define T md_pool_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, STR, "Driver", driver, SCH_ALWAYS),
       SF(3, MAP, "Options", options, SCH_ALWAYS),
       SF(4, MAP, "Labels", labels, SCH_ALWAYS),
       SF(5, U32, "Min", min, SCH_ALWAYS),
       SF(6, U32, "Max", max, SCH_ALWAYS),
       SF(7, I64, "Down", down, 0),
       SF(8, I64, "ReplaceAfter", replace_after, SCH_ALWAYS),
       SF(9, STR, "CredentialsSecret", credentials, 0),
       SF(10, BOOL, "Paused", paused, SCH_ALWAYS),
       SF(11, STR, "PublicKey", public_key, 0),
       SF(12, STR, "PrivateKey", private_key, SCH_SECRET));
#undef T

#define T md_instance
SCHEMA(SF(1, STR, "ID", id, SCH_ALWAYS),
       SF(2, STR, "Name", name, SCH_ALWAYS),
       SF(3, STR, "Token", token, 0),
       SF(4, STR, "State", state, 0),
       SF(5, STR, "Address", address, 0),
       SF(6, STR, "PrivateAddress", private_address, 0),
       SF(7, STR, "User", user, 0),
       SF(8, STR, "Socket", socket, 0));
#undef T

#define T md_machine
SCHEMA(SF_OBJ(1, "Instance", instance, md_instance, SCH_ALWAYS),
       SF(2, ID, "NodeID", node, 0),
       SF_ENUM(3, "State", state, &md_machine_state_names, SCH_ALWAYS),
       SF(4, TIME, "CreatedAt", created_at, 0),
       SF(5, TIME, "Since", since, 0),
       SF(6, STR, "Reason", reason, SCH_ALWAYS),
       SF_ENUM(7, "Removal", removal, &removal_names, 0),
       SF(8, U32, "Failures", failures, 0),
       SF(9, U64, "turn", turn, SCH_INTERNAL));
#undef T

#define T md_pool
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, md_pool_spec, SCH_ALWAYS),
       SF(3, STR, "Tag", tag, SCH_ALWAYS),
       SF_LIST(4, "Machines", machines, md_machine, SCH_ALWAYS),
       SF_PTR(5, "Template", template, md_node_description, 0),
       SF_ENUM(6, "Removal", removal, &removal_names, 0),
       SF(7, STR, "Message", message, SCH_ALWAYS),
       SF(8, STR, "ListError", list_error, SCH_ALWAYS),
       SF(9, STR, "Error", error, SCH_ALWAYS),
       SF(10, U32, "Failures", failures, SCH_ALWAYS),
       SF(11, TIME, "RetryAt", retry_at, 0),
       SF(12, U64, "turns", turns, SCH_INTERNAL),
       SF(13, STRS, "WaitingServices", waiting, SCH_ALWAYS));
#undef T
