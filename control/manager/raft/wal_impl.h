/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: file formats of the log (wal_format.c, wal_snapshot.c), for wal.c and control/migrate/clear_log.c. */
#pragma once

#include <endian.h>
#include <string.h>

#include "control/manager/raft/wal.h"

static inline uint32_t get32(const uint8_t *p)
{
	uint32_t v;
	memcpy(&v, p, sizeof(v));
	return le32toh(v);
}

static inline uint64_t get64(const uint8_t *p)
{
	uint64_t v;
	memcpy(&v, p, sizeof(v));
	return le64toh(v);
}

static inline void put32(uint8_t *p, uint32_t v)
{
	v = htole32(v);
	memcpy(p, &v, sizeof(v));
}

static inline void put64(uint8_t *p, uint64_t v)
{
	v = htole64(v);
	memcpy(p, &v, sizeof(v));
}

/* Layout 1 is not sealed. */
#define WAL_CLEAR_VERSION 1

/* Seals records of one segment: its header, the seed of its checksums, the key and nonces. */
struct wal_sealer {
	uint8_t header[WAL_HEADER_BYTES];
	uint32_t seed;
	const struct seal_key *key;
	struct seal_nonce *nonce;
};
/* batch: number of the last one before this segment. */
void wal_header_encode(struct wal_sealer *s, uint64_t cluster, uint32_t number, uint32_t batch);
/* Continues an existing segment. */
void wal_header_resume(struct wal_sealer *s, const uint8_t header[WAL_HEADER_BYTES]);
/*
 * Seals a batch's records, n bytes at p, and appends them to out. last: offset of the batch's last record; at: offset
 * of the batch in the segment.
 */
void wal_batch_seal(struct wal_sealer *s, const uint8_t *p, size_t n, size_t last, uint32_t batch, size_t at,
                    struct buf *out);
/* Seals one record, whose payload is in clear, for the offset at of its segment. Returns its size in clear. */
size_t wal_record_seal(struct wal_sealer *s, const uint8_t *rec, uint32_t batch, uint8_t flags, size_t at,
                       struct buf *out);
/* Covers the whole header of a segment but the checksum itself. */
uint32_t wal_header_crc(const uint8_t *p, size_t n);
/*
 * Finds the end of the last whole batch in a segment whose header has head bytes. last, batch and keep are as for
 * wal_segment_decode.
 */
[[nodiscard]] int wal_segment_measure(const struct wal_file *f, size_t head, bool last, uint32_t *batch, size_t *keep,
                                      struct mesh_err *err);
/* Errors about a file; each fills err and returns its code. */
int wal_damaged(struct mesh_err *err, const char *name, size_t off, const char *what);
int wal_other_version(struct mesh_err *err, const struct wal_file *f, uint32_t version);
int wal_other_key(struct mesh_err *err, const struct wal_file *f, const uint8_t *id);
int wal_does_not_open(struct mesh_err *err, const struct wal_file *f, size_t off);
int wal_in_clear(struct mesh_err *err, const struct wal_file *f);
bool wal_tail_is_zero(const uint8_t *p, size_t n, size_t keep);
/* The layout version of a segment or snapshot; 0: neither. */
uint32_t wal_file_version(const uint8_t *p, size_t n);

/* Layout of a sealed snapshot: this header, the sealed members, then the data in sealed pieces of WAL_PIECE_BYTES. */
#define WAL_SNAP_MAGIC "MSHSNAP"
#define WAL_SNAP_HEADER_BYTES 64
#define WAL_PIECE_BYTES 65536
struct wal_snap_layout {
	uint8_t header[WAL_SNAP_HEADER_BYTES]; /* with checksum 0: part of every piece's associated data */
	uint64_t conf_n, data_n;
};
[[nodiscard]] int wal_snap_layout(const uint8_t *p, size_t n, struct wal_snap_layout *out);
/* Offset and size of piece i of the data in the file. */
uint64_t wal_snap_piece(const struct wal_snap_layout *l, uint64_t i, size_t *size);
/* Decrypts piece i into out, size - SEAL_BYTES bytes. */
bool wal_snap_open(const struct wal_snap_layout *l, const struct seal_key *key, uint64_t i, const uint8_t *box,
                   size_t size, uint8_t *out);
