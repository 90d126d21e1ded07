/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/capture.h"

#include <string.h>

void capture_record_encode(const struct capture_record *r, struct buf *out)
{
	buf_put_u8(out, r->kind);
	buf_put(out, r->task.s, MESH_ID_LEN);
	buf_put_u64(out, r->time_ns);
	buf_put_u64(out, r->number);
	buf_put_u32(out, (uint32_t)r->size);
	buf_put(out, r->data, r->size);
}

static bool is_valid(const struct capture_record *r)
{
	switch (r->kind) {
	case CAPTURE_RECEIVED:
	case CAPTURE_SENT:
		return r->size <= CAPTURE_SNAP_BYTES && r->size <= r->number && r->number <= UINT32_MAX;
	case CAPTURE_BEGIN:
	case CAPTURE_DROPPED:
	case CAPTURE_MISSED:
		return r->size <= CAPTURE_TEXT_MAX;
	}
	return false;
}

int capture_record_decode(struct rd *in, struct capture_record *out)
{
	*out = (struct capture_record){ .kind = rd_u8(in) };
	const uint8_t *task = rd_bytes(in, MESH_ID_LEN);
	out->time_ns = rd_u64(in);
	out->number = rd_u64(in);
	out->size = rd_u32(in);
	out->data = rd_bytes(in, out->size);
	if (in->bad || !is_valid(out))
		return MESH_E_PROTOCOL;

	memcpy(out->task.s, task, MESH_ID_LEN);
	return mesh_id_valid(out->task.s) ? 0 : MESH_E_PROTOCOL;
}

/* The head is that of exec's frames: the kind, three zeroes, and the length in big endian. */
void capture_frame_encode(const struct capture_frame *f, struct buf *out)
{
	size_t name = strlen(f->node) + 1;

	buf_put_u32(out, f->kind);
	buf_put_u32(out, __builtin_bswap32((uint32_t)(name + f->size)));
	buf_put(out, f->node, name);
	buf_put(out, f->body, f->size);
}

int capture_frame_decode(struct rd *in, struct capture_frame *out)
{
	struct rd ahead = *in;
	uint32_t kind = rd_u32(&ahead);
	uint32_t size = __builtin_bswap32(rd_u32(&ahead));
	if (ahead.bad)
		return 0;
	if (kind < CAPTURE_RECORDS || kind > CAPTURE_DONE || size > CAPTURE_FRAME_MAX)
		return MESH_E_PROTOCOL;

	const uint8_t *payload = rd_bytes(&ahead, size);
	if (ahead.bad)
		return 0;
	const uint8_t *name_end = memchr(payload, 0, size);
	if (!name_end || (size_t)(name_end - payload) > CAPTURE_TEXT_MAX)
		return MESH_E_PROTOCOL;

	*out = (struct capture_frame){ .kind = (enum capture_frame_kind)kind,
		                       .node = (const char *)payload,
		                       .body = name_end + 1,
		                       .size = (size_t)(payload + size - name_end - 1) };
	*in = ahead;
	return 1;
}
