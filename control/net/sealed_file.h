/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    a file sealed with a passphrase, written and read from front to end in pieces.
 * Format:  a header of 80 bytes: "MSHBACK\n", u32 version, u32 sum of the header's other bytes, u8 log2 N, u8 r,
 *          u8 p, 5 zero bytes, salt (16), and a box of nothing, which only the right passphrase opens. Then pieces: u32 size of the
 *          content, with the highest bit set in the last one, and its box. Boxes are bound to the header, their number and that size.
 * Key:     scrypt. Its cost is in the file; more than 256 MB of memory is refused.
 * Errors:  each names what is wrong: another kind of file, a later version, damage and where, the end that is missing.
 * Thread:  sealed_key takes most of a second and 64 MB; the rest is fast.
 */
#pragma once

#include "base/core/buf.h"
#include "control/net/seal.h"

#define SEALED_VERSION 1
#define SEALED_HEADER_BYTES 80
#define SEALED_PIECE_BYTES 65536

/* ---- writing ---- */

struct sealed_writer {
	uint8_t header[SEALED_HEADER_BYTES];
	struct seal_key *key; /* owned */
	struct seal_nonce nonce;
	uint64_t piece;
};
/*
 * Begins a file: derives its key from the passphrase, which is slow, and fills w->header, which the caller writes
 * first.
 */
[[nodiscard]] int sealed_writer_init(struct sealed_writer *w, const char *passphrase, struct mesh_err *err);
/* The same with a given key, which is taken. For tests. */
void sealed_writer_with(struct sealed_writer *w, struct seal_key *key);
void sealed_writer_fini(struct sealed_writer *w);
/* Encrypts n more bytes and appends the result to out. last: the content ends with them. */
void sealed_write(struct sealed_writer *w, const void *p, size_t n, bool last, struct buf *out);

/* ---- reading ---- */

/* Is it such a file, of a version that can be read? */
[[nodiscard]] int sealed_check(const uint8_t header[SEALED_HEADER_BYTES], struct mesh_err *err);
/*
 * Derives the key of a file from its passphrase, which is slow. The header has passed sealed_check.
 * MESH_E_UNAUTHORIZED: the passphrase is wrong.
 */
[[nodiscard]] int sealed_key(const uint8_t header[SEALED_HEADER_BYTES], const char *passphrase, struct seal_key **out,
                             struct mesh_err *err);

struct sealed_reader {
	uint8_t header[SEALED_HEADER_BYTES];
	struct seal_key *key; /* owned */
	struct buf in;        /* a piece that has not come whole */
	uint64_t piece, off;  /* of the next one */
	bool ended;
};
/* Takes key. */
void sealed_reader_init(struct sealed_reader *r, const uint8_t header[SEALED_HEADER_BYTES], struct seal_key *key);
void sealed_reader_fini(struct sealed_reader *r);
/*
 * Takes the next n bytes of the file; the first ones are those behind the header. Appends the content of each complete
 * piece to out.
 */
[[nodiscard]] int sealed_read(struct sealed_reader *r, const void *p, size_t n, struct buf *out, struct mesh_err *err);
/* Call it at the end of the file. MESH_E_CORRUPT: the last piece is missing. */
[[nodiscard]] int sealed_read_end(const struct sealed_reader *r, struct mesh_err *err);
