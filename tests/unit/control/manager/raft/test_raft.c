/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The Raft state machine, one rule at a time. tests/sim/test_raft.c simulates clusters. */
#include "base/core/mem.h"
#include "control/manager/raft/raft.h"
#include "tests/support/test.h"

#define ELECTION 100
#define HEARTBEAT 10

/* Creates member 1 of so many voters. terms: the terms of its log's entries; the first entry names the members. */
static struct raft *member_with(unsigned voters, const uint64_t *terms, size_t n, uint64_t term, bool lost)
{
	struct raft_conf conf = { .n = voters };
	for (unsigned i = 0; i < voters; i++)
		conf.m[i] = (struct raft_member){ i + 1, true };
	struct buf b = { 0 };
	raft_conf_encode(&conf, &b);
	struct raft_entry **e = xcalloc(n, sizeof(*e));
	for (size_t i = 0; i < n; i++)
		e[i] = i ? raft_entry_new(i + 1, terms[i], RAFT_COMMAND, "x", 1)
		         : raft_entry_new(1, terms[0], RAFT_CONFIG, b.data, b.len);
	struct raft_config c = { .id = 1, .election_ms = ELECTION, .heartbeat_ms = HEARTBEAT, .seed = 1 };
	struct raft_saved s = { .term = term, .entries = e, .n_entries = n, .lost = lost };
	struct raft *r = raft_new(&c, &s);
	for (size_t i = 0; i < n; i++)
		raft_entry_unref(e[i]);
	free(e);
	buf_fini(&b);
	return r;
}

static struct raft *member(unsigned voters, const uint64_t *terms, size_t n, uint64_t term)
{
	return member_with(voters, terms, n, term, false);
}

/* Effects since the last call: number by type, last disk write, messages by type. */
struct out {
	unsigned fx[RAFT_FX_LOST + 1], msg[RAFT_MSG_MAX];
	uint64_t seq, append_last, reply_index, term, round;
	bool reply_ok;
};

static struct out drain(struct raft *r)
{
	struct out o = { 0 };
	struct raft_fx fx;
	while (raft_next_fx(r, &fx)) {
		o.fx[fx.type]++;
		if (fx.seq)
			o.seq = fx.seq;
		if (fx.msg) {
			o.msg[fx.msg->type]++;
			o.term = fx.msg->term;
			o.round = fx.msg->round;
			o.reply_ok = fx.msg->ok;
			o.reply_index = fx.msg->index;
			if (fx.msg->n_entries)
				o.append_last = fx.msg->entries[fx.msg->n_entries - 1]->index;
		}
		raft_fx_fini(&fx);
	}
	return o;
}

static void give(struct raft *r, struct raft_msg m, int64_t now)
{
	m.to = 1;
	raft_receive(r, &m, now);
}

/* Makes member 1 of five the leader of the next term. Returns the time. */
static int64_t elect(struct raft *r, uint64_t term)
{
	int64_t now = raft_due(r);
	raft_tick(r, now);
	for (uint64_t i = 2; i <= 3; i++)
		give(r, (struct raft_msg){ .type = RAFT_MSG_PREVOTE_REPLY, .from = i, .term = term + 1, .ok = true },
		     now);
	struct out o = drain(r);
	raft_persisted(r, o.seq, now);
	for (uint64_t i = 2; i <= 3; i++)
		give(r, (struct raft_msg){ .type = RAFT_MSG_VOTE_REPLY, .from = i, .term = term + 1, .ok = true }, now);
	assert_int_equal(raft_role_of(r), RAFT_LEADER);
	assert_int_equal(raft_term(r), term + 1);
	o = drain(r);
	raft_persisted(r, o.seq, now);
	drain(r);
	return now;
}

static void acks(struct raft *r, uint64_t term, uint64_t index, int64_t now)
{
	for (uint64_t i = 2; i <= 3; i++)
		give(r,
		     (struct raft_msg){
			     .type = RAFT_MSG_APPEND_REPLY, .from = i, .term = term, .index = index, .ok = true },
		     now);
}

/*
 * Figure 8 in the Raft paper: the leader of term 4 copies an entry of term 2 to a majority. That does not commit it,
 * because a member without it could still be elected. An entry of term 4 after it commits both.
 */
static void test_figure_8(void **)
{
	static const uint64_t terms[] = { 1, 2 };
	struct raft *r = member(5, terms, 2, 3);
	int64_t now = elect(r, 3);
	assert_int_equal(raft_last_index(r), 3);
	assert_int_equal(raft_durable(r), 3);
	acks(r, 4, 2, now);
	assert_int_equal(raft_commit(r), 0);
	assert_int_equal(drain(r).fx[RAFT_FX_APPLY], 0);
	acks(r, 4, 3, now);
	assert_int_equal(raft_commit(r), 3);
	assert_int_equal(drain(r).fx[RAFT_FX_APPLY], 3);
	raft_free(r);
}

