/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads the logs of containers for clients, and follows them with inotify. */
#pragma once

#include "control/agent/core/callback.h"

struct agent_log_opts {
	bool out, err, follow;
	int64_t since, until; /* ns, 0 = open */
	int64_t tail;         /* lines, -1 = all */
};
struct agent_log; /* a running read */
struct agent_log_line {
	int stream; /* 1 stdout, 2 stderr */
	int64_t time_ns;
	const char *text; /* without its newline */
	size_t n;
	bool open; /* no newline: the task ended within the line, or it is long and continues in the next */
};
/* Return false to pause (agent_log_resume). */
typedef bool (*agent_log_fn)(void *arg, const struct agent_log_line *l);
/* Calls done once: code 0 at the end of the log (with follow: when the container has ended), or an error. */
struct agent_log *agent_log_open(struct agent *a, const char *task, const struct agent_log_opts *o, agent_log_fn fn,
                                 agent_done_fn done, void *arg);
void agent_log_resume(struct agent_log *l);
void agent_log_close(struct agent_log *l);

/* t has ended: readers that follow its log read the rest, and so does its sender. */
void agent_logs_kick(struct agent *a, const struct atask *t);
