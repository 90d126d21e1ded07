/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/state.h"

#include <sys/param.h>

#define QUIET_NS (45 * NS_PER_SEC) /* This is less than a finding must last to be posted. */
#define BURST_NS (10 * NS_PER_SEC)

struct why_decision why_decide(const struct why_seen *seen)
{
	bool has_success = seen->success_ns && !seen->by_earlier;

	/* 1. Its clients fail. */
	if (seen->clients_fail)
		return (struct why_decision){ STATE_FAILING, RULE_CLIENTS_FAIL };

	/* 2. An error keeps it from its work. */
	if (seen->has_error)
		return (struct why_decision){ STATE_FAILING, RULE_ERROR };

	/* 3. Its own work fails, and no status shows that its clients do without that. */
	if (seen->work_fails && !(has_success && seen->by_status))
		return (struct why_decision){ STATE_FAILING, RULE_WORK_FAILS };

	/* 4. No task runs. */
	if (!seen->has_tasks)
		return (struct why_decision){ STATE_UNKNOWN, RULE_NO_TASK };

	/* 5. Its present tasks have had no success. */
	if (!has_success)
		return (struct why_decision){ STATE_UNKNOWN, RULE_NO_SUCCESS };

	/* 6. A failure has followed the last success, or other requests fail. */
	if (seen->others_fail || (seen->failure_ns && seen->failure_ns < seen->success_ns))
		return (struct why_decision){ STATE_UNKNOWN, RULE_FAILED_SINCE };

	/* 7. The last thing that was seen is a success. */
	return (struct why_decision){ STATE_SERVING, RULE_SUCCESS };
}

/* Programs and TCP commonly double their pause after each failure. */
bool why_recurs(struct why_failures f)
{
	if (f.count < WHY_FAILURES_MIN || f.last_ns > WHY_PAUSE_MAX_NS)
		return false;
	return f.last_ns <= QUIET_NS || (f.last_ns - QUIET_NS) / 2 <= f.pause_ns;
}

/* The longest pause is left out, so that two bursts do not pass for one long failure. */
struct why_failures why_merge_burst(struct why_failures f)
{
	int64_t span_ns = MAX(f.first_ns, 0) - MAX(f.last_ns, 0);
	if (span_ns < BURST_NS || span_ns - BURST_NS < f.pause_ns)
		f.count = MIN(f.count, 1);
	return f;
}