static void test_sole_voter_leads_at_once(void **)
{
	static const uint64_t terms[] = { 1, 1 };
	struct raft *r = member(1, terms, 2, 1);
	struct out o = drain(r);
	assert_int_equal(o.fx[RAFT_FX_SAVE], 1);
	assert_int_equal(raft_role_of(r), RAFT_CANDIDATE); /* its own vote is not on disk yet */
	raft_persisted(r, o.seq, 0);
	assert_int_equal(raft_role_of(r), RAFT_LEADER);
	assert_false(raft_ready(r));
	o = drain(r);
	assert_int_equal(o.fx[RAFT_FX_APPEND], 1);
	assert_int_equal(raft_commit(r), 0);
	raft_persisted(r, o.seq, 0);
	assert_true(raft_ready(r));
	assert_int_equal(drain(r).fx[RAFT_FX_APPLY], 3);
	raft_free(r);
}

static void test_prevote_raises_no_term(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	for (int i = 0; i < 20; i++) {
		raft_tick(r, raft_due(r));
		struct out o = drain(r);
		assert_int_equal(o.msg[RAFT_MSG_PREVOTE], 2);
		assert_int_equal(o.fx[RAFT_FX_SAVE], 0);
	}
	assert_int_equal(raft_term(r), 1);
	raft_free(r);
}

/* Messages may come twice. */
static void test_a_vote_counts_once(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(5, terms, 1, 1);
	struct raft_msg yes = { .type = RAFT_MSG_PREVOTE_REPLY, .from = 2, .term = 2, .ok = true };
	raft_tick(r, raft_due(r));
	for (int i = 0; i < 4; i++)
		give(r, yes, 200);
	assert_int_equal(raft_role_of(r), RAFT_PRE_CANDIDATE);
	yes.from = 3;
	give(r, yes, 200);
	assert_int_equal(raft_role_of(r), RAFT_CANDIDATE);
	raft_persisted(r, drain(r).seq, 200);
	yes.type = RAFT_MSG_VOTE_REPLY;
	for (int i = 0; i < 4; i++)
		give(r, yes, 200);
	assert_int_equal(raft_role_of(r), RAFT_CANDIDATE);
	yes.from = 2;
	give(r, yes, 200);
	assert_int_equal(raft_role_of(r), RAFT_LEADER);
	raft_free(r);
}

static struct raft_msg append(uint64_t term, uint64_t prev, uint64_t prev_term)
{
	return (struct raft_msg){
		.type = RAFT_MSG_APPEND, .from = 2, .term = term, .index = prev, .log_term = prev_term, .round = 1
	};
}

static void test_promises_wait_for_the_disk(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	struct raft_entry *e = raft_entry_new(2, 1, RAFT_COMMAND, "y", 1);
	struct raft_msg m = append(1, 1, 1);
	m.entries = &e;
	m.n_entries = 1;
	m.commit = 2;
	give(r, m, 1);
	struct out o = drain(r);
	assert_int_equal(o.fx[RAFT_FX_APPEND], 1);
	assert_int_equal(o.fx[RAFT_FX_SEND], 0);
	assert_int_equal(o.fx[RAFT_FX_APPLY], 1); /* only entries that are on disk here */
	raft_persisted(r, o.seq, 2);
	o = drain(r);
	assert_int_equal(o.msg[RAFT_MSG_APPEND_REPLY], 1);
	assert_true(o.reply_ok);
	assert_int_equal(o.reply_index, 2);
	assert_int_equal(o.fx[RAFT_FX_APPLY], 1);
	raft_entry_unref(e);

	give(r,
	     (struct raft_msg){
		     .type = RAFT_MSG_VOTE, .from = 3, .term = 9, .index = 5, .log_term = 8, .transfer = true },
	     500);
	o = drain(r);
	assert_int_equal(o.msg[RAFT_MSG_VOTE_REPLY], 0);
	raft_persisted(r, o.seq, 501);
	o = drain(r);
	assert_int_equal(o.msg[RAFT_MSG_VOTE_REPLY], 1);
	assert_true(o.reply_ok);
	raft_free(r);
}

static void test_one_vote_a_term(void **)
{
	static const uint64_t terms[] = { 1, 1 };
	struct raft *r = member(3, terms, 2, 1);
	struct raft_msg ask = { .type = RAFT_MSG_VOTE, .from = 2, .term = 2, .index = 1, .log_term = 1 };
	give(r, ask, 1); /* the candidate's log is shorter */
	struct out o = drain(r);
	raft_persisted(r, o.seq, 1);
	assert_false(drain(r).reply_ok);
	ask.index = 2;
	give(r, ask, 1);
	o = drain(r);
	raft_persisted(r, o.seq, 1);
	assert_true(drain(r).reply_ok);
	ask.from = 3;
	ask.index = 7;
	give(r, ask, 1);
	o = drain(r);
	assert_int_equal(o.msg[RAFT_MSG_VOTE_REPLY], 1);
	assert_false(o.reply_ok);
	raft_free(r);
}

