/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/webhooks/webhooks.h"

#include "base/os/confine.h"
#include "control/features/door/helpers/webhooks/request.h"
#include "control/helpers/httpd/server.h"

static const char *refusal_text(unsigned status)
{
	switch (status) {
	case 404:
		return "page not found";
	case 405:
		return "a webhook needs the method POST";
	case 413:
		return "request body is larger than 16 MiB";
	default:
		return "the request is malformed, or its headers are too long";
	}
}

static void feed(void *request, const char *p, size_t n, struct httpd_reply *out)
{
	struct webhook_request *r = request;
	struct webhook_question q;

	unsigned status = webhook_request_feed(r, p, n, &q);
	if (status == 200) {
		httpd_ask(&q, sizeof(q), &r->body, out);
	} else if (status) {
		out->status = status;
		out->drain = r->http.state != HP_DONE; /* HAProxy may not read the answer if it cannot send the rest. */
		buf_printf(&out->body, "{\"message\":\"%s\"}\n", refusal_text(status));
	}
}

static void fini(void *request)
{
	webhook_request_fini(request);
}

int webhooks_main(void)
{
	return httpd_main(&(struct httpd_site){ .name = WEBHOOKS_PROGRAM,
	                                        .user = CONFINE_WEBHOOKS,
	                                        .content_type = "application/json",
	                                        .request_bytes = sizeof(struct webhook_request),
	                                        .feed = feed,
	                                        .fini = fini });
}
