/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   paces every loop of meshctl that asks until something has happened, and decides which failures it waits out.
 * Rule:   "not found" is an answer about the object, so it is left to the loop. Any other failure may come from
 *         an election or from a daemon that restarts. It is waited out until requests have failed for a minute on end,
 *         but not beyond the loop's deadline. The command then reports the last failure.
 *         Only MESH_E_TLS is final: a certificate of one side is of no use.
 *         A loop that waits for a failure to end, as for a machine that boots, needs only the deadline.
 * Writes: only a request that is safe to repeat belongs in the loop. The one that begins the work comes before it.
 * Thread: any. A poller lives on the stack of its loop:
 *
 *         for (;; poller_sleep(&poller)) {
 *                 int rc = api_get(...);
 *                 if (poller_retries(&poller, rc, err))
 *                         continue;
 *                 if (rc || is_done(...) || poller_expired(&poller))
 *                         return rc;
 *         }
 */
#pragma once

#include "base/os/clock.h"

#define POLLER_PATIENCE_NS (60 * NS_PER_SEC)

struct poller {
	int64_t interval_ns;
	int64_t deadline_ns;     /* This is a time of clock_mono_ns. A loop without a deadline leaves it 0. */
	int64_t patience_ns;     /* A loop that expects an outage longer than POLLER_PATIENCE_NS sets this. */
	bool needs_first_answer; /* Only the first answer tells whether to wait, so a failure before it is final. */

	/* The poller keeps these. */
	bool answered;
	int64_t failing_since_ns;
};

/* Returns the deadline that lies timeout_ns ahead. A huge timeout does not overflow. */
int64_t poller_deadline(int64_t timeout_ns);
/* Sleeps for the interval, and at least a second while requests fail. A signal with a handler ends the sleep. */
void poller_sleep(const struct poller *p);
bool poller_expired(const struct poller *p);
/* Takes the result of every round. If it is a failure to wait out, clears err (may be NULL) and returns true. */
[[nodiscard]] bool poller_retries(struct poller *p, int rc, struct mesh_err *err);
