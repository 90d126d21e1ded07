/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: parses HTTP/1.1 responses piece by piece; escapes text for requests. Pure. */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"

enum http_state {
	HP_STATUS,
	HP_HEADER,
	HP_LENGTH,
	HP_CHUNK,
	HP_DATA,
	HP_DATA_END,
	HP_TRAILER,
	HP_EOF,
	HP_DONE,
	HP_TAKEN
};

/* The response parser. */
struct http_parser {
	enum http_state state;
	bool head; /* the request was HEAD: no body follows */
	int status;
	bool chunked, has_length, keep_alive;
	uint64_t left; /* bytes of body or chunk still to come */
	size_t header_bytes;
	struct buf line;
	char api_version[16], content_type[64];
	struct str_map *headers; /* gets all headers if set after http_parser_init; may be NULL */
};
void http_parser_init(struct http_parser *p, bool head);
void http_parser_fini(struct http_parser *p);
/* Parses up to n bytes and appends body bytes to body. *used: how many bytes belong to this response. */
[[nodiscard]] int http_parser_feed(struct http_parser *p, const void *in, size_t n, size_t *used, struct buf *body,
                                   struct mesh_err *err);
/* The peer has closed the connection: an error unless that is how the body ends. */
[[nodiscard]] int http_parser_eof(struct http_parser *p, struct mesh_err *err);

/* Escapes for a path segment or query value. Appends to out. */
void url_escape(struct buf *out, const char *text);
