/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/raft/raft_impl.h"

#define GAP_ELECTIONS 20
#define PATIENCE_ELECTIONS 2

/* The longest pause of late; it counts less and less, and after GAP_ELECTIONS no more. */
static int64_t gap(const struct raft *r)
{
	int64_t whole = GAP_ELECTIONS * r->election_ms, left = whole - (r->now - r->gap_at);
	return left > 0 ? r->gap_ms * left / whole : 0;
}

void raft_leader_paused(struct raft *r, int64_t ms)
{
	if (ms < gap(r))
		return;
	r->gap_ms = ms;
	r->gap_at = r->now;
}

/*
 * On a machine with too little CPU a leader pauses often. Were it replaced each time, the next one would begin with more work and
 * pause as well.
 */
int64_t raft_patience(const struct raft *r)
{
	int64_t busy = 2 * gap(r), most = PATIENCE_ELECTIONS * r->election_ms;
	if (!r->leader)
		return r->election_ms; /* candidates try again soon */
	busy = busy < most ? busy : most;
	return busy > r->election_ms ? busy : r->election_ms;
}

void raft_election_reset(struct raft *r)
{
	int64_t ms = raft_patience(r);
	r->election_due = r->now + ms + (int64_t)mesh_rng_below(&r->rng, (uint64_t)ms / 2);
}

/* The next campaign: soon while in a hurry, else after the full time. */
static void raft_election_again(struct raft *r)
{
	raft_election_reset(r);
	if (r->now < r->hurry_until)
		r->election_due =
			r->now + r->heartbeat_ms + (int64_t)mesh_rng_below(&r->rng, (uint64_t)r->heartbeat_ms * 2);
}

void raft_lost(struct raft *r, uint64_t id, int64_t now)
{
	r->now = now;
	if (r->role == RAFT_LEADER)
		raft_transfer_lost(r, id);
	if (r->role != RAFT_FOLLOWER || !r->leader || r->leader != id)
		return;
	r->leader = 0;
	r->hurry_until = now + r->election_ms;
	r->election_due = now + (int64_t)mesh_rng_below(&r->rng, (uint64_t)r->heartbeat_ms);
}

bool raft_lease_held(const struct raft *r)
{
	if (r->role == RAFT_LEADER)
		return true;
	return r->leader && r->now - r->leader_seen < raft_patience(r);
}

static void ask_votes(struct raft *r, bool pre)
{
	for (unsigned i = 0; i < r->conf.n; i++) {
		const struct raft_member *to = &r->conf.m[i];
		if (!to->voter || to->id == r->id)
			continue;
		struct raft_msg *m = raft_msg_new(r, pre ? RAFT_MSG_PREVOTE : RAFT_MSG_VOTE, to->id);
		m->term = pre ? r->term + 1 : r->term;
		m->index = raft_last_index(r);
		m->log_term = raft_term_at(r, m->index);
		m->transfer = r->by_transfer;
		/* It may overtake the own vote on its way to disk: whoever forgets that it asked counts no answer. */
		raft_send(r, m, true);
	}
}

static void stop_leading(struct raft *r, bool succeeded)
{
	raft_emit(r, RAFT_FX_LOST);
	raft_leader_ops_fail(r, succeeded);
	r->n_peers = 0;
}

void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader)
{
	if (r->role == RAFT_LEADER)
		stop_leading(r, term > r->term);
	r->role = RAFT_FOLLOWER;
	r->leader = leader;
	if (leader)
		r->leader_seen = r->now;
	if (term > r->term) {
		r->term = term;
		r->vote = 0;
		raft_save(r);
	}
	raft_election_reset(r);
}

/* How many of ids are voters; ids are distinct. */
static unsigned count(const struct raft *r, const uint64_t *ids, unsigned n)
{
	unsigned found = 0;
	for (unsigned i = 0; i < n; i++) {
		const struct raft_member *m = raft_member_get(&r->conf, ids[i]);
		found += m && m->voter;
	}
	return found;
}

static void add_once(uint64_t *ids, unsigned *n, uint64_t id)
{
	for (unsigned i = 0; i < *n; i++)
		if (ids[i] == id)
			return;
	if (*n < RAFT_MEMBERS_MAX)
		ids[(*n)++] = id;
}