/* Member 1 of three asks for votes in a new term; only its own vote is there. */
static int64_t campaign(struct raft *r)
{
	int64_t now = raft_due(r);
	uint64_t term = raft_term(r) + 1;
	raft_tick(r, now);
	give(r, (struct raft_msg){ .type = RAFT_MSG_PREVOTE_REPLY, .from = 2, .term = term, .ok = true }, now);
	assert_int_equal(raft_term(r), term);
	raft_persisted(r, drain(r).seq, now);
	assert_int_equal(raft_role_of(r), RAFT_CANDIDATE);
	return now;
}

/* A vote that arrives when its candidate has gone on to the next term may since have been given to another one. */
static void test_votes_of_old_terms_do_not_count(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	campaign(r);
	int64_t now = campaign(r);
	assert_int_equal(raft_term(r), 3);
	give(r, (struct raft_msg){ .type = RAFT_MSG_VOTE_REPLY, .from = 2, .term = 2, .ok = true }, now);
	assert_int_equal(raft_role_of(r), RAFT_CANDIDATE);
	give(r, (struct raft_msg){ .type = RAFT_MSG_VOTE_REPLY, .from = 2, .term = 3, .ok = true }, now);
	assert_int_equal(raft_role_of(r), RAFT_LEADER);
	raft_free(r);
}

static void test_a_heard_leader_is_not_disturbed(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	give(r, append(1, 1, 1), 10);
	drain(r);
	struct raft_msg ask = { .type = RAFT_MSG_VOTE, .from = 3, .term = 5, .index = 9, .log_term = 1 };
	give(r, ask, 20);
	assert_int_equal(raft_term(r), 1);
	assert_int_equal(drain(r).fx[RAFT_FX_SAVE], 0);
	ask.transfer = true; /* the leader has asked for this election */
	give(r, ask, 20);
	assert_int_equal(raft_term(r), 5);
	raft_free(r);
}

/* Members answer a heartbeat, and have the log up to index. */
static void beat(struct raft *r, const uint64_t *ids, size_t n, uint64_t index, int64_t now)
{
	raft_tick(r, now);
	drain(r);
	for (size_t i = 0; i < n; i++)
		give(r,
		     (struct raft_msg){ .type = RAFT_MSG_APPEND_REPLY,
		                        .from = ids[i],
		                        .term = raft_term(r),
		                        .index = index,
		                        .round = 2,
		                        .ok = true },
		     now);
}

/* Who is told to take over; 0: nobody. done: whether the transfer has ended, and how. */
static uint64_t heir(struct raft *r, int *done)
{
	struct raft_fx fx;
	uint64_t id = 0;
	while (raft_next_fx(r, &fx)) {
		if (fx.msg && fx.msg->type == RAFT_MSG_TIMEOUT_NOW)
			id = fx.msg->to;
		if (fx.type == RAFT_FX_DONE)
			*done = fx.status ? fx.status : 1;
		raft_fx_fini(&fx);
	}
	return id;
}

/* The one that lacks nothing and answers, then the next. Meanwhile no entry is taken. */
static void test_leadership_goes_to_who_can_take_it(void **)
{
	static const uint64_t terms[] = { 1 }, all[] = { 2, 3, 4 }, best[] = { 4 }, second[] = { 3 };
	struct raft *r = member(5, terms, 1, 1);
	int64_t now = elect(r, 1);
	uint64_t index;
	int done = 0;
	for (int i = 0; i < 8; i++)
		beat(r, all, 3, 2, now += HEARTBEAT);
	assert_int_equal(raft_propose(r, "a", 1, &index), 0);
	assert_int_equal(raft_propose(r, "b", 1, &index), 0);
	raft_flush(r);
	beat(r, second, 1, 3, now);
	beat(r, best, 1, 4, now);
	drain(r);
	assert_int_equal(raft_transfer(r, 0, 9, now, NULL), 0);
	assert_int_equal(heir(r, &done), 4);
	assert_int_equal(raft_propose(r, "c", 1, &index), MESH_E_NO_LEADER);
	raft_lost(r, 4, now);
	assert_int_equal(heir(r, &done), 0); /* the next one lacks an entry */
	beat(r, second, 1, 4, now);
	assert_int_equal(heir(r, &done), 3);
	raft_lost(r, 3, now);
	raft_lost(r, 2, now);
	assert_int_equal(heir(r, &done), 0);
	for (int i = 0; i < 60 && !done; i++) {
		raft_tick(r, now += HEARTBEAT);
		assert_int_equal(heir(r, &done), 0);
	}
	assert_true(done && done != 1);
	raft_free(r);
}

