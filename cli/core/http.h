/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   an HTTP/1.1 client over what cli/core/dial.h connects to, with keep-alive, chunked bodies in both directions,
 *         streaming, and raw connections after "101 UPGRADED" (exec, attach).
 * Owner:  struct http owns its connection; one request at a time.
 * Thread: one. Blocks; with timeout_ms at most that long without a byte.
 * Errors: -errno of the socket; MESH_E_PROTOCOL when the peer does not speak HTTP. An error status is not an error
 *         here.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/net/http.h"

struct http_request {
	const char *method, *path; /* path with its query, already escaped */
	const char *type;          /* NULL = application/json */
	const char *body;          /* NULL = none */
	size_t body_len;
	int body_fd;            /* > 0: its contents are sent chunked, instead of body */
	void (*sent)(size_t n); /* called with the number of bytes of it sent so far; may be NULL */
	const char *headers;    /* more header lines, each ending in \r\n, or NULL */
	struct str_map *answer; /* gets the headers of the answer; may be NULL */
	bool upgrade;           /* asks for a raw connection */
	int timeout_ms;         /* 0 = wait for ever */
};

struct http {
	char *host;
	int (*dial)(void *arg, struct mesh_err *err); /* connects; NULL: cli/core/dial.h does, to host */
	void *dial_arg;
	int fd;
	struct http_parser parser;
	struct buf in;    /* received, but not parsed yet */
	struct buf ready; /* body bytes that were received with the headers */
	int timeout_ms;
	bool debug;
};
/* Copies host. The first request connects. */
struct http *http_new(const char *host);
void http_free(struct http *h);
/* Sends the request and reads the answer's headers. */
[[nodiscard]] int http_begin(struct http *h, const struct http_request *req, struct mesh_err *err);
/* Appends the next body bytes. 1: there may be more; 0: the end. */
[[nodiscard]] int http_read(struct http *h, struct buf *out, struct mesh_err *err);
/* http_begin and the whole body, at most 256 MiB. */
[[nodiscard]] int http_call(struct http *h, const struct http_request *req, int *status, struct buf *body,
                            struct mesh_err *err);
/* After an upgrade: the caller now owns the socket. early: bytes received after the headers. */
int http_take(struct http *h, struct buf *early);
