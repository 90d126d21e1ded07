/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: parses the HTTP request of a webhook piece by piece. Pure. */
#pragma once

#include "base/net/http.h"
#include "control/helpers/httpd/messages.h"

/* It begins as zeros. */
struct webhook_request {
	struct http_parser http;
	struct buf line, body;
	struct str_map headers;
};

/* Returns 0: it is incomplete; 200: out is the question about r->body; or the status with which it is refused. */
unsigned webhook_request_feed(struct webhook_request *r, const char *p, size_t n, struct webhook_question *out);
void webhook_request_fini(struct webhook_request *r);
