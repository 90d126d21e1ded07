/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  health checks as docker counts them: a number of failures in a row (retries) makes a container unhealthy;
 *        before its first success, failures within the start period do not count.
 * Early: until the first success, probes run already after 0.5 s, 1 s, 2 s ... up to the interval, so that a container
 *        is known to be ready soon. Failures within the first interval do not count.
 * Pure:  times are ns on one clock.
 */
#pragma once

#include "control/model/objects/task.h"

enum health_verdict { HEALTH_STARTING, HEALTH_HEALTHY, HEALTH_UNHEALTHY };
struct health_count {
	int64_t interval, start_period, start_interval, retries; /* only start_period may be 0 */
	int64_t started_at;
	int64_t early;         /* delay of the next early probe, 0: no more */
	int64_t fails;         /* counted failures in a row */
	int64_t failing_since; /* when the first of these began */
	enum health_verdict verdict;
};
void health_begin(struct health_count *c, const struct md_health *h, int64_t now);
/* Delay until the next probe. */
int64_t health_wait(struct health_count *c, int64_t now);
/* The result of a probe that started at began. */
void health_result(struct health_count *c, bool ok, int64_t began);
/* What the leader is told of the latest probe, which has ended at now. */
enum md_last_check health_last_check(const struct health_count *c, int64_t now);
/* The command of a test: argv borrowed from h ("/bin/sh -c ..." for CMD-SHELL). Caller frees with strs_clear. */
void health_command(const struct md_health *h, struct str_list *argv);
