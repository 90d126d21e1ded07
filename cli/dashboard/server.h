/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the dashboard's HTTP server. The only file of cli/ that uses libmicrohttpd.
 * Life:   it runs until the process ends. A handler answers exactly once, before it returns.
 * Thread: each connection has one, so handlers may block. So has each WebSocket.
 */
#pragma once

#include <jansson.h>
#include <sys/socket.h>

#include "base/core/buf.h"

struct request {
	const char *method;
	char *target; /* path and query as they were sent */
	struct buf body;
	struct MHD_Connection *conn;
	const char *set_cookie; /* a header of the answer, borrowed; may be NULL */
	bool admitted, answered;
};
struct server_ops {
	/* The head is there. Returns how many bytes the body may have, or answers. */
	size_t (*admit)(void *arg, struct request *r);
	void (*handle)(void *arg, struct request *r);
};
/* Takes fd, a listening socket. cert and key: PEM, or NULL without TLS; borrowed like ops and arg. */
[[nodiscard]] int server_start(int fd, const char *cert, const char *key, const struct server_ops *ops, void *arg,
                               struct mesh_err *err);

/* NULL when absent. */
const char *request_header(const struct request *r, const char *name);
const char *request_cookie(const struct request *r, const char *name);
const struct sockaddr *request_peer(const struct request *r);

/* Copies the bytes. */
void request_reply(struct request *r, unsigned status, const char *type, const void *p, size_t n);
/* Takes body. */
void request_reply_json(struct request *r, unsigned status, json_t *body);
/* {"message": ...}, with the status that belongs to code. */
void request_fail(struct request *r, int code, const struct mesh_err *err);
/* The text as a JSON string, with what is not UTF-8 escaped. */
json_t *json_of_text(const char *p, size_t n);

/* Runs on a thread of its own, and frees arg. fd blocks, and is closed afterwards. early: received already. */
typedef void (*websocket_fn)(void *arg, int fd, const struct buf *early);
/* Answers a request for a WebSocket. arg is from malloc; it is freed if the client leaves before fn is called. */
void request_websocket(struct request *r, websocket_fn fn, void *arg);
