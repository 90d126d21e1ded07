/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how far a task's log has been read, so that a second reading omits no line and repeats none. Pure. */
#pragma once

#include <stdint.h>

/* A line that begins so is the manager's, and has no position in the task's log. */
#define LOG_NOTICE "(lines of this log "

struct log_position {
	int64_t time_ns; /* of the last line; before the first, the time from which lines are wanted */
	uint64_t count;  /* lines with that time: those of one write share it */
	uint64_t skip;
	bool tail; /* the first line may be from the middle of a write */
	bool rewound;
};

/* The log is read again, from time_ns or earlier. */
void log_position_rewind(struct log_position *p);
/* Takes the next line. False: the reader has had it. */
bool log_position_advance(struct log_position *p, int64_t time_ns);
