/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/autoscale/sleep.h"

#include <stdio.h>
#include <sys/param.h>

#define START_MAX (600 * NS_PER_SEC) /* a task may need so long to start, whatever `idle` is */

static bool wakes(const struct autoscale_now *in, int64_t since, int64_t called, struct autoscale_choice *out)
{
	if (called <= since)
		return false;
	out->target = in->floor ? in->floor : 1;
	snprintf(out->why, sizeof(out->why), "woken by a client");
	return true;
}

bool sleep_choose(const struct autoscale_now *in, int64_t since, int64_t called, struct autoscale_choice *out)
{
	*out = (struct autoscale_choice){ .target = in->target, .again = INT64_MAX };
	if (in->want.min)
		return false;
	if (!in->target)
		return wakes(in, since, called, out);
	int64_t quiet = MIN(in->now - since, in->now - called);
	uint64_t tasks = 0;
	for (size_t i = 0; i < in->n; i++) {
		if (in->now - in->loads[i].at > AUTOSCALE_FRESH)
			continue;
		tasks += in->loads[i].load.tasks;
		const struct wire_load *load = &in->loads[i].load;
		quiet = MIN(quiet, load->in_use ? 0 : (int64_t)load->quiet_ns + in->now - in->loads[i].at);
	}
	if (in->floor || in->updating || tasks < in->running)
		return false;
	int64_t idle = !in->running && in->want.idle < START_MAX ? START_MAX : in->want.idle;
	if (quiet < idle) {
		out->again = in->now + idle - quiet;
		return false;
	}
	char text[CLOCK_TEXT_MAX];
	out->target = 0;
	snprintf(out->why, sizeof(out->why), "asleep: no client for %s", duration_format(idle, text));
	return true;
}
