/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/peer.h"

#define FIELDS(type) static const struct sch_field type##_fields[] =

#define T struct peer_hello
FIELDS(peer_hello){
	SF(1, U64, "member", member, 0),
	SF(2, STR, "addr", addr, 0),
	SF(3, STR, "meshd_version", meshd_version, 0),
	SF(4, STRS, "eras", epochs, 0),
	SF(5, BOOL, "knows_eras", knows_epochs, 0),
	SF(6, U32, "level", level, 0),
	SF(7, BOOL, "log_lost", log_lost, 0),
};
SCHEMA(peer_hello_schema, peer_hello, peer_hello_fields);
#undef T
#define T struct peer_request
FIELDS(peer_request){ SF(1, U64, "number", number, 0), SF(2, BYTES, "command", command, 0) };
SCHEMA(peer_request_schema, peer_request, peer_request_fields);
#undef T
#define T struct peer_done
FIELDS(peer_done){
	SF(1, U64, "number", number, 0),
	SF(2, I64, "code", code, 0),
	SF(3, STR, "text", text, 0),
	SF(4, U64, "index", index, 0),
};
SCHEMA(peer_done_schema, peer_done, peer_done_fields);
#undef T
#define T struct peer_relay
FIELDS(peer_relay){
	SF(1, ID, "node", node, 0),
	SF(2, U32, "type", type, 0),
	SF(3, U32, "stream", stream, 0),
	SF(4, BYTES, "data", data, 0),
};
SCHEMA(peer_relay_schema, peer_relay, peer_relay_fields);
#undef T
#define T struct peer_tour
FIELDS(peer_tour){
	SF(1, U64, "leader", leader, 0),
	SF(2, U64, "first", first, 0),
	SF(3, U64, "second", second, 0),
};
static SCHEMA(peer_tour_schema, peer_tour, peer_tour_fields);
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
