/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/wire/peer.h"

#define T peer_hello
SCHEMA(SF(1, U64, "member", member, 0),
       SF(2, STR, "addr", addr, 0),
       SF(3, STR, "meshd_version", meshd_version, 0),
       SF(4, STRS, "eras", epochs, 0),
       SF(5, BOOL, "knows_eras", knows_epochs, 0),
       SF(6, U32, "level", level, 0),
       SF(7, BOOL, "log_lost", log_lost, 0));
#undef T
#define T peer_request
SCHEMA(SF(1, U64, "number", number, 0), SF(2, BYTES, "command", command, 0));
#undef T
#define T peer_done
SCHEMA(SF(1, U64, "number", number, 0),
       SF(2, I64, "code", code, 0),
       SF(3, STR, "text", text, 0),
       SF(4, U64, "index", index, 0));
#undef T
#define T peer_relay
SCHEMA(SF(1, ID, "node", node, 0),
       SF(2, U32, "type", type, 0),
       SF(3, U32, "stream", stream, 0),
       SF(4, BYTES, "data", data, 0));
#undef T
#define T peer_tour
static SCHEMA(SF(1, U64, "leader", leader, 0), SF(2, U64, "first", first, 0), SF(3, U64, "second", second, 0));
#undef T

const struct schema *peer_schema(unsigned kind)
{
	static const struct schema *const schemas[PEER_KIND_MAX] = {
		[PEER_HELLO] = &peer_hello_schema,  [PEER_WRITE] = &peer_request_schema,
		[PEER_READ] = &peer_request_schema, [PEER_DONE] = &peer_done_schema,
		[PEER_RELAY] = &peer_relay_schema,  [PEER_TOUR] = &peer_tour_schema,
	};
	return kind < PEER_KIND_MAX ? schemas[kind] : NULL;
}

void peer_encode(enum peer_kind kind, const void *obj, struct buf *out)
{
	buf_put_u8(out, (uint8_t)kind);
	sch_encode(peer_schema(kind), obj, out);
}
