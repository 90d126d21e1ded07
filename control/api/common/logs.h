/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   sends logs to a client: of tasks on any node (managers), or of one container of this node.
 * Format: one frame a line, [1|2|3,0,0,0,length big endian] and "[time ][details ]text\n"; with a terminal the payload
 *         alone. Stream 3 carries an error that ended the reading.
 */
#pragma once

#include "control/agent/task/log.h"
#include "control/agent/task/view.h"
#include "control/api/common/handler.h"

struct log_request {
	struct agent_log_opts opts;
	bool timestamps, details, tty;
	bool masked; /* its user is read-only, so the details have no chosen variables and labels */
	char service[MESH_ID_LEN +
	             1]; /* a followed service: tasks that start later are added; "": only the given tasks */
};
/* Reads the query's parameters. MESH_E_INVALID. */
[[nodiscard]] int log_request_parse(struct req *r, struct log_request *out, struct mesh_err *err);
/* Answers r with the log of this node's container. */
void logs_of_container(struct req *r, const struct log_request *q, const struct agent_container *c);
/*
 * Appends the variables and labels that the task's log options "env" and "labels" name, escaped as in a URL:
 * "LEVEL=info,team=a%20b". The details of each line begin with them. Pure.
 */
void log_chosen(struct buf *out, const struct md_task *t);
/* Appends one line to out, as the client gets it. Pure. */
void log_line_format(struct buf *out, const struct log_request *q, const struct api_log_line *l);