/*
 * The leader's daemon stood still before it was told to stop. That time is not the heir's: a second one that is told at once
 * would ask for votes against the first.
 */
static void test_an_heir_gets_its_time(void **)
{
	static const uint64_t terms[] = { 1 }, all[] = { 2, 3, 4 };
	struct raft *r = member(5, terms, 1, 1);
	int64_t now = elect(r, 1);
	int done = 0;
	for (int i = 0; i < 8; i++)
		beat(r, all, 3, 2, now += HEARTBEAT);
	drain(r);
	now += 5 * HEARTBEAT / 2;
	assert_int_equal(raft_transfer(r, 0, 9, now, NULL), 0);
	assert_int_equal(heir(r, &done), 2);
	beat(r, &all[1], 1, 2, now + 1);
	assert_int_equal(heir(r, &done), 2); /* the same, told again */
	beat(r, &all[1], 1, 2, now + 2 * HEARTBEAT);
	assert_int_equal(heir(r, &done), 3);
	assert_false(done);
	raft_free(r);
}

/* A leader goes on as before until the others can do without it. */
static void test_a_leader_waits_for_who_catches_up(void **)
{
	static const uint64_t terms[] = { 1 }, both[] = { 2, 3 }, late[] = { 3 };
	struct raft *r = member(3, terms, 1, 1);
	int64_t now = elect(r, 1);
	uint64_t index;
	int done = 0;
	for (int i = 0; i < 8; i++)
		beat(r, both, 2, 2, now += HEARTBEAT);
	for (int i = 0; i < 200; i++)
		assert_int_equal(raft_propose(r, "a", 1, &index), 0);
	raft_flush(r);
	beat(r, both, 1, index, now);
	drain(r);
	assert_int_equal(raft_transfer(r, 0, 9, now, NULL), 0);
	for (int i = 0; i < 20; i++) {
		beat(r, late, 1, 3 + (uint64_t)i, now += HEARTBEAT);
		beat(r, both, 1, index, now);
		assert_int_equal(heir(r, &done), 0);
		assert_int_equal(raft_propose(r, "b", 1, &index), 0);
	}
	beat(r, both, 2, index, now += HEARTBEAT);
	assert_int_equal(heir(r, &done), 2);
	assert_false(done);
	/* It asks for votes, and dies: who led before asks soon, and others need not wait for its silence. */
	give(r,
	     (struct raft_msg){
		     .type = RAFT_MSG_VOTE, .from = 2, .term = 3, .index = index, .log_term = 2, .transfer = true },
	     now);
	assert_int_equal(raft_role_of(r), RAFT_FOLLOWER);
	assert_int_equal(heir(r, &done), 0);
	assert_int_equal(done, 1);
	assert_true(raft_due(r) <= now + 4 * HEARTBEAT);
	raft_tick(r, raft_due(r));
	struct raft_fx fx;
	while (raft_next_fx(r, &fx)) {
		assert_true(!fx.msg || (fx.msg->type == RAFT_MSG_PREVOTE && fx.msg->transfer));
		raft_fx_fini(&fx);
	}
	raft_free(r);
}

/* A leader that pauses again and again, on a busy machine, gets more time, and less when it has stopped to do so. */
static void test_pauses_are_remembered(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	int64_t now = 10;
	give(r, append(2, 1, 1), now);
	give(r, append(2, 1, 1), now += HEARTBEAT);
	assert_true(raft_due(r) <= now + ELECTION * 3 / 2);
	give(r, append(2, 1, 1), now += ELECTION * 9 / 10);
	give(r, append(2, 1, 1), now += HEARTBEAT);
	assert_true(raft_due(r) >= now + ELECTION * 17 / 10);
	for (int i = 0; i < 200; i++)
		give(r, append(2, 1, 1), now += HEARTBEAT);
	assert_true(raft_due(r) <= now + ELECTION * 3 / 2);
	raft_free(r);
}

/* A leader that did not run has asked nobody: no answer is no reason to step down, until it has asked. */
static void test_a_leader_that_paused_asks_first(void **)
{
	static const uint64_t terms[] = { 1 }, all[] = { 2, 3 };
	struct raft *r = member(3, terms, 1, 1);
	int64_t now = elect(r, 1);
	for (int i = 0; i < 30; i++) {
		beat(r, all, 2, 2, now += HEARTBEAT);
		raft_tick(r, now);
	}
	drain(r);
	raft_tick(r, now += 2 * ELECTION);
	assert_int_equal(raft_role_of(r), RAFT_LEADER);
	assert_int_equal(drain(r).msg[RAFT_MSG_APPEND], 2);
	while (raft_role_of(r) == RAFT_LEADER && now < 100 * ELECTION)
		raft_tick(r, now = raft_due(r));
	assert_true(now < 20 * ELECTION);
	raft_free(r);
}

