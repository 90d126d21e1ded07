/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decides whether a service is serving, failing or unknown, for why, the notices and the dashboard.
 *       docs/operations/why.md has the same numbered list. Pure.
 */
#pragma once

#include "base/os/clock.h"

enum why_state : int { STATE_NONE, STATE_SERVING, STATE_FAILING, STATE_UNKNOWN, STATE_MAX };

/* What was seen of one service. An age is 0 if nothing of its kind was seen. */
struct why_seen {
	bool clients_fail; /* Its clients fail and that recurs, or their data waits unread. */
	bool has_error;    /* Another finding about its work is an error. */
	bool work_fails;   /* Its own calls fail or it logs errors, and that recurs. */
	bool has_tasks;    /* A task runs, or the job has completed. */
	bool by_status;    /* A proxy has seen the status of the last success, which therefore was no error page. */
	bool by_earlier;   /* The last success was that of a task that no longer runs. */
	bool others_fail;  /* Most requests of the last minute have failed, or the last ones of one name. */
	int64_t success_ns, failure_ns;
};

/* The numbers are those of the list. */
enum why_rule {
	RULE_CLIENTS_FAIL = 1,
	RULE_ERROR,
	RULE_WORK_FAILS,
	RULE_NO_TASK,
	RULE_NO_SUCCESS,
	RULE_FAILED_SINCE,
	RULE_SUCCESS,
};

struct why_decision {
	enum why_state state;
	enum why_rule rule;
};

struct why_decision why_decide(const struct why_seen *seen);

/* Failures in a row. The ages are those of the first and the last one, and the pause is the longest between two. */
struct why_failures {
	uint64_t count;
	int64_t first_ns, last_ns, pause_ns;
};

/* This is the only test of whether failures of any kind are an alarm. It needs no first_ns. */
bool why_recurs(struct why_failures f);
/* Healthy programs have bursts of unanswered clients, logged errors and throttling. Such a burst is one failure. */
struct why_failures why_merge_burst(struct why_failures f);

#define WHY_FAILURES_MIN 3
/* A client that gives up does not count if its task has answered another one within this time before, or since. */
#define WHY_ANSWERS_OTHERS_NS (60 * NS_PER_SEC)
/* Data that has waited unread for so long is a failure. */
#define WHY_UNREAD_NS (60 * NS_PER_SEC)
/* Failures that are further apart do not belong together, and older ones are not mentioned. */
#define WHY_PAUSE_MAX_NS (600 * NS_PER_SEC)
