/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides when another node is probed, and whether it is silent (docs/internals/liveness.md). Pure.
 * Rule:  a node is silent when LIVENESS_TRIES probes in a row are unanswered. Time alone proves nothing, because the
 *        prober itself may not have run.
 * Units: nanoseconds of a monotonic clock.
 */
#pragma once

#include "base/os/clock.h"

#define LIVENESS_ROUND_NS (100 * NS_PER_MS) /* between probes */
#define LIVENESS_RETRY_NS (30 * NS_PER_MS)  /* the same when an answer is overdue; also the least wait for one */
#define LIVENESS_FIRST_NS (1 * NS_PER_SEC)  /* wait for an answer while the round trip is unknown */
#define LIVENESS_TRIES 5
#define LIVENESS_HOLD_NS                                                                                               \
	(500 * NS_PER_MS) /* a silent node must answer for so long, and twice as long after each relapse */
#define LIVENESS_HOLD_MAX_NS (8 * NS_PER_SEC)
#define LIVENESS_RELAPSE_NS (30 * NS_PER_SEC)
#define LIVENESS_LOST_NS (6 * NS_PER_SEC) /* nothing that cannot be undone follows from a shorter silence */

/* All zero: a node that has never been probed. */
struct liveness {
	int64_t phase; /* the caller's: rounds begin at this offset */
	bool answered; /* ever */
	bool silent;
	bool lost;           /* it is silent, and no probe of LIVENESS_LOST_NS was answered */
	unsigned rounds;     /* unanswered probes since it fell silent or last answered */
	bool excused;        /* a verdict was put off, because the prober ran late */
	unsigned unanswered; /* probes since the last answer, up to LIVENESS_TRIES */
	int64_t sent_at;     /* of the last probe */
	int64_t first_at;    /* of the first unanswered probe */
	int64_t tried_at;    /* of the last one that counts in unanswered */
	int64_t rtt;         /* smoothed */
	int64_t answers_at;  /* since when a silent node answers again; 0: it does not */
	int64_t back_at;     /* when its last silence ended */
	int64_t hold;
};

/* When to call liveness_step(). */
int64_t liveness_due(const struct liveness *l);
/* All answers that arrived before now must have been passed to liveness_heard(). True: send a probe. */
bool liveness_step(struct liveness *l, int64_t now);
/* now: after the probe has left. counts: false if its loss would say nothing about the node. */
void liveness_sent(struct liveness *l, int64_t now, bool counts);
void liveness_heard(struct liveness *l, int64_t now, int64_t rtt);
/* Nobody probes the node for a while: forgets all but its round trip. */
void liveness_rest(struct liveness *l);