/* The connection to the leader ended: nobody waits for its silence. */
static void test_a_leader_that_hung_up_is_followed_soon(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	give(r, append(1, 1, 1), 10);
	assert_true(raft_due(r) >= 10 + ELECTION);
	raft_lost(r, 3, 20); /* not the leader */
	assert_true(raft_due(r) >= 10 + ELECTION);
	raft_lost(r, 2, 20);
	assert_true(raft_due(r) <= 20 + HEARTBEAT);
	drain(r);
	give(r, (struct raft_msg){ .type = RAFT_MSG_PREVOTE, .from = 3, .term = 2, .index = 1, .log_term = 1 }, 21);
	assert_true(drain(r).reply_ok);
	/* Refused: again soon, but not for ever. */
	int64_t now = 21;
	for (int i = 0; i < 100; i++) {
		int64_t due = raft_due(r);
		assert_true(now > 20 + ELECTION || due <= now + 3 * HEARTBEAT);
		raft_tick(r, now = due);
		drain(r);
	}
	assert_true(raft_due(r) >= now + ELECTION);
	raft_free(r);
}

static void test_reads_of_a_turn_share_a_round(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(5, terms, 1, 1);
	int64_t now = elect(r, 1);
	acks(r, 2, 2, now);
	drain(r);
	for (uint64_t ctx = 1; ctx <= 3; ctx++)
		assert_int_equal(raft_read(r, ctx), 0);
	raft_flush(r);
	struct out o = drain(r);
	assert_int_equal(o.msg[RAFT_MSG_APPEND], 4);
	assert_int_equal(o.fx[RAFT_FX_DONE], 0);
	for (uint64_t i = 2; i <= 3; i++)
		give(r,
		     (struct raft_msg){
			     .type = RAFT_MSG_APPEND_REPLY, .from = i, .term = 2, .index = 2, .round = 2, .ok = true },
		     now);
	assert_int_equal(drain(r).fx[RAFT_FX_DONE], 3);
	raft_free(r);
}

/* A slow disk does not look like a dead member, and promises nothing. What only tells of a commit gets no answer. */
static void test_heartbeats_do_not_wait_for_the_disk(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	struct raft_entry *e = raft_entry_new(2, 1, RAFT_COMMAND, "y", 1);
	struct raft_msg m = append(1, 1, 1);
	m.entries = &e;
	m.n_entries = 1;
	give(r, m, 1);
	assert_int_equal(drain(r).fx[RAFT_FX_SEND], 0);
	m = append(1, 2, 1);
	give(r, m, 2);
	struct out o = drain(r);
	assert_int_equal(o.msg[RAFT_MSG_APPEND_REPLY], 1);
	assert_int_equal(o.reply_index, 1);
	m.ok = true;
	m.commit = 2;
	give(r, m, 3);
	assert_int_equal(drain(r).fx[RAFT_FX_SEND], 0);
	assert_int_equal(raft_commit(r), 2);
	raft_entry_unref(e);
	raft_free(r);
}

static void test_leader_without_a_quorum_gives_up(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(5, terms, 1, 1);
	int64_t now = elect(r, 1);
	acks(r, 2, 2, now + 50);
	while (now < 5000 && raft_role_of(r) == RAFT_LEADER) {
		now = raft_due(r);
		raft_tick(r, now);
	}
	struct out o = drain(r);
	assert_int_equal(o.fx[RAFT_FX_LOST], 1);
	assert_int_equal(raft_leader(r), 0);
	raft_free(r);
}

static void test_conflicts_are_replaced_and_replies_say_where(void **)
{
	static const uint64_t terms[] = { 1, 1, 2, 2, 2 };
	struct raft *r = member(3, terms, 5, 2);
	give(r, append(3, 5, 3), 1);
	struct out o = drain(r);
	raft_persisted(r, o.seq, 1);
	o = drain(r);
	assert_int_equal(o.msg[RAFT_MSG_APPEND_REPLY], 1);
	assert_false(o.reply_ok);
	struct raft_entry *e = raft_entry_new(3, 3, RAFT_COMMAND, "z", 1);
	struct raft_msg m = append(3, 2, 1);
	m.entries = &e;
	m.n_entries = 1;
	give(r, m, 2);
	o = drain(r);
	assert_int_equal(raft_last_index(r), 3);
	assert_int_equal(raft_term_at(r, 3), 3);
	assert_int_equal(raft_durable(r), 2);
	raft_persisted(r, o.seq, 3);
	assert_int_equal(raft_durable(r), 3);
	/* A repeated message changes nothing. */
	give(r, m, 4);
	assert_int_equal(drain(r).fx[RAFT_FX_APPEND], 0);
	raft_entry_unref(e);
	raft_free(r);
}

