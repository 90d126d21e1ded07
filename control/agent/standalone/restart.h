/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: restart policies of standalone containers: does an ended one run again, and after which delay? Pure. */
#pragma once

#include "control/model/objects/task_spec.h"

#define AGAIN_FIRST_MS 100
#define AGAIN_MAX_MS 60000
#define AGAIN_WELL_MS 10000 /* after a run of this length the delay is AGAIN_FIRST_MS again */

struct again_exit {
	int code;
	bool ran;      /* its process was started, in this run or an earlier one */
	bool stopped;  /* by a user */
	bool rebooted; /* it ended because the machine restarted */
	uint32_t restarts, waited_ms;
	int64_t ran_ms;
};
/* Delay until the next run in ms; -1: it does not run again. */
int64_t again_after(const struct md_attachment_spec *s, const struct again_exit *e);
/*
 * Does a container run again that had ended before meshd started? "always": even if a user stopped it; "on-failure":
 * no.
 */
bool again_at_start(const struct md_attachment_spec *s, const struct again_exit *e);
