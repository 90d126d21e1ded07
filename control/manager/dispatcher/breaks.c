/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/dispatcher/breaks.h"

#include "base/os/clock.h"

constexpr int64_t LASTING_NS = 30 * NS_PER_SEC;
constexpr unsigned RECURRING = 5;

void breaks_session_begins(struct breaks *b, int64_t now)
{
	bool has_lasted = !b->has_begun || now - b->begun_at >= LASTING_NS;
	*b = (struct breaks){ .has_begun = true, .begun_at = now, .count = has_lasted ? 0 : b->count + 1 };
}

void breaks_session_ends_in_order(struct breaks *b)
{
	b->has_begun = false;
}

int64_t breaks_step(struct breaks *b, int64_t now)
{
	if (now - b->begun_at >= LASTING_NS)
		b->count = 0;
	return breaks_recur(b) ? b->begun_at + LASTING_NS : INT64_MAX;
}

bool breaks_recur(const struct breaks *b)
{
	return b->count >= RECURRING;
}
