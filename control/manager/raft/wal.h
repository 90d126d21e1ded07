/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the write-ahead log and the snapshots of one Raft member, as files in one directory.
 * Files:   lock; wal-<16 hex digits, number>.log; snap-<16 hex digits, index>.snap; *.tmp are left by a crash.
 * Segment: a header, then records, each 8-byte aligned:
 *            header: "MSHWAL\0\0", u32 version, u32 crc of the header, u64 cluster, u32 number,
 *                    u32 number of the last batch before it, 8 bytes id of the data key
 *            record: u32 payload length, u32 crc of the rest, u64 term, u64 index, u32 batch, u8 kind, u8 entry
 *                    type, u8 flags, u8 0, payload, padding
 *          A batch is what one fdatasync makes durable. A flag marks its last record: an incomplete last batch was
 *          interrupted by a power loss, anything else is damage (docs/internals/raft.md).
 * Sealed:  every payload, and a snapshot in pieces, is encrypted and bound to its header, position and file
 *          (control/net/seal.h, docs/internals/stored-state.md). Files of layout 1 are not sealed, and are refused
 *          (control/migrate/clear_log.c).
 * Blocks:  every function. One thread at a time, except that a snapshot and a batch may be written at once.
 * Errors:  name the file and the offset.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/core/map.h"
#include "control/net/seal.h"
#include "control/manager/raft/raft.h"

#define WAL_VERSION 2
#define WAL_HEADER_BYTES 40
#define WAL_RECORD_BYTES 32
#define WAL_SEGMENT_BYTES (4u << 20)

enum wal_kind {
	WAL_ENTRY = 1, /* replaces all entries from its index on */
	WAL_STATE,     /* term; the index field holds the vote */
	WAL_RESET,     /* the log becomes empty and continues after index, of that term */
	WAL_KIND_MAX
};

struct wal_snapshot {
	uint64_t index, term;
	struct raft_conf conf;
	struct buf data;
	unsigned keep_old; /* for writing: so many older snapshots stay */
};
/* What the directory held. Entries follow the snapshot without a gap. */
struct wal_content {
	uint64_t term, vote;
	struct wal_snapshot snap; /* index 0: none */
	struct VEC(struct raft_entry *) entries;
	uint64_t base; /* the entry before the first of entries, if base_known */
	bool base_known;
	bool empty; /* no log and no snapshot */
};
void wal_content_fini(struct wal_content *c);

struct wal;
/* Is any file sealed, so that reading it needs the data key? */
bool wal_sealed(const char *dir);
/*
 * Creates dir if missing, locks it, reads all files, cuts off an incomplete last write. key is borrowed until
 * wal_close. -EBUSY, MESH_E_CORRUPT, MESH_E_VERSION, -errno.
 */
[[nodiscard]] int wal_open(const char *dir, uint64_t cluster, const struct seal_key *key, struct wal **out,
                           struct wal_content *content, struct mesh_err *err);
void wal_close(struct wal *w);
/* Where a log ends. */
struct wal_end {
	uint32_t batch; /* number of the last one; 0: none */
	uint64_t last;  /* index of the last entry, or of the snapshot */
	uint64_t term, vote;
};
/* Of what is durable. Not during wal_write. */
struct wal_end wal_end(const struct wal *w);

/* ---- batches: filled on any thread, written at once ---- */

struct wal_batch {
	struct buf b;
	size_t last; /* offset of the last record in b */
	uint64_t max_index;
};
void wal_batch_fini(struct wal_batch *b);
bool wal_batch_empty(const struct wal_batch *b);
void wal_batch_state(struct wal_batch *b, uint64_t term, uint64_t vote);
void wal_batch_entry(struct wal_batch *b, const struct raft_entry *e);
void wal_batch_reset(struct wal_batch *b, uint64_t index, uint64_t term);
/*
 * Returns 0 once the batch is durable. -ENOSPC, also for -EDQUOT and -EFBIG: nothing was written, and writing may be
 * tried again. After any other error the log must not be used.
 */
[[nodiscard]] int wal_write(struct wal *w, struct wal_batch *b, struct mesh_err *err);
/*
 * The next segment, full of zeros: writing over what is on disk already makes no work for the file system's journal.
 * Wanted says, between writes, that the newest one is half full. Make runs beside everything and returns a descriptor or
 * -errno, which take is given, between writes.
 */
bool wal_spare_wanted(const struct wal *w);
[[nodiscard]] int wal_spare_make(const struct wal *w);
void wal_spare_take(struct wal *w, int made);
/* How long the last wal_write waited for the disk. */
int64_t wal_sync_ns(const struct wal *w);
/* Returns 0 once the snapshot is durable, and removes older ones but keep_old. After an error nothing of it remains. */
[[nodiscard]] int wal_snapshot_write(struct wal *w, const struct wal_snapshot *s, struct mesh_err *err);
/* Removes segments whose entries are all at or before index. Not during wal_write. */
void wal_compact(struct wal *w, uint64_t index);
/*
 * Reads bytes of the newest snapshot from offset; *total is its size. 0, -errno, MESH_E_CORRUPT; -ESTALE: index is not
 * the newest snapshot's.
 */
int wal_snapshot_read(struct wal *w, uint64_t index, uint64_t offset, void *p, size_t *n, uint64_t *total);

/* ---- the formats, for tests and fuzzing ---- */

/* A whole file in memory; name is for messages. */
struct wal_file {
	const char *name;
	const uint8_t *p;
	size_t n;
	uint64_t cluster;
	const struct seal_key *key;
};
/*
 * Reads one segment. last: it is the newest, so its end may be incomplete; *keep is the length of the valid part.
 * batch: number of the last batch before it, 0 if unknown; updated.
 */
[[nodiscard]] int wal_segment_decode(const struct wal_file *f, bool last, uint32_t *batch, struct wal_content *c,
                                     uint64_t *max_index, size_t *keep, struct mesh_err *err);
void wal_snapshot_encode(const struct wal_snapshot *s, uint64_t cluster, const struct seal_key *key, struct buf *out);
[[nodiscard]] int wal_snapshot_decode(const struct wal_file *f, struct wal_snapshot *s, struct mesh_err *err);

/* For tests: bytes that can still be written before -ENOSPC; negative: no limit. */
extern int64_t wal_test_space;
