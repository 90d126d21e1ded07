/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: state and functions shared by the files of the Raft core, and by nobody else. */
#pragma once

#include "base/core/map.h"
#include "control/manager/raft/raft.h"

enum raft_peer_state {
	PEER_PROBE,     /* the end of its log is unknown: one message at a time */
	PEER_REPLICATE, /* the end is known: messages are sent without waiting for answers */
	PEER_SNAPSHOT,  /* it needs entries that are no longer in the log: send a snapshot */
};
#define PEER_INFLIGHT_MAX 64
/* What the leader knows about another member. */
struct raft_peer {
	uint64_t id;
	bool voter;
	enum raft_peer_state state;
	bool paused; /* probe, snapshot: waits for an answer */
	uint64_t match, next;
	uint64_t match_round;                 /* the round in which match last rose */
	bool lost;                            /* it lacks entries up to match: it is neither heard nor sent to */
	uint64_t inflight[PEER_INFLIGHT_MAX]; /* ring: last index of each unanswered message */
	unsigned inflight_at, inflight_n;
	uint64_t snap_index, snap_offset;
	uint64_t round;   /* latest heartbeat round it has answered */
	int64_t heard_at; /* last answer; at first the start of the term */
	int64_t since;    /* it has answered without a break */
	bool hung_up;     /* the connection to it ended after that */
	bool told;        /* of the transfer that runs */
};

struct raft_read {
	uint64_t ctx, index, round;
};
/* A disk effect in flight, and the last entry of the log once it is durable. */
struct raft_write {
	uint64_t seq, last;
};
/* A message to send once writes up to seq are durable. */
struct raft_held {
	uint64_t seq;
	struct raft_msg *msg;
};

struct raft {
	uint64_t id;
	int64_t election_ms, heartbeat_ms, now;
	struct mesh_rng rng;

	/* Persistent. */
	uint64_t term, vote;
	uint64_t base, base_term;            /* the log holds entries after base */
	struct VEC(struct raft_entry *) log; /* log.data[i]->index == base + 1 + i */
	size_t log_bytes;                    /* size of all payloads */
	uint64_t snap_index, snap_term;      /* the newest snapshot; not before base */
	struct raft_conf snap_conf;

	/* A member that has lost some of its log. */
	bool lost;
	uint64_t refused_index; /* of the last append that it refused */
	unsigned refused_times; /* in a row */

	/* Progress of writes. */
	uint64_t write_seq, durable_seq, durable;
	struct VEC(struct raft_write) writes;
	struct VEC(struct raft_held) held;

	enum raft_role role;
	uint64_t leader;
	int64_t leader_seen;    /* time of the leader's last message */
	int64_t gap_ms, gap_at; /* the leader was silent for so long, and went on at that time */
	int64_t election_due;
	int64_t hurry_until; /* the leader has gone: who was not elected tries again soon */
	bool gave_up;        /* this was the leader, and handed over; who leads now is unknown */
	uint64_t commit, applied;
	struct raft_conf conf, applied_conf;
	uint64_t conf_index; /* index of the CONFIG entry that conf is from */

	/* Candidates. */
	uint64_t votes[RAFT_MEMBERS_MAX], refusals[RAFT_MEMBERS_MAX];
	unsigned n_votes, n_refusals;
	uint64_t vote_seq; /* own vote counts once this write is durable */
	bool by_transfer;

	/* Leader. */
	struct raft_peer peers[RAFT_MEMBERS_MAX];
	unsigned n_peers;
	uint64_t noop_index, round;
	int64_t heartbeat_due, quorum_due;
	struct VEC(struct raft_read) reads;
	bool read_asked;                               /* the next flush begins a heartbeat round for reads */
	uint64_t change_ctx, change_index, promote_id; /* the membership change that runs */
	bool change_runs;
	int64_t promote_due;
	bool transfers, transfer_any;       /* a transfer runs; to whoever is best */
	uint64_t transfer_to, transfer_ctx; /* 0: nobody was told yet */
	int64_t transfer_due, transfer_next;

	/* Follower: a snapshot that is being received. */
	uint64_t in_index, in_term;
	struct buf in_data;

	struct raft_fx *fx; /* queue: fx_head..fx_len */
	size_t fx_head, fx_len, fx_cap;
};

/* ---- effects.c ---- */
struct raft_fx *raft_emit(struct raft *r, enum raft_fx_type type);
void raft_done(struct raft *r, uint64_t ctx, int status, uint64_t index);
/* Takes m. now_ok: it may go before writes in flight are durable. */
void raft_send(struct raft *r, struct raft_msg *m, bool now_ok);
struct raft_msg *raft_msg_new(struct raft *r, enum raft_msg_type type, uint64_t to);
uint64_t raft_write_add(struct raft *r, uint64_t last);
void raft_save(struct raft *r);

/* ---- log.c ---- */
void raft_log_append(struct raft *r, struct raft_entry *e); /* takes e; emits the write */
void raft_log_truncate(struct raft *r, uint64_t from);
void raft_log_reset(struct raft *r, uint64_t index, uint64_t term);
void raft_log_drop_to(struct raft *r, uint64_t index);

/* ---- election.c ---- */
void raft_election_reset(struct raft *r);
void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader);
void raft_campaign(struct raft *r, bool pre, bool transfer);
void raft_count_own_vote(struct raft *r);
void raft_on_vote_request(struct raft *r, const struct raft_msg *m);
void raft_on_vote_reply(struct raft *r, const struct raft_msg *m);
bool raft_lease_held(const struct raft *r);
/* The leader was silent for ms, and has gone on. */
void raft_leader_paused(struct raft *r, int64_t ms);
/* For how long a leader may be silent now. */
int64_t raft_patience(const struct raft *r);

/* ---- replication.c ---- */
void raft_on_append(struct raft *r, const struct raft_msg *m);
void raft_on_append_reply(struct raft *r, const struct raft_msg *m);
void raft_on_snapshot(struct raft *r, const struct raft_msg *m);
void raft_on_snapshot_reply(struct raft *r, const struct raft_msg *m);
void raft_lead(struct raft *r);
void raft_heartbeat(struct raft *r);
void raft_advance_commit(struct raft *r);
void raft_apply_ready(struct raft *r);
void raft_reads_check(struct raft *r);
bool raft_quorum_heard(const struct raft *r);
struct raft_peer *raft_peer_get(struct raft *r, uint64_t id);

/* ---- membership.c ---- */
bool raft_is_voter(const struct raft *r);
unsigned raft_quorum(const struct raft_conf *c);
void raft_conf_rescan(struct raft *r); /* after a truncation: reads conf from the last CONFIG entry or the snapshot */
void raft_conf_appended(struct raft *r, const struct raft_entry *e);
void raft_conf_applied_entry(struct raft *r, const struct raft_entry *e);
void raft_peers_sync(struct raft *r);
void raft_promote_check(struct raft *r);
/* succeeded: another member leads a later term, so a transfer has succeeded. */
void raft_leader_ops_fail(struct raft *r, bool succeeded);

/* ---- transfer.c ---- */
void raft_transfer_check(struct raft *r);
void raft_transfer_lost(struct raft *r, uint64_t id);
void raft_transfer_end(struct raft *r, int status);
