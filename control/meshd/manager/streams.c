/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Streams between managers and nodes: logs_uv.c, ask_uv.c and pipe_uv.c open them over a node's session. */
#include "control/meshd/manager/ask.h"
#include "control/meshd/manager/logs.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/manager/pipe.h"
#include "control/meshd/manager/streams.h"

#include <stdio.h>

#include "base/mem.h"

static const char *key_of(uint32_t stream, char out[16])
{
	snprintf(out, 16, "%u", stream);
	return out;
}

void *stream_get(const struct map *m, uint32_t stream)
{
	char key[16];
	return map_get(m, key_of(stream, key));
}

void stream_put(struct map *m, uint32_t stream, void *value)
{
	char key[16];
	(void)map_put(m, key_of(stream, key), value);
}

void stream_del(struct map *m, uint32_t stream)
{
	char key[16];
	(void)map_del(m, key_of(stream, key));
}

void stream_window_encode(size_t n, struct buf *out)
{
	buf_put_u32(out, (uint32_t)n);
}

uint32_t stream_window_decode(const uint8_t *p, size_t n)
{
	struct rd r = rd_of(p, n);
	return rd_u32(&r);
}

void stream_end_encode(int code, const char *text, struct buf *out)
{
	struct wire_end end = { .code = code, .text = (char *)(uintptr_t)text };
	sch_encode(&wire_end_schema, &end, out);
}

/* ---- the manager's end ---- */

uint32_t manager_new_stream(struct manager *mgr)
{
	return ++mgr->next_stream;
}

bool manager_send(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const struct buf *b)
{
	struct agent_session *s = map_get(&mgr->sessions, node);
	if (s)
		s->full = !net_send(s->conn, type, stream, b->data, b->len);
	if (s || mgr->brain || !mgr->raft)
		return s != NULL;
	/* Only the leader has sessions with nodes; it relays the frame. */
	struct peer_relay f = { .type = type, .stream = stream, .data = { b->data, b->len } };
	mesh_id_set(f.node.s, node);
	mgr->relayed_by = raft_node_leader(mgr->raft);
	return peers_send(mgr->peers, mgr->relayed_by, PEER_RELAY, &f);
}

bool manager_full(struct manager *mgr, const char *node)
{
	const struct agent_session *s = map_get(&mgr->sessions, node);
	return s && s->full;
}

bool manager_node_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *p,
                        size_t n)
{
	return pipe_frame(mgr, node, type, stream, p, n) ||
	       (type != NET_WINDOW &&
	        (ask_frame(mgr, node, type, stream, p, n) || logs_frame(mgr, node, type, stream, p, n)));
}

void manager_node_gone(struct manager *mgr, const char *node)
{
	logs_node_gone(mgr, node);
	asks_node_gone(mgr, node);
	pipes_node_gone(mgr, node);
}
