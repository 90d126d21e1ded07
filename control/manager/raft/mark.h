/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a small file beside the log's directory that says how far the log has come. A log that ends before its mark has lost
 *         something that this member may have acknowledged (docs/internals/raft.md).
 * Order:  the mark is written after a batch is durable and before it is acknowledged, without a sync. So it is never ahead of a
 *         whole log, and behind it only after a power cut.
 * Format: "MSHMARK\0", u32 crc of the rest, u32 batch, u64 last, term, vote, cluster, member, former[], u8 lost.
 * Blocks: the functions of the file. One thread at a time.
 */
#pragma once

#include "control/manager/raft/wal.h"

#define MARK_FORMER 8
struct raft_mark {
	uint64_t cluster, member;     /* member 0: there is no mark */
	uint64_t former[MARK_FORMER]; /* this node's earlier ids, the latest first; their logs are gone */
	struct wal_end end;
	bool lost; /* the log was found short and has been written since, so its end says nothing */
};

/*
 * Has member forgotten something? end: of the log that was found. had_log: it is known to have had one, which matters when
 * the mark is gone too. Pure.
 */
bool raft_mark_lost(const struct raft_mark *m, uint64_t cluster, uint64_t member, const struct wal_end *end,
                    bool had_log);
/* Makes m the mark of member, and remembers whose it was. Pure. */
void raft_mark_take(struct raft_mark *m, uint64_t cluster, uint64_t member);

void raft_mark_encode(const struct raft_mark *m, struct buf *out);
/* Bytes that are no mark give one with member 0. */
struct raft_mark raft_mark_decode(const void *p, size_t n);

/* ---- the file: "<dir>.mark" ---- */

struct raft_mark raft_mark_read(const char *dir);
/* *fd: -1 at first; the caller closes it. sync: the mark is durable on return. 0 or -errno. */
[[nodiscard]] int raft_mark_write(const char *dir, int *fd, const struct raft_mark *m, bool sync, struct mesh_err *err);
/* For a log that begins anew: what it holds is all there is. */
void raft_mark_remove(const char *dir);
