/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the Raft consensus algorithm as a step machine. Events in (tick, message, persisted, propose, ...),
 *          effects out (save, append, install, send, apply, ...), nothing else: no clock, disk or socket.
 * Effects: a queue, to be carried out in order. Effects for the disk have ascending numbers (seq); the shell calls
 *          raft_persisted(seq) once all up to it are durable. Messages that depend on a write are queued after that
 *          write is durable, so the shell may send every message at once.
 * Safety:  a leader counts replicas only for entries of its own term (the paper's Figure 8). Entries are applied
 *          when they are committed and durable here. A candidate's own vote counts when it is durable.
 * Lost:    a member that has forgotten entries or votes takes part in no majority again under its id. It may follow the log
 *          (docs/internals/raft.md).
 * Extras:  pre-vote, check-quorum, followers' lease, learners, one membership change at a time, leadership transfer,
 *          read index, snapshots in chunks.
 * Thread:  one. Units: milliseconds of any monotonic clock; indexes and terms start at 1, 0 is none.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/core/id.h"

/* ---- values ---- */

enum raft_entry_type : uint8_t { RAFT_NOOP = 1, RAFT_COMMAND, RAFT_CONFIG, RAFT_ENTRY_MAX };

/* Immutable and reference-counted: shared by the log, messages and writes in flight. */
struct raft_entry {
	uint64_t index, term;
	uint32_t refs;
	uint32_t n;
	enum raft_entry_type type;
	uint8_t p[];
};
#define RAFT_ENTRY_BYTES_MAX (8u << 20)
struct raft_entry *raft_entry_new(uint64_t index, uint64_t term, enum raft_entry_type type, const void *p, size_t n);
struct raft_entry *raft_entry_ref(struct raft_entry *e);
void raft_entry_unref(struct raft_entry *e);

#define RAFT_MEMBERS_MAX 32
struct raft_member {
	uint64_t id;
	bool voter; /* false: a learner */
};
struct raft_conf {
	unsigned n;
	struct raft_member m[RAFT_MEMBERS_MAX];
};
/* NULL: id is no member. */
const struct raft_member *raft_member_get(const struct raft_conf *c, uint64_t id);
/* Format: u8 count, then for each member u64 id, u8 voter. */
void raft_conf_encode(const struct raft_conf *c, struct buf *out);
[[nodiscard]] int raft_conf_decode(struct raft_conf *c, const void *p, size_t n);

enum raft_msg_type {
	RAFT_MSG_PREVOTE = 1,
	RAFT_MSG_PREVOTE_REPLY,
	RAFT_MSG_VOTE,
	RAFT_MSG_VOTE_REPLY,
	RAFT_MSG_APPEND,
	RAFT_MSG_APPEND_REPLY,
	RAFT_MSG_SNAPSHOT,
	RAFT_MSG_SNAPSHOT_REPLY,
	RAFT_MSG_TIMEOUT_NOW,
	RAFT_MSG_MAX
};
#define RAFT_SNAPSHOT_CHUNK (256u << 10)
struct raft_msg {
	enum raft_msg_type type;
	uint64_t from, to, term;
	bool ok;       /* replies: vote granted, entries or chunk accepted; append: no reply is needed */
	bool transfer; /* vote: the leader transfers leadership, so leases are ignored */
	/*
	 * vote: the last entry; append: the entry before the first one sent; its reply: the last entry that matches
	 * or, if refused, the entry that did not; snapshot: the last entry it covers
	 */
	uint64_t index, log_term;
	uint64_t commit;        /* append */
	uint64_t hint;          /* append reply, refused: the last entry that may match */
	uint64_t round;         /* append, snapshot and replies: the leader's heartbeat round that is confirmed */
	uint64_t offset, total; /* snapshot: of this chunk, of the whole; reply: bytes received */
	struct raft_conf conf;  /* snapshot */
	struct raft_entry **entries;
	size_t n_entries;
	const uint8_t *data; /* snapshot chunk; borrowed */
	size_t n_data;
};
/* Format: see message.c. The receiver checks cluster. */
void raft_msg_encode(const struct raft_msg *m, uint64_t cluster, struct buf *out);
/* MESH_E_CORRUPT, MESH_E_VERSION. m->data borrows from p. After 0, m needs raft_msg_fini. */
[[nodiscard]] int raft_msg_decode(struct raft_msg *m, uint64_t *cluster, const void *p, size_t n);
void raft_msg_fini(struct raft_msg *m);

/* ---- effects ---- */

enum raft_fx_type {
	RAFT_FX_SAVE,          /* disk: term and vote */
	RAFT_FX_APPEND,        /* disk: entry; replaces all entries from its index on */
	RAFT_FX_INSTALL,       /* disk and state machine: replace both by the snapshot; the log continues after it */
	RAFT_FX_SEND,          /* msg */
	RAFT_FX_SEND_SNAPSHOT, /* msg; the shell adds data of the newest snapshot, from msg->offset, and total */
	RAFT_FX_APPLY,         /* entry, of any type */
	RAFT_FX_DONE,          /* the membership change, transfer or read with this ctx has ended with status */
	RAFT_FX_LOST,          /* this node no longer leads: the outcome of its unapplied proposals is unknown */
};
struct raft_fx {
	enum raft_fx_type type;
	uint64_t seq; /* of disk effects, ascending */
	uint64_t term, vote;
	struct raft_entry *entry; /* a reference */
	struct raft_msg *msg;     /* owned */
	uint64_t index;           /* install: of the snapshot; done: of the entry, or the index to read at */
	struct raft_conf conf;    /* install */
	struct buf data;          /* install: the state machine's snapshot; owned */
	uint64_t ctx;
	int status;
};

struct raft;
/* False: the queue is empty. Finish fx with raft_fx_fini. */
bool raft_next_fx(struct raft *r, struct raft_fx *fx);
void raft_fx_fini(struct raft_fx *fx);

/* ---- open and close ---- */

struct raft_config {
	uint64_t id;
	int64_t election_ms, heartbeat_ms;
	uint64_t seed;
	int64_t now;
};
/* What may change while a member runs; the shell (raft_node.h) carries it out. */
struct raft_tuning {
	unsigned election_ms, heartbeat_ms;
	uint64_t snapshot_entries; /* a snapshot is taken after this many applied entries */
	bool snapshot_exact;       /* false: only once they take a quarter of the size of the state machine */
	uint64_t keep_entries;     /* stay in memory after a snapshot, for slow followers */
	unsigned keep_snapshots;   /* older ones that stay on disk */
};
/* What was on disk. entries follow the snapshot without a gap; references are taken. */
struct raft_saved {
	uint64_t term, vote;
	uint64_t snap_index, snap_term;
	struct raft_conf snap_conf;
	struct raft_entry **entries;
	size_t n_entries;
	bool lost; /* it is less than this member has acknowledged */
};
/* A sole voter campaigns here already. */
struct raft *raft_new(const struct raft_config *c, const struct raft_saved *saved);
void raft_free(struct raft *r);

/* ---- events ---- */

void raft_tick(struct raft *r, int64_t now);
/* Changes the times of struct raft_config. */
void raft_set_times(struct raft *r, int64_t election_ms, int64_t heartbeat_ms, int64_t now);
/* The connection to a member ended. A follower of it asks for votes soon; others refuse while they hear the leader. */
void raft_lost(struct raft *r, uint64_t id, int64_t now);
/* A member connected to this one. A leader asks at once what it lacks; without a leader, votes are asked for soon. */
void raft_found(struct raft *r, uint64_t id, int64_t now);
/* Time of the next raft_tick. */
int64_t raft_due(const struct raft *r);
/* m is borrowed; references to its entries are taken. */
void raft_receive(struct raft *r, const struct raft_msg *m, int64_t now);
void raft_persisted(struct raft *r, uint64_t seq, int64_t now);
/*
 * On the leader, appends to the log at *index. Errors: MESH_E_NO_LEADER; -EAGAIN: too many uncommitted entries.
 * Call raft_flush after the last proposal of a batch, to send them together.
 */
[[nodiscard]] int raft_propose(struct raft *r, const void *p, size_t n, uint64_t *index);
void raft_flush(struct raft *r);

enum raft_change { RAFT_ADD, RAFT_PROMOTE, RAFT_REMOVE };
/*
 * Starts a membership change; RAFT_FX_DONE follows once it is applied or has failed. Promotion waits for the learner to
 * catch up. MESH_E_CONFLICT while another runs, MESH_E_NO_LEADER, MESH_E_NOT_FOUND, MESH_E_INVALID, MESH_E_EXHAUSTED.
 */
[[nodiscard]] int raft_change(struct raft *r, enum raft_change what, uint64_t id, uint64_t ctx, struct mesh_err *err);
/*
 * to: 0: whoever is most up to date, and another one if that one is lost or does not take over. Entries are taken until somebody
 * lacks little, for which it waits if the others will then be a majority without this member. Ends with RAFT_FX_DONE.
 */
[[nodiscard]] int raft_transfer(struct raft *r, uint64_t to, uint64_t ctx, int64_t now, struct mesh_err *err);
/* Call raft_flush after the last of a batch: one round of messages confirms the leadership for all of them. */
[[nodiscard]] int raft_read(struct raft *r, uint64_t ctx);

/*
 * A snapshot up to index is on disk. Drops older entries, except the last ones, at most keep and keep_bytes, for slow
 * followers.
 */
void raft_compacted(struct raft *r, uint64_t index, uint64_t keep, size_t keep_bytes);
/* Size of the log's payloads in memory. */
size_t raft_log_bytes(const struct raft *r);
/*
 * The disk is full. True, for a sole member: entries that are not durable are dropped, and the shell must drop its
 * queued writes. False: the shell must retry the write; a leader steps down.
 */
bool raft_disk_full(struct raft *r);

/* ---- state ---- */

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };
enum raft_role raft_role_of(const struct raft *r);
uint64_t raft_id(const struct raft *r);
uint64_t raft_term(const struct raft *r);
uint64_t raft_leader(const struct raft *r); /* 0: unknown */
uint64_t raft_commit(const struct raft *r);
uint64_t raft_applied(const struct raft *r);
uint64_t raft_last_index(const struct raft *r);
uint64_t raft_durable(const struct raft *r);
/* Does this node lead, and has it applied all entries of earlier terms? */
bool raft_ready(const struct raft *r);
/* 0 for an index outside the log. */
uint64_t raft_term_at(const struct raft *r, uint64_t index);
const struct raft_entry *raft_entry_at(const struct raft *r, uint64_t index);
const struct raft_conf *raft_conf_latest(const struct raft *r);
/* The members as of the last applied entry, for a snapshot taken now. */
const struct raft_conf *raft_conf_applied(const struct raft *r);
/* On the leader, time since a member's last message; else, and for unknown members, INT64_MAX. */
int64_t raft_silence_ms(const struct raft *r, uint64_t id);
/* Leader: how many entries a member, itself too, has not said to be durable; 0 for strangers and on others. */
uint64_t raft_behind(const struct raft *r, uint64_t id);
/* Has this member lost some of its log? Of others only a leader knows it, when they lack what they acknowledged to it. */
bool raft_log_lost(const struct raft *r, uint64_t id);
/* Is a reachable follower receiving a snapshot? */
bool raft_sends_snapshot(const struct raft *r);
