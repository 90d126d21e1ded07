/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/restart.h"

int64_t again_after(const struct md_attachment_spec *s, const struct again_exit *e)
{
	bool more = !s->again_max || e->restarts < s->again_max;
	bool failed = e->code != 0 && !e->rebooted;
	if (s->again == MD_AGAIN_NO || e->stopped || !e->ran || (s->again == MD_AGAIN_ON_FAILURE && !(failed && more)))
		return -1;
	if (!e->waited_ms || e->ran_ms >= AGAIN_WELL_MS)
		return AGAIN_FIRST_MS;
	return e->waited_ms * 2 < AGAIN_MAX_MS ? e->waited_ms * 2 : AGAIN_MAX_MS;
}

bool again_at_start(const struct md_attachment_spec *s, const struct again_exit *e)
{
	return e->ran && (s->again == MD_AGAIN_ALWAYS || (s->again == MD_AGAIN_UNLESS_STOPPED && !e->stopped));
}