static void test_one_change_at_a_time(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(5, terms, 1, 1);
	struct mesh_err err = { 0 };
	assert_int_equal(raft_change(r, RAFT_ADD, 6, 1, &err), MESH_E_NO_LEADER);
	int64_t now = elect(r, 1);
	/* Only after the first entry of this term is committed. */
	assert_int_equal(raft_change(r, RAFT_ADD, 6, 1, &err), MESH_E_CONFLICT);
	acks(r, 2, 2, now);
	assert_int_equal(raft_change(r, RAFT_ADD, 6, 1, &err), 0);
	assert_int_equal(raft_change(r, RAFT_REMOVE, 5, 2, &err), MESH_E_CONFLICT);
	assert_int_equal(raft_conf_latest(r)->n, 6);
	assert_false(raft_conf_latest(r)->m[5].voter);
	struct out o = drain(r);
	assert_int_equal(o.fx[RAFT_FX_DONE], 0);
	raft_persisted(r, o.seq, now);
	acks(r, 2, 3, now);
	assert_int_equal(drain(r).fx[RAFT_FX_DONE], 1);
	/* A learner becomes a voter when it has caught up. */
	assert_int_equal(raft_change(r, RAFT_PROMOTE, 6, 3, &err), 0);
	assert_false(raft_conf_latest(r)->m[5].voter);
	give(r, (struct raft_msg){ .type = RAFT_MSG_APPEND_REPLY, .from = 6, .term = 2, .index = 3, .ok = true }, now);
	assert_true(raft_conf_latest(r)->m[5].voter);
	assert_int_equal(raft_change(r, RAFT_PROMOTE, 77, 4, &err), MESH_E_CONFLICT);
	raft_free(r);
}

/* A candidate's own vote counts only when it is on disk. */
static void test_own_vote_counts_when_durable(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	struct raft_entry *e = raft_entry_new(2, 1, RAFT_COMMAND, "y", 1);
	struct raft_msg m = append(1, 1, 1);
	m.entries = &e;
	m.n_entries = 1;
	give(r, m, 1);
	uint64_t first = drain(r).seq;
	give(r, (struct raft_msg){ .type = RAFT_MSG_TIMEOUT_NOW, .from = 2, .term = 1 }, 2);
	uint64_t second = drain(r).seq;
	assert_true(second > first);
	give(r, (struct raft_msg){ .type = RAFT_MSG_VOTE_REPLY, .from = 3, .term = 2, .ok = true }, 3);
	raft_persisted(r, first, 4);
	assert_int_equal(raft_role_of(r), RAFT_CANDIDATE);
	raft_persisted(r, second, 5);
	assert_int_equal(raft_role_of(r), RAFT_LEADER);
	raft_entry_unref(e);
	raft_free(r);
}

/* A known error in changing one member at a time: a new leader must first commit an entry of its own term. */
static void test_no_change_before_the_terms_first_entry(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(5, terms, 1, 1);
	struct raft_msg m = append(1, 1, 1);
	struct mesh_err err = { 0 };
	m.commit = 1;
	give(r, m, 1);
	assert_int_equal(raft_commit(r), 1);
	drain(r);
	int64_t now = elect(r, 1);
	assert_int_equal(raft_change(r, RAFT_REMOVE, 5, 1, &err), MESH_E_CONFLICT);
	acks(r, 2, 2, now);
	assert_int_equal(raft_change(r, RAFT_REMOVE, 5, 1, &err), 0);
	raft_free(r);
}

/* Entries are replaced while their write is running: its end does not make the new entries durable. */
static void test_overtaken_write_proves_nothing(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(3, terms, 1, 1);
	struct raft_entry *old = raft_entry_new(2, 1, RAFT_COMMAND, "y", 1),
			  *new = raft_entry_new(2, 3, RAFT_COMMAND, "z", 1);
	struct raft_msg m = append(1, 1, 1);
	m.entries = &old;
	m.n_entries = 1;
	give(r, m, 1);
	uint64_t first = drain(r).seq;
	m = append(3, 1, 1);
	m.from = 3;
	m.entries = &new;
	m.n_entries = 1;
	m.commit = 2;
	give(r, m, 2);
	uint64_t second = drain(r).seq;
	raft_persisted(r, first, 3);
	assert_int_equal(raft_durable(r), 1);
	assert_int_equal(drain(r).fx[RAFT_FX_APPLY], 0);
	raft_persisted(r, second, 4);
	assert_int_equal(raft_durable(r), 2);
	assert_int_equal(drain(r).fx[RAFT_FX_APPLY], 1);
	raft_entry_unref(old);
	raft_entry_unref(new);
	raft_free(r);
}

