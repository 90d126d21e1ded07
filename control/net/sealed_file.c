/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/sealed_file.h"

#include <endian.h>

#include "base/core/map.h"

#define COST_LOG2_N 16
#define COST_R 8
#define COST_P 2
#define COST_MAX_BYTES (256u << 20)
#define LAST (1u << 31)

/* Offsets in the header. */
enum { AT_VERSION = 8, AT_SUM = 12, AT_COST = 16, AT_SALT = 24, AT_BOX = 40 };
#define SALT_BYTES (AT_BOX - AT_SALT)
static const char magic[] = { 'M', 'S', 'H', 'B', 'A', 'C', 'K', '\n' };

static void put_u32(uint8_t *p, uint32_t v)
{
	v = htole32(v);
	memcpy(p, &v, sizeof(v));
}

static uint32_t get_u32(const uint8_t *p)
{
	uint32_t v;
	memcpy(&v, p, sizeof(v));
	return le32toh(v);
}

/*
 * A header with zero in the place of its sum: the sum is computed over this form, and the header's box is bound to it.
 */
struct header {
	uint8_t p[SEALED_HEADER_BYTES];
};

static struct header without_sum(const uint8_t *h)
{
	struct header copy;
	memcpy(copy.p, h, sizeof(copy.p));
	put_u32(copy.p + AT_SUM, 0);
	return copy;
}

static uint32_t header_sum(const uint8_t *h)
{
	struct header copy = without_sum(h);
	return hash32(copy.p, sizeof(copy.p));
}

static struct seal_cost cost_of(const uint8_t *h)
{
	return (struct seal_cost){ h[AT_COST], h[AT_COST + 1], h[AT_COST + 2] };
}

/*
 * A piece's box opens only with the same header, number and size. Each file has another header, so pieces cannot be
 * moved between files.
 */
struct bound {
	uint8_t header[SEALED_HEADER_BYTES];
	uint8_t piece[8], size[4];
};

static struct bound bind(const uint8_t *header, uint64_t piece, uint32_t size)
{
	struct bound b;
	memcpy(b.header, header, sizeof(b.header));
	piece = htole64(piece);
	memcpy(b.piece, &piece, sizeof(b.piece));
	put_u32(b.size, size);
	return b;
}

/* ---- writing ---- */

static void fill_header(uint8_t *h)
{
	memcpy(h, magic, sizeof(magic));
	put_u32(h + AT_VERSION, SEALED_VERSION);
	h[AT_COST] = COST_LOG2_N;
	h[AT_COST + 1] = COST_R;
	h[AT_COST + 2] = COST_P;
}

static void seal_header(struct sealed_writer *w)
{
	seal_nonce_init(&w->nonce);
	seal_close(w->key, &w->nonce, w->header, AT_BOX, NULL, 0, w->header + AT_BOX);
	put_u32(w->header + AT_SUM, header_sum(w->header));
}

int sealed_writer_init(struct sealed_writer *w, const char *passphrase, struct mesh_err *err)
{
	struct seal_nonce salt;
	*w = (struct sealed_writer){ 0 };
	seal_nonce_init(&salt);
	memcpy(w->header + AT_SALT, salt.random, SALT_BYTES);
	fill_header(w->header);
	int rc = seal_key_derive(passphrase, w->header + AT_SALT, cost_of(w->header), &w->key, err);
	if (!rc)
		seal_header(w);
	return rc;
}

void sealed_writer_with(struct sealed_writer *w, struct seal_key *key)
{
	*w = (struct sealed_writer){ .key = key };
	fill_header(w->header);
	seal_header(w);
}

void sealed_writer_fini(struct sealed_writer *w)
{
	seal_key_free(w->key);
	w->key = NULL;
}

static void put_piece(struct sealed_writer *w, const uint8_t *p, size_t n, bool last, struct buf *out)
{
	uint32_t size = (uint32_t)n | (last ? LAST : 0);
	struct bound b = bind(w->header, w->piece++, size);
	buf_put(out, b.size, sizeof(b.size));
	seal_close(w->key, &w->nonce, &b, sizeof(b), p, n, buf_reserve(out, n + SEAL_BYTES));
	out->len += n + SEAL_BYTES;
}

void sealed_write(struct sealed_writer *w, const void *p, size_t n, bool last, struct buf *out)
{
	const uint8_t *at = p;
	for (; n > SEALED_PIECE_BYTES; n -= SEALED_PIECE_BYTES, at += SEALED_PIECE_BYTES)
		put_piece(w, at, SEALED_PIECE_BYTES, false, out);
	if (n || last)
		put_piece(w, at, n, last, out);
}

