/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/probe/liveness.h"

/* How long an answer may take. */
static int64_t patience(const struct liveness *l)
{
	int64_t wait = l->answered ? l->rtt * 3 / 2 : LIVENESS_FIRST_NS;
	return wait > LIVENESS_RETRY_NS ? wait : LIVENESS_RETRY_NS;
}

/* Rounds are aligned, so that one wake-up serves many nodes. */
static int64_t probe_at(const struct liveness *l)
{
	if (!l->sent_at)
		return 0;
	int64_t round = l->sent_at + LIVENESS_ROUND_NS - (l->sent_at + l->phase) % LIVENESS_ROUND_NS;
	if (!l->unanswered || l->unanswered == LIVENESS_TRIES || l->silent)
		return round;
	int64_t overdue = l->first_at + patience(l), retry = l->sent_at + LIVENESS_RETRY_NS;
	if (retry < overdue)
		retry = overdue;
	return retry < round ? retry : round;
}

static int64_t verdict_at(const struct liveness *l)
{
	bool open = l->unanswered == LIVENESS_TRIES && (!l->silent || l->answers_at);
	return open ? l->tried_at + patience(l) : INT64_MAX;
}

int64_t liveness_due(const struct liveness *l)
{
	int64_t probe = probe_at(l), verdict = verdict_at(l);
	return probe < verdict ? probe : verdict;
}

static void fall_silent(struct liveness *l, int64_t now)
{
	l->answers_at = 0;
	if (l->silent)
		return;
	l->silent = true;
	if (!l->hold || now - l->back_at > LIVENESS_RELAPSE_NS)
		l->hold = LIVENESS_HOLD_NS;
	else if (l->hold < LIVENESS_HOLD_MAX_NS)
		l->hold *= 2;
}

bool liveness_step(struct liveness *l, int64_t now)
{
	int64_t verdict = verdict_at(l);
	/* If the whole machine stood still, its kernel has not yet received the answers: one more probe decides. */
	if (now - LIVENESS_RETRY_NS > verdict && !l->excused) {
		l->excused = true;
		l->unanswered--;
		return true;
	}
	if (now >= verdict)
		fall_silent(l, now);
	return now >= probe_at(l);
}

void liveness_sent(struct liveness *l, int64_t now, bool counts)
{
	l->sent_at = now;
	if (counts && l->silent && !l->lost)
		l->lost = ++l->rounds >= LIVENESS_LOST_NS / LIVENESS_ROUND_NS;
	if (!counts || l->unanswered == LIVENESS_TRIES)
		return;
	if (!l->unanswered++)
		l->first_at = now;
	l->tried_at = now;
}

void liveness_heard(struct liveness *l, int64_t now, int64_t rtt)
{
	l->rtt = l->answered ? l->rtt + (rtt - l->rtt) / 8 : rtt;
	if (!l->answered) /* it has only just come up */
		l->hold = 0;
	l->answered = true;
	l->unanswered = l->rounds = 0;
	l->excused = false;
	if (!l->silent)
		return;
	if (!l->answers_at)
		l->answers_at = now;
	if (now - l->answers_at < l->hold)
		return;
	l->silent = l->lost = false;
	l->answers_at = 0;
	l->back_at = now;
}

void liveness_rest(struct liveness *l)
{
	*l = (struct liveness){ .phase = l->phase, .answered = l->answered, .rtt = l->rtt };
}
