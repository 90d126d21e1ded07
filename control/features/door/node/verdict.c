/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/verdict.h"

/* Replacements back off: a process at its limit of connections is idle too, and each successor takes as much memory. */
#define BACKOFF_MIN_POLLS 8
#define BACKOFF_MAX_POLLS 512

static void take_answer(struct door_verdict *v)
{
	*v = (struct door_verdict){ .serves = true, .backoff = v->backoff, .wait = v->wait, .steady = v->steady + 1 };
	if (v->steady >= BACKOFF_MAX_POLLS)
		v->backoff = 0;
}

static void note_replacement(struct door_verdict *v)
{
	if (!v->backoff)
		v->backoff = BACKOFF_MIN_POLLS;
	else if (v->backoff < BACKOFF_MAX_POLLS)
		v->backoff *= 2;

	v->wait = v->backoff;
	v->missed = 0;
	v->idle = 0;
}

bool door_verdict_update(struct door_verdict *v, enum door_sign sign)
{
	if (v->wait)
		v->wait--;
	if (sign == DOOR_SIGN_ANSWER) {
		take_answer(v);
		return false;
	}

	v->steady = 0;
	v->missed++;
	v->idle = sign == DOOR_SIGN_IDLE ? v->idle + 1 : 0;

	bool hangs = v->idle >= VERDICT_SILENT_POLLS;
	bool broken = hangs || sign == DOOR_SIGN_ABSENT;
	bool starting = !v->serves && !broken;
	unsigned limit = starting ? VERDICT_START_POLLS : VERDICT_SILENT_POLLS;
	if (v->missed < limit)
		return false;

	v->serves = false;
	v->silent = true;
	if (broken)
		v->certain = true;

	bool busy_too_long = sign == DOOR_SIGN_BUSY && v->missed >= VERDICT_BUSY_POLLS;
	bool replace = !v->wait && (hangs || busy_too_long);
	if (replace)
		note_replacement(v);
	return replace;
}

void door_verdict_reset_backoff(struct door_verdict *v)
{
	v->backoff = v->wait = 0;
}
