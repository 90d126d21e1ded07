/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a log that begins anew with a snapshot and one member. A swarm that lost its majority goes on from such a log, and
 *        so does one that is restored from a backup.
 * Life:  raft_seed_open locks the directory; no raft_node may have it open.
 * Loop:  none; all of it blocks.
 * Crash: the snapshot's rename is the one step that counts. Before it the log is what it was, after it the new one.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

struct seal_key;
struct raft_seed;

struct raft_seed_config {
	const char *dir; /* made when absent */
	uint64_t cluster;
	const struct seal_key *key;
	/* What dir holds, in order: the snapshot, then each command of the log, whether a majority had it or not. */
	int (*restore)(void *arg, const void *p, size_t n, struct mesh_err *err);
	int (*apply)(void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err);
	void *arg;
};
/* Of apply's refusals only MESH_E_CORRUPT ends it. Errors as of raft_node_open. */
[[nodiscard]] int raft_seed_open(const struct raft_seed_config *c, struct raft_seed **out, struct mesh_err *err);
/* Of the last entry; 0: the directory is empty. */
uint64_t raft_seed_index(const struct raft_seed *s);
/*
 * The log becomes a snapshot of data, whose only member is member. It goes on after the last entry, or after index when
 * that is later, with a term that is later than any in the log and than term. data is emptied.
 */
[[nodiscard]] int raft_seed_write(struct raft_seed *s, uint64_t member, uint64_t index, uint64_t term, struct buf *data,
                                  struct mesh_err *err);
void raft_seed_close(struct raft_seed *s);
