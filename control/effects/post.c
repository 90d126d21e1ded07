/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/effects/post.h"

#include <stdlib.h>
#include <sys/param.h>

#define T post
SCHEMA(SF(1, STR, "ID", id, 0),
       SF(2, STR, "URL", url, SCH_SECRET),
       SF(3, STR, "Header", header, 0),
       SF(4, STR, "Body", body, 0),
       SF(5, STR, "Refusal", refusal, 0),
       SF(6, TIME, "At", at, 0),
       SF(7, U64, "Number", number, 0),
       SF(8, U32, "Attempts", attempts, 0));
#undef T

void post_result_read(const char *output, struct post_result *out)
{
	char *rest;
	out->status = strtol(output, &rest, 10);
	out->wait_s = strtol(rest, NULL, 10);
}

/* These say that the body is at fault. Any other status may come from a proxy whose receiver is down. */
static bool refuses_body(long status)
{
	return status == 400 || status == 413 || status == 415 || status == 422;
}

bool post_is_over(const struct post *p, const struct post_result *r, int64_t now)
{
	if (!r->error)
		return true;
	if (p->attempts + 1 < POST_ATTEMPTS)
		return false;
	return refuses_body(r->status) || now - p->at > POST_AGE_MAX_NS;
}

int64_t post_delay_ns(const struct post *p, const struct post_result *r)
{
	if (!r->error)
		return POST_SPACING_NS;

	int64_t backoff = MIN(NS_PER_SEC << 2 * MIN(p->attempts, POST_ATTEMPTS), POST_DELAY_MAX_NS);
	int64_t asked = MIN(MAX(r->wait_s, 0), POST_WAIT_MAX_NS / NS_PER_SEC) * NS_PER_SEC;
	return MAX(backoff, asked);
}
