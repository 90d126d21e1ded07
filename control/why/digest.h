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
	struct why_task *facts;       /* The digest fills its log and errors. */
	enum why_trace trace;         /* This kind of stack trace is being read. */
	size_t lines_since_trace;     /* The count stops at the length of the longest message. */
	bool skip_frames;             /* The trace has no error, or the error has its place already. */
	char place[WHY_LINE_MAX + 1]; /* A Python trace has its error last, so its place waits here. */
};

/* Reads a line that was written age_ns before the task's end, or before now if the task runs. */
void why_digest_line(struct why_digest *d, const char *text, size_t n, int64_t age_ns);
/* Returns whether the line has a word that no report of a success has. */
bool why_is_surely_error(const char *line);