static void test_last_voter_stays(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(1, terms, 1, 1);
	raft_persisted(r, drain(r).seq, 0);
	raft_persisted(r, drain(r).seq, 0);
	struct mesh_err err = { 0 };
	assert_int_equal(raft_change(r, RAFT_REMOVE, 1, 1, &err), MESH_E_INVALID);
	assert_int_equal(raft_change(r, RAFT_PROMOTE, 2, 1, &err), MESH_E_NOT_FOUND);
	raft_free(r);
}

static void test_full_disk_forgets_what_nobody_saw(void **)
{
	static const uint64_t terms[] = { 1 };
	struct raft *r = member(1, terms, 1, 1);
	raft_persisted(r, drain(r).seq, 0);
	raft_persisted(r, drain(r).seq, 0);
	drain(r);
	uint64_t index, again;
	assert_int_equal(raft_propose(r, "a", 1, &index), 0);
	drain(r);
	assert_true(raft_disk_full(r));
	assert_int_equal(raft_last_index(r), index - 1);
	assert_int_equal(raft_role_of(r), RAFT_LEADER);
	assert_int_equal(raft_propose(r, "b", 1, &again), 0);
	assert_int_equal(again, index);
	raft_persisted(r, drain(r).seq, 0);
	assert_int_equal(raft_commit(r), index);
	raft_free(r);

	/* With other members, the entry may be on their disks: it must be kept and the write repeated. */
	r = member(5, terms, 1, 1);
	(void)elect(r, 1);
	assert_int_equal(raft_propose(r, "a", 1, &index), 0);
	assert_false(raft_disk_full(r));
	assert_int_equal(raft_last_index(r), index);
	assert_int_not_equal(raft_role_of(r), RAFT_LEADER);
	raft_free(r);
}

static void test_a_lost_log_has_no_vote(void **)
{
	for (unsigned voters = 1; voters <= 3; voters += 2) {
		struct raft *r = member_with(voters, (uint64_t[]){ 1 }, 1, 1, true);
		raft_tick(r, raft_due(r));
		give(r, (struct raft_msg){ .type = RAFT_MSG_TIMEOUT_NOW, .from = 2, .term = 1 }, 1000);
		for (enum raft_msg_type t = RAFT_MSG_PREVOTE; t <= RAFT_MSG_VOTE; t += 2)
			give(r, (struct raft_msg){ .type = t, .from = 2, .term = 2, .index = 9, .log_term = 1 }, 1000);
		struct out o = drain(r);
		assert_int_equal(o.fx[RAFT_FX_SEND] + o.fx[RAFT_FX_SAVE], 0);
		assert_int_equal(raft_role_of(r), RAFT_FOLLOWER);
		raft_free(r);
	}
}

/* The leader may be of a term that the member has forgotten to be over. */
static void test_a_lost_log_confirms_nothing_new(void **)
{
	struct raft *r = member_with(3, (uint64_t[]){ 1, 1, 1 }, 3, 1, true);
	give(r,
	     (struct raft_msg){ .type = RAFT_MSG_APPEND,
	                        .from = 2,
	                        .term = 1,
	                        .index = 3,
	                        .log_term = 1,
	                        .commit = 2,
	                        .round = 7 },
	     1);
	struct out o = drain(r);
	assert_true(o.reply_ok);
	assert_int_equal(o.reply_index, 2);
	assert_int_equal(o.round, 1);
	assert_int_equal(raft_applied(r), 2);
	raft_free(r);
}

static void test_a_lost_log_ends_a_leader_that_insists(void **)
{
	for (int lost = 0; lost < 2; lost++) {
		struct raft *r = member_with(3, (uint64_t[]){ 1 }, 1, 1, lost);
		for (int i = 0; i < 30; i++)
			give(r,
			     (struct raft_msg){
				     .type = RAFT_MSG_APPEND, .from = 2, .term = 1, .index = 5, .log_term = 1 },
			     i);
		assert_int_equal(raft_term(r), 1 + lost);
		raft_free(r);
	}
}

static void test_a_leader_tells_a_loss_from_a_late_refusal(void **)
{
	struct raft *r = member(5, (uint64_t[]){ 1 }, 1, 1);
	int64_t now = elect(r, 1);
	struct raft_msg refusal = { .type = RAFT_MSG_APPEND_REPLY, .from = 2, .term = 2, .index = 2, .round = 1 };
	acks(r, 2, 2, now);
	raft_tick(r, now + HEARTBEAT);
	give(r, refusal, now + HEARTBEAT);
	assert_false(raft_log_lost(r, 2));
	refusal.round = 2;
	give(r, refusal, now + HEARTBEAT);
	assert_true(raft_log_lost(r, 2));
	assert_false(raft_log_lost(r, 3));
	raft_free(r);
}

