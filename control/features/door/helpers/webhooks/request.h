/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: parses the HTTP request of a webhook piece by piece. Pure. */
#pragma once

#include "base/net/http.h"
#include "control/helpers/httpd/messages.h"

/* A request begins zeroed. */
struct webhook_request {
	struct http_parser http;
	struct buf line, body;
	struct str_map headers;
};

/*
 * Returns 0 while the request is incomplete, and 200 when out has the question for the daemon about r->body.
 * Any other result is the status with which the request is refused.
 */
unsigned webhook_request_feed(struct webhook_request *r, const char *p, size_t n, struct webhook_question *out);
void webhook_request_fini(struct webhook_request *r);