static void tally(struct raft *r)
{
	unsigned quorum = raft_quorum(&r->conf);
	if (count(r, r->votes, r->n_votes) >= quorum) {
		if (r->role == RAFT_PRE_CANDIDATE)
			raft_campaign(r, false, r->by_transfer);
		else
			raft_lead(r);
	} else if (count(r, r->refusals, r->n_refusals) >= quorum) {
		raft_become_follower(r, r->term, 0);
		raft_election_again(r);
	}
}

/*
 * A member must still campaign while its own removal is in its log but may not be committed. Other voters may lack that
 * entry; this member's vote, which it refuses to a shorter log, could then be needed for a quorum. After a restart only
 * the snapshot is known to be committed.
 */
static bool may_campaign(const struct raft *r)
{
	if (r->lost)
		return false;
	if (raft_is_voter(r))
		return true;
	struct raft_conf c;
	const struct raft_member *m;
	for (size_t i = r->log.len; i-- > 0;) {
		const struct raft_entry *e = r->log.data[i];
		if (e->type != RAFT_CONFIG || raft_conf_decode(&c, e->p, e->n))
			continue;
		m = raft_member_get(&c, r->id);
		if (m && m->voter)
			return true;
		if (e->index <= r->commit)
			return false;
	}
	m = raft_member_get(&r->snap_conf, r->id);
	return m && m->voter;
}

void raft_campaign(struct raft *r, bool pre, bool transfer)
{
	if (pre)
		raft_election_again(r);
	else
		raft_election_reset(r); /* votes take two writes to disk */
	if (!may_campaign(r)) {
		r->leader = 0; /* it was silent for too long, also for who does not vote */
		return;
	}
	r->role = pre ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE;
	r->leader = 0;
	r->by_transfer = transfer;
	r->n_votes = r->n_refusals = 0;
	if (pre) {
		ask_votes(r, true);
		add_once(r->votes, &r->n_votes, r->id);
		tally(r);
		return;
	}
	r->term++;
	r->vote = r->id;
	raft_save(r);
	r->vote_seq = r->write_seq;
	ask_votes(r, false);
}

void raft_count_own_vote(struct raft *r)
{
	add_once(r->votes, &r->n_votes, r->id);
	tally(r);
}

static bool up_to_date(const struct raft *r, const struct raft_msg *m)
{
	uint64_t last = raft_last_index(r), term = raft_term_at(r, last);
	return m->log_term > term || (m->log_term == term && m->index >= last);
}

static void on_prevote(struct raft *r, const struct raft_msg *m)
{
	bool ok = m->term > r->term && (m->transfer || !raft_lease_held(r)) && up_to_date(r, m);
	struct raft_msg *reply = raft_msg_new(r, RAFT_MSG_PREVOTE_REPLY, m->from);
	reply->ok = ok;
	if (ok)
		reply->term = m->term; /* the term that the question was about */
	raft_send(r, reply, true);
}

void raft_on_vote_request(struct raft *r, const struct raft_msg *m)
{
	if (m->type == RAFT_MSG_PREVOTE) {
		on_prevote(r, m);
		return;
	}
	bool ok = r->role != RAFT_LEADER && (!r->vote || r->vote == m->from) && up_to_date(r, m);
	if (ok && !r->vote) {
		r->vote = m->from;
		raft_save(r);
	}
	if (ok)
		raft_election_reset(r);
	if (ok && m->transfer) {
		/* Nobody led when it asked, so if it does not win, the next one should not wait for the full time. */
		r->hurry_until = r->now + r->election_ms;
		raft_election_again(r);
		r->election_due += r->heartbeat_ms;
	}
	struct raft_msg *reply = raft_msg_new(r, RAFT_MSG_VOTE_REPLY, m->from);
	reply->ok = ok;
	raft_send(r, reply, false);
}

void raft_on_vote_reply(struct raft *r, const struct raft_msg *m)
{
	bool pre = m->type == RAFT_MSG_PREVOTE_REPLY;
	if (r->role != (pre ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE))
		return;
	if (pre && m->ok && m->term != r->term + 1)
		return;
	if (m->ok)
		add_once(r->votes, &r->n_votes, m->from);
	else
		add_once(r->refusals, &r->n_refusals, m->from);
	if (!m->ok && !pre)
		raft_election_again(r); /* another candidate of this term */
	tally(r);
}