static void test_message_round_trip(void **)
{
	struct raft_entry *e[2] = { raft_entry_new(8, 3, RAFT_COMMAND, "abc", 3),
		                    raft_entry_new(9, 4, RAFT_NOOP, NULL, 0) };
	struct raft_msg all[] = {
		{ .type = RAFT_MSG_VOTE, .transfer = true, .index = 5, .log_term = 4 },
		{ .type = RAFT_MSG_APPEND,
		  .index = 7,
		  .log_term = 3,
		  .commit = 6,
		  .round = 99,
		  .entries = e,
		  .n_entries = 2 },
		{ .type = RAFT_MSG_APPEND_REPLY, .index = 7, .hint = 3, .round = 12 },
		{ .type = RAFT_MSG_SNAPSHOT,
		  .index = 7,
		  .log_term = 3,
		  .offset = 2,
		  .total = 10,
		  .conf = { .n = 2, .m = { { 1, true }, { 2, false } } },
		  .data = (const uint8_t *)"data",
		  .n_data = 4 },
		{ .type = RAFT_MSG_SNAPSHOT_REPLY, .ok = true, .index = 7, .offset = 6, .round = 3 },
		{ .type = RAFT_MSG_TIMEOUT_NOW },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		struct buf b = { 0 }, again = { 0 };
		struct raft_msg m;
		uint64_t cluster;
		all[i].from = 1;
		all[i].to = 2;
		all[i].term = 4;
		raft_msg_encode(&all[i], 77, &b);
		assert_int_equal(raft_msg_decode(&m, &cluster, b.data, b.len), 0);
		assert_int_equal(cluster, 77);
		assert_int_equal(m.n_entries, all[i].n_entries);
		assert_int_equal(m.total, all[i].total);
		raft_msg_encode(&m, 77, &again);
		assert_int_equal(again.len, b.len);
		assert_memory_equal(again.data, b.data, b.len);
		raft_msg_fini(&m);
		for (size_t n = 0; n < b.len; n++)
			assert_int_equal(raft_msg_decode(&m, &cluster, b.data, n), MESH_E_CORRUPT);
		b.data[0] = 9;
		assert_int_equal(raft_msg_decode(&m, &cluster, b.data, b.len), MESH_E_VERSION);
		buf_fini(&b);
		buf_fini(&again);
	}
	raft_entry_unref(e[0]);
	raft_entry_unref(e[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_figure_8),
		cmocka_unit_test(test_sole_voter_leads_at_once),
		cmocka_unit_test(test_prevote_raises_no_term),
		cmocka_unit_test(test_a_vote_counts_once),
		cmocka_unit_test(test_promises_wait_for_the_disk),
		cmocka_unit_test(test_one_vote_a_term),
		cmocka_unit_test(test_votes_of_old_terms_do_not_count),
		cmocka_unit_test(test_a_heard_leader_is_not_disturbed),
		cmocka_unit_test(test_leadership_goes_to_who_can_take_it),
		cmocka_unit_test(test_an_heir_gets_its_time),
		cmocka_unit_test(test_a_leader_waits_for_who_catches_up),
		cmocka_unit_test(test_pauses_are_remembered),
		cmocka_unit_test(test_a_leader_that_paused_asks_first),
		cmocka_unit_test(test_a_leader_that_hung_up_is_followed_soon),
		cmocka_unit_test(test_reads_of_a_turn_share_a_round),
		cmocka_unit_test(test_heartbeats_do_not_wait_for_the_disk),
		cmocka_unit_test(test_leader_without_a_quorum_gives_up),
		cmocka_unit_test(test_conflicts_are_replaced_and_replies_say_where),
		cmocka_unit_test(test_one_change_at_a_time),
		cmocka_unit_test(test_own_vote_counts_when_durable),
		cmocka_unit_test(test_no_change_before_the_terms_first_entry),
		cmocka_unit_test(test_overtaken_write_proves_nothing),
		cmocka_unit_test(test_last_voter_stays),
		cmocka_unit_test(test_full_disk_forgets_what_nobody_saw),
		cmocka_unit_test(test_a_lost_log_has_no_vote),
		cmocka_unit_test(test_a_lost_log_confirms_nothing_new),
		cmocka_unit_test(test_a_lost_log_ends_a_leader_that_insists),
		cmocka_unit_test(test_a_leader_tells_a_loss_from_a_late_refusal),
		cmocka_unit_test(test_message_round_trip),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
