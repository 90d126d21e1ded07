/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  reduces a task's log, on its node, to the last lines without the frames of stack traces, and to its errors.
 *        It knows the traces of Python, Java, Node and Go. Pure.
 * Owner: a digest owns nothing; all that it keeps is in the facts.
 */
#pragma once

#include "control/why/facts.h"
#include "control/why/says.h"

enum why_trace { WHY_TRACE_NONE, WHY_TRACE_PYTHON, WHY_TRACE_AT, WHY_TRACE_GO };

struct why_digest {
	struct why_task *facts;       /* gets log and errors */
	enum why_trace trace;         /* the one that is being read */
	size_t fresh;                 /* lines of the log since the last trace */
	bool placed;                  /* no further frame of it is wanted */
	char place[WHY_LINE_MAX + 1]; /* of a Python trace, whose error comes last */
};

/* age_ns: how long before the task's end, or before now, the line was written. */
void why_digest_line(struct why_digest *d, const char *text, size_t n, int64_t age_ns);
