/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/heartbeat.h"

#include "base/core/sha256.h"

#define MAGIC 0x31726461u /* "adr1"; the same secret signs hellos, which begin otherwise */
#define TAG 16
#define HEAD 30
#define ENTRY_MAX 33
static_assert(HEAD + HEARTBEAT_ENTRIES * ENTRY_MAX + TAG <= HEARTBEAT_MAX, "size of a heartbeat");

enum { HOLDS = 1, WITNESSED = 2, LEASED = 4, WILLING = 8, HAS_VIA = 16, HEARS = 32 };
#define FAULT_SHIFT 6

static void put_entry(struct buf *out, const struct heartbeat_entry *e)
{
	bool via = !ip_addr_is_none(&e->via);
	buf_put_u64(out, e->address);
	buf_put_u32(out, e->term);
	buf_put_u32(out, e->node);
	buf_put_u8(out, (uint8_t)(e->holds * HOLDS | e->witnessed * WITNESSED | e->leased * LEASED |
	                          e->willing * WILLING | via * HAS_VIA | e->hears * HEARS | e->fault << FAULT_SHIFT));
	if (via)
		buf_put(out, &e->via, sizeof(e->via));
}

static void take_entry(struct rd *r, struct heartbeat_entry *e)
{
	*e = (struct heartbeat_entry){ .address = rd_u64(r) };
	e->term = rd_u32(r);
	e->node = rd_u32(r);
	uint8_t flags = rd_u8(r);
	e->holds = flags & HOLDS;
	e->witnessed = flags & WITNESSED;
	e->leased = flags & LEASED;
	e->willing = flags & WILLING;
	e->hears = flags & HEARS;
	e->fault = flags >> FAULT_SHIFT;
	const uint8_t *via = flags & HAS_VIA ? rd_bytes(r, sizeof(e->via)) : NULL;
	if (via)
		memcpy(&e->via, via, sizeof(e->via));
}

void heartbeat_encode(const struct heartbeat *h, const uint8_t secret[HEARTBEAT_SECRET], struct buf *out)
{
	uint8_t tag[SHA256_BYTES];
	size_t start = out->len;
	buf_put_u32(out, MAGIC);
	buf_put_u32(out, h->from);
	buf_put_u32(out, h->to);
	buf_put_u64(out, h->stamp);
	buf_put_u64(out, h->echo);
	buf_put_u8(out, h->asks);
	buf_put_u8(out, (uint8_t)h->n);
	for (size_t i = 0; i < h->n; i++)
		put_entry(out, &h->entries[i]);
	sha256_hmac(secret, HEARTBEAT_SECRET, out->data + start, out->len - start, tag);
	buf_put(out, tag, TAG);
}

uint32_t heartbeat_sender(const uint8_t *p, size_t n, uint32_t to)
{
	struct rd r = rd_of(p, n);
	if (n < HEAD + TAG || rd_u32(&r) != MAGIC)
		return 0;
	uint32_t from = rd_u32(&r);
	return rd_u32(&r) == to ? from : 0;
}

/* A later release may add fields between the last entry and the tag. */
bool heartbeat_decode(const uint8_t *p, size_t n, struct heartbeat *out)
{
	if (n < HEAD + TAG)
		return false;
	struct rd r = rd_of(p, n - TAG);
	if (rd_u32(&r) != MAGIC)
		return false;
	out->from = rd_u32(&r);
	out->to = rd_u32(&r);
	out->stamp = rd_u64(&r);
	out->echo = rd_u64(&r);
	out->asks = rd_u8(&r) & 1;
	out->n = rd_u8(&r);
	if (out->n > HEARTBEAT_ENTRIES)
		return false;
	for (size_t i = 0; i < out->n; i++)
		take_entry(&r, &out->entries[i]);
	return !r.bad;
}

/* The time that the comparison takes does not depend on where the tags differ. */
bool heartbeat_is_signed(const uint8_t *p, size_t n, const uint8_t secret[HEARTBEAT_SECRET])
{
	uint8_t tag[SHA256_BYTES], differ = 0;
	sha256_hmac(secret, HEARTBEAT_SECRET, p, n - TAG, tag);
	for (size_t i = 0; i < TAG; i++)
		differ |= tag[i] ^ p[n - TAG + i];
	return !differ;
}
