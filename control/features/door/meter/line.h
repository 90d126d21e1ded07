/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the line that the proxy writes when a request has ended, and how it is read.
 * Rules: a line has nothing that a client has chosen, except in the fields of access.h.
 * Pure:  no state.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/id.h"
#include "base/spec/routes/route.h"
#include "dataplane/state/proxied.h"

/*
 * This is HAProxy's log-format for a request. Each argument is a piece of such a format.
 * - name gives the host of the route as its label has it, such as *.example.com. A port or a path may follow, and "-"
 *   means no route. Between tasks it gives DOOR_CALLER and the name of the caller's service, or DOOR_NO_CALLER.
 * - service gives a word that begins with the id of the service that was to answer, perhaps after a "-". Any other
 *   word means that the proxy has answered by itself.
 * - server gives a word that begins with the id of the task, perhaps after a "-".
 * The server, the termination state and gRPC's status are appended to the service's word.
 */
#define DOOR_LINE_REQUEST(name, service, server)                                                                       \
	"%ST %Tw %Tc %Tr %Ta " name " " service "/" server "!%ts/%[var(txn.grpc,-)]"
/* This follows the line of a request between tasks. It gives the caller's address, the virtual IP and its port. */
#define DOOR_LINE_ENDS " %ci %fi %fp"
#define DOOR_CALLER "@"
#define DOOR_NO_CALLER DOOR_CALLER "-"
/* A call that fails before its first message has the status among its headers. HAProxy cannot read trailers. */
#define DOOR_LINE_GRPC_RULE "set-var(txn.grpc) res.hdr_val(grpc-status)"
/* This is the log-format for a connection whose TLS is passed through. */
#define DOOR_LINE_PASSED(name, service) "1 -1 -1 -1 -1 " name " " service
#define DOOR_LINE_MAX 4000 /* HAProxy cuts a line after this many bytes. A pipe keeps a write of this size whole. */

/* A line has one of these codes if it has no status of HTTP. */
#define DOOR_CODE_NONE 0     /* The client has left before an answer. */
#define DOOR_CODE_PASSED 1   /* The line is about a connection whose TLS was passed through. */
#define DOOR_CODE_NOT_HTTP 2 /* Only why gets this code, for a line that has not_http. */

/* HAProxy blames one side when an answer of HTTP/1 breaks off after the status 200. */
enum door_abort { DOOR_ABORT_NONE, DOOR_ABORT_TASK, DOOR_ABORT_CLIENT };

struct door_line {
	uint32_t code;
	uint32_t grpc;  /* This is the status of a failed gRPC call, or 0. */
	bool forwarded; /* The proxy has called a task, or tried to. */
	bool answered;  /* The status comes from a task. */
	enum door_abort abort;
	bool not_http;  /* A task has sent the proxy something that is no request, such as TLS. */
	bool in_circle; /* The answer continues a circle of redirects (circles.h). The parser clears this. */
	uint32_t ms;    /* A forwarded request took this long to get its answer's headers, or to fail. */
	char name[DOOR_HOST_MAX + 1]; /* It is empty if no route has the request's host. */
	service_id service;           /* It is empty if the proxy has chosen no service. */
	task_id task;                 /* This task was tried last. It is empty if none was tried. */
	const char *more;             /* This points into the parsed text, at the fields that access.h describes. */
	size_t more_len;
};

/* Parses a line without its newline. Returns false if it is malformed. */
bool door_line_parse(const char *text, size_t n, struct door_line *out);
/* Returns whether a policy has forbidden a task's request, and then fills out. */
bool door_line_refused(const struct door_line *l, struct dp_refused *out);
/* Has the client stopped waiting for a task's answer? */
bool door_line_abandoned(const struct door_line *l);
/*
 * A request has failed if it got 5xx, a status of gRPC that stands for one, no answer, a part of one, or a redirect in a
 * circle. So has a task's call that is not HTTP. Every count of failures uses this function.
 */
bool door_line_failed(const struct door_line *l);
/* Returns the name of a status, such as "UNAVAILABLE" for 14. */
const char *door_grpc_text(uint32_t status);