/* ---- reading ---- */

int sealed_check(const uint8_t h[SEALED_HEADER_BYTES], struct mesh_err *err)
{
	struct seal_cost c = cost_of(h);
	if (memcmp(h, magic, sizeof(magic)) != 0)
		return mesh_fail(err, MESH_E_INVALID, "this is not a backup of a swarm");
	if (get_u32(h + AT_VERSION) != SEALED_VERSION)
		return mesh_fail(
			err, MESH_E_VERSION,
			"the backup has format %u and this version reads %d: use the meshd that wrote it, or a "
			"later one",
			get_u32(h + AT_VERSION), SEALED_VERSION);
	if (get_u32(h + AT_SUM) != header_sum(h))
		return mesh_fail(err, MESH_E_CORRUPT, "the backup is damaged in its first %d bytes",
		                 SEALED_HEADER_BYTES);
	if (c.log2_n < 1 || c.log2_n > 24 || !c.r || !c.p || c.p > 16 ||
	    (UINT64_C(128) * c.r << c.log2_n) > COST_MAX_BYTES)
		return mesh_fail(err, MESH_E_INVALID,
		                 "the backup asks for more work on its passphrase than is allowed");
	return 0;
}

int sealed_key(const uint8_t h[SEALED_HEADER_BYTES], const char *passphrase, struct seal_key **out,
               struct mesh_err *err)
{
	struct header clear = without_sum(h);
	struct seal_key *k;
	uint8_t none;
	int rc = seal_key_derive(passphrase, h + AT_SALT, cost_of(h), &k, err);
	if (rc)
		return rc;
	if (!seal_open(k, clear.p, AT_BOX, h + AT_BOX, SEAL_BYTES, &none)) {
		seal_key_free(k);
		return mesh_fail(err, MESH_E_UNAUTHORIZED,
		                 "the passphrase is not the one that the backup was made with");
	}
	*out = k;
	return 0;
}

void sealed_reader_init(struct sealed_reader *r, const uint8_t header[SEALED_HEADER_BYTES], struct seal_key *key)
{
	*r = (struct sealed_reader){ .key = key, .off = SEALED_HEADER_BYTES };
	memcpy(r->header, header, sizeof(r->header));
}

void sealed_reader_fini(struct sealed_reader *r)
{
	seal_key_free(r->key);
	r->key = NULL;
	buf_fini(&r->in);
}

static int damaged(const struct sealed_reader *r, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_CORRUPT, "the backup is damaged after byte %llu", (unsigned long long)r->off);
}

/* Opens the piece at the beginning of p. Returns its size in the file, 0 if it is not complete yet, or an error. */
static ssize_t take_piece(struct sealed_reader *r, const uint8_t *p, size_t n, struct buf *out, struct mesh_err *err)
{
	if (r->ended)
		return mesh_fail(err, MESH_E_CORRUPT, "the backup ends at byte %llu, but the file goes on",
		                 (unsigned long long)r->off);
	if (n < 4)
		return 0;
	uint32_t size = get_u32(p), content = size & ~LAST;
	if (content > SEALED_PIECE_BYTES)
		return damaged(r, err);
	if (n - 4 < content + SEAL_BYTES)
		return 0;
	struct bound b = bind(r->header, r->piece, size);
	if (!seal_open(r->key, &b, sizeof(b), p + 4, content + SEAL_BYTES, buf_reserve(out, content + 1)))
		return damaged(r, err);
	out->len += content;
	r->piece++;
	r->off += 4 + content + SEAL_BYTES;
	r->ended = size & LAST;
	return 4 + (ssize_t)content + SEAL_BYTES;
}

int sealed_read(struct sealed_reader *r, const void *p, size_t n, struct buf *out, struct mesh_err *err)
{
	size_t used = 0;
	ssize_t one = 1;
	buf_put(&r->in, p, n);
	while (one > 0 && used < r->in.len) {
		one = take_piece(r, r->in.data + used, r->in.len - used, out, err);
		used += one > 0 ? (size_t)one : 0;
	}
	buf_consume(&r->in, used);
	return one < 0 ? (int)one : 0;
}

int sealed_read_end(const struct sealed_reader *r, struct mesh_err *err)
{
	if (r->ended)
		return 0;
	return mesh_fail(err, MESH_E_CORRUPT, "the backup is cut short: it has %llu bytes and its end is missing",
	                 (unsigned long long)(r->off + r->in.len));
}
