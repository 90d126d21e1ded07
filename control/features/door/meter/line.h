/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the line that the proxy writes when a request has ended, and how it is read.
 * Rules: a line has nothing that a client has chosen, except in the fields of access.h.
 * Pure:  no state.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/core/id.h"
#include "base/spec/routes/route.h"

/*
 * HAProxy's log-format for a request. name gives the host of the route as its label has it, such as *.example.com; a
 * port or a path may follow, and "-" means no route. For a request between tasks it gives DOOR_CALLER and the name of the
 * caller's service, or DOOR_NO_CALLER. service gives a word that begins with the id of the service that was to answer,
 * perhaps after a "-"; any other word means that the proxy has answered by itself. The server, the termination state and
 * gRPC's status end that word, where older daemons ignore them. server begins with the id of the task, perhaps after a "-".
 */
#define DOOR_LINE_REQUEST(name, service, server)                                                                       \
	"%ST %Tw %Tc %Tr %Ta " name " " service "/" server "!%ts/%[var(txn.grpc,-)]"
#define DOOR_CALLER "@"
#define DOOR_NO_CALLER DOOR_CALLER "-"
/* A call that fails before its first message has the status among its headers. HAProxy cannot read trailers. */
#define DOOR_LINE_GRPC_RULE "set-var(txn.grpc) res.hdr_val(grpc-status)"
/* The same for a connection whose TLS is passed through. */
#define DOOR_LINE_PASSED(name, service) "1 -1 -1 -1 -1 " name " " service
#define DOOR_LINE_MAX 4000 /* bytes; HAProxy cuts longer ones. A pipe keeps a write of this size whole */

/* Besides the status codes of HTTP. */
#define DOOR_CODE_NONE 0   /* the client has left before an answer */
#define DOOR_CODE_PASSED 1 /* a connection whose TLS was passed through */

#define DOOR_GRPC_UNAVAILABLE 14

/* The side that HAProxy blames for an answer of HTTP/1 that has broken off after the status 200. */
enum door_abort { DOOR_ABORT_NONE, DOOR_ABORT_TASK, DOOR_ABORT_CLIENT };

struct door_line {
	uint32_t code;
	uint32_t grpc;  /* the status of a failed gRPC call; 0: none was seen */
	bool forwarded; /* the proxy has called a task, or tried to */
	bool answered;  /* the status is a task's */
	enum door_abort abort;
	uint32_t ms;                  /* of a forwarded one: until the answer's headers came, or the request failed */
	char name[DOOR_HOST_MAX + 1]; /* empty: no route has the request's host */
	service_id service;           /* empty: none was chosen */
	task_id task;                 /* the last one that was tried; empty: none */
	const char *more;             /* the fields of access.h; borrowed from the text */
	size_t more_len;
};
/* text has no newline. False: it is no such line. */
bool door_line_parse(const char *text, size_t n, struct door_line *out);
/* Has the service failed, and not the client? That is 5xx, or a status of gRPC that stands for one. */
bool door_line_failed(const struct door_line *l);
/* "UNAVAILABLE" for 14. */
const char *door_grpc_text(uint32_t status);
