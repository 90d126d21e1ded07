/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/httpd/metrics.h"

#include <string.h>

#include "base/os/confine.h"
#include "control/helpers/httpd/scrape.h"
#include "control/helpers/httpd/server.h"

struct request {
	size_t have;
	char in[4096];
};

static void feed(void *request, const char *p, size_t n, struct httpd_reply *out)
{
	struct request *r = request;
	struct scrape_request s;
	size_t room = sizeof(r->in) - r->have, taken = n < room ? n : room;
	memcpy(r->in + r->have, p, taken);
	r->have += taken;
	if (!scrape_parse(r->in, r->have, &s) && r->have < sizeof(r->in))
		return;
	out->head = s.head;
	if (s.what == SCRAPE_BAD) {
		out->status = 400;
		buf_puts(&out->body, "GET only\n");
	} else if (s.what == SCRAPE_UNKNOWN) {
		out->status = 404;
		buf_puts(&out->body, "only /metrics, /health and /health/PORT are here\n");
	} else {
		const struct metrics_question q = { s.what == SCRAPE_METRICS ? METRICS_TEXT : METRICS_HEALTH,
			                            (uint16_t)s.port };
		httpd_ask(&q, sizeof(q), NULL, out);
	}
}

int metrics_main(void)
{
	return httpd_main(&(struct httpd_site){ .name = METRICS_PROGRAM,
	                                        .user = CONFINE_METRICS,
	                                        .content_type = "text/plain; version=0.0.4; charset=utf-8",
	                                        .timeout_ms = 10000,
	                                        .request_bytes = sizeof(struct request),
	                                        .feed = feed });
}
