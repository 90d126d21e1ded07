/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the shell around the pure Raft core (raft.h) and the write-ahead log (wal.h). Feeds the core with time,
 *          messages and completed writes, and carries out its effects. Users propose bytes, get committed ones
 *          applied in order, and learn who leads.
 * Loop:    libuv; all callbacks on the loop's thread. Log writes have a thread of their own, with one fsync a batch.
 * Promise: status 0 of a proposal means that its entry is on the disks of a quorum and was applied here.
 */
#pragma once

#include <uv.h>

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/text/prom.h"
#include "control/manager/raft/raft.h"

struct raft_node;
struct seal_key;

struct raft_node_config {
	const char *dir;            /* of the log and snapshots; created if missing (0700) */
	uint64_t id;                /* Raft id of this member; not 0 */
	uint64_t cluster;           /* must match the log in dir and the peers' messages */
	const struct seal_key *key; /* seals all files (wal.h); must outlive the node */
	bool had_log;               /* this id has been a member before, so an empty dir means that its log is lost */
	struct raft_tuning tuning;
	/* A snapshot is also taken when log and last snapshot exceed twice the state machine plus this (0: 32 MiB). */
	size_t spare_bytes;
	/* Applies one committed entry; its return value and err reach the proposer's callback. */
	int (*apply)(void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err);
	/* Approximate size of the encoded state machine. */
	size_t (*size)(void *arg);
	/*
	 * Takes a copy-on-write picture of the state machine; picture_encode writes it as bytes on another thread,
	 * while entries are applied; picture_drop releases it.
	 */
	void *(*picture)(void *arg);
	void (*picture_encode)(const void *picture, struct buf *out);
	void (*picture_drop)(void *arg, void *picture);
	/* Replaces the state machine by such bytes: at start, or with the leader's snapshot. */
	int (*restore)(void *arg, const void *p, size_t n, struct mesh_err *err);
	/* This node began or ceased to lead. When it begins, all entries of earlier terms are applied. */
	void (*on_leader)(void *arg, bool leads);
	/* Sends a message to another member; may drop it. The bytes are borrowed. */
	void (*send)(void *arg, uint64_t to, const void *p, size_t n);
	/* The disk failed: no more entries can be made durable, so the process should stop. */
	void (*on_fatal)(void *arg, const struct mesh_err *err);
	void *arg;
};

/* status: 0 or the result of apply; MESH_E_NO_LEADER, MESH_E_CLOSED, -EIO, -ENOSPC: not applied, or err says that it may be. */
typedef void (*raft_propose_cb)(void *arg, int status, uint64_t index, const struct mesh_err *err);

/*
 * Opens dir and restores the state machine from snapshot and log. bootstrap: dir must be empty; this node becomes the
 * only voter. Errors name the file and the offset. An incomplete last record was never acknowledged and is
 * cut off; other damage is MESH_E_CORRUPT, another layout MESH_E_VERSION, a lock held by another process -EBUSY. A log that
 * is gone or short opens, and raft_node_log_lost says so.
 */
[[nodiscard]] int raft_node_open(uv_loop_t *loop, const struct raft_node_config *c, bool bootstrap,
                                 struct raft_node **out, struct mesh_err *err);
/* Does dir hold a sealed log, which cannot be read without the data key? */
bool raft_node_sealed(const char *dir);
/* Calls cb (may be NULL) once n is freed. */
void raft_node_close(struct raft_node *n, void (*cb)(void *arg), void *arg);

/* Also from within apply and restore. */
void raft_node_tune(struct raft_node *n, const struct raft_tuning *t);

/* Copies the bytes. Calls cb exactly once, later. */
void raft_node_propose(struct raft_node *n, const void *p, size_t len, raft_propose_cb cb, void *arg);
/* A message from another member. Logs and drops malformed ones. */
void raft_node_receive(struct raft_node *n, uint64_t from, const void *p, size_t len);
/* The connection to another member ended. When it led, a new leader is looked for at once. */
void raft_node_lost(struct raft_node *n, uint64_t member);
/* Another member can send to this one. */
void raft_node_found(struct raft_node *n, uint64_t member);
bool raft_node_leads(const struct raft_node *n);
uint64_t raft_node_leader(const struct raft_node *n); /* 0 = unknown */
uint64_t raft_node_term(const struct raft_node *n);
/* Has this member, or on the leader another one, lost some of what it acknowledged? Such an id never votes again. */
bool raft_node_log_lost(const struct raft_node *n, uint64_t member);
/* Why the last write failed for want of space, else NULL. The node keeps trying by itself. */
const struct mesh_err *raft_node_full(const struct raft_node *n);
/* Has the present write taken seconds? A leader then hands over by itself. */
bool raft_node_slow(const struct raft_node *n);
/* Index of the last applied entry. */
uint64_t raft_node_applied(const struct raft_node *n);
/* On the leader, time since a member's last message; INT64_MAX for unknown members. */
int64_t raft_node_silence_ms(const struct raft_node *n, uint64_t member);
/* On the leader: how many entries a member does not have on disk yet; 0 for strangers. */
uint64_t raft_node_behind(const struct raft_node *n, uint64_t member);
struct raft_node_times {
	struct prom_times commit; /* from raft_node_propose to the entry being applied */
	struct prom_times sync;   /* of the log's writes to disk */
};
const struct raft_node_times *raft_node_times(const struct raft_node *n);
/* The latest members in the log. */
const struct raft_conf *raft_node_members(const struct raft_node *n);
/* One change at a time, else MESH_E_CONFLICT. A member starts as a learner and is promoted to vote. */
void raft_node_add(struct raft_node *n, uint64_t id, raft_propose_cb cb, void *arg);
void raft_node_promote(struct raft_node *n, uint64_t id, raft_propose_cb cb, void *arg);
void raft_node_remove(struct raft_node *n, uint64_t id, raft_propose_cb cb, void *arg);
/* to: 0: whoever is most up to date (raft_transfer). */
void raft_node_transfer(struct raft_node *n, uint64_t to, raft_propose_cb cb, void *arg);
/* Calls cb with 0 once this node has confirmed that it leads and has applied everything committed before the call. */
void raft_node_read(struct raft_node *n, raft_propose_cb cb, void *arg);
