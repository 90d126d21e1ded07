/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/volumes/move.h"

#include "base/core/mem.h"

static const char *const state_texts[] = {
	"copying", "paused", "stopping", "finishing", "starting", "done", "cancelled"
};
static_assert(ARRAY_SIZE(state_texts) == MD_MOVE_STATE_MAX, "one text a state");
const struct sch_enum md_move_state_names = { state_texts, ARRAY_SIZE(state_texts) };

#define T md_move
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STRS, "Volumes", volumes, SCH_ALWAYS),
       SF(3, ID, "From", from, 0),
       SF(4, ID, "To", to, 0),
       SF(5, BOOL, "Drain", drain, SCH_ALWAYS),
       SF_ENUM(6, "State", state, &md_move_state_names, SCH_ALWAYS),
       SF(7, TIME, "Since", since, 0),
       SF(8, U32, "Pass", pass, SCH_ALWAYS),
       SF(9, BOOL, "PassEnded", passed, SCH_ALWAYS),
       SF(10, U64, "TotalBytes", total_bytes, SCH_ALWAYS),
       SF(11, U64, "DoneBytes", done_bytes, SCH_ALWAYS),
       SF(12, U64, "SentBytes", sent_bytes, SCH_ALWAYS),
       SF(13, STR, "Waits", waits, 0),
       SF(14, STR, "Error", error, 0),
       SF(15, U32, "Failures", failures, SCH_ALWAYS),
       SF(16, I64, "AwayNanoseconds", away_ns, 0),
       SF(17, U32, "rounds", rounds, SCH_INTERNAL),
       SF(18, U64, "sent_before", sent_before, SCH_INTERNAL),
       SF(19, U32, "stops", stops, SCH_INTERNAL),
       SF(20, I64, "stopped_at", stopped_at, SCH_INTERNAL),
       SF(21, I64, "retry_at", retry_at, SCH_INTERNAL),
       SF(22, U64, "generation", generation, SCH_INTERNAL));
#undef T
#define T wire_move
SCHEMA(SF(1, ID, "id", id, 0),
       SF(2, STRS, "volumes", volumes, 0),
       SF(3, ID, "from", from, 0),
       SF(4, ID, "to", to, 0),
       SF(5, STR, "from_addr", from_addr, 0),
       SF(6, STR, "to_addr", to_addr, 0),
       SF(7, U32, "pass", pass, 0),
       SF(8, BOOL, "last", last, 0),
       SF_LIST(9, "sent", sent, md_stamp, 0),
       SF_LIST(10, "received", received, md_stamp, 0),
       SF(11, I64, "every_ns", every_ns, 0),
       SF(12, BOOL, "counted", counted, 0),
       SF(13, MAP, "paths", paths, 0));
#undef T
#define T wire_fence
SCHEMA(SF(1, U64, "generation", generation, 0),
       SF(2, BOOL, "armed", armed, 0),
       SF(3, STRS, "volumes", volumes, 0),
       SF(4, STRS, "witnesses", witnesses, 0),
       SF(5, U64, "released", released, 0),
       SF(6, STRS, "thawed", thawed, 0));
#undef T
#define T wire_moves
SCHEMA(SF_LIST(1, "moves", moves, wire_move, 0),
       SF(2, STRS, "kept", kept, 0),
       SF(3, STRS, "old", old, 0),
       SF_LIST(4, "stamps", stamps, md_stamp, 0),
       SF(10, STRS, "last", last, 0),
       SF(11, STRS, "folders", folders, 0),
       SF(12, STRS, "looks", looks, 0),
       SF_OBJ(20, "fence", fence, wire_fence, 0));
#undef T
#define T wire_moved
SCHEMA(SF(1, ID, "id", id, 0),
       SF(2, U32, "pass", pass, 0),
       SF(3, BOOL, "done", done, 0),
       SF(4, U64, "total_bytes", total_bytes, 0),
       SF(5, U64, "done_bytes", done_bytes, 0),
       SF(6, U64, "sent_bytes", sent_bytes, 0),
       SF(7, STR, "error", error, 0));
#undef T

void wire_moves_map_fini(struct map *orders)
{
	MAP_FOREACH(orders, e)
		sch_free(&wire_moves_schema, e->value);
	map_fini(orders);
}
