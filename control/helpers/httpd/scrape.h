/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: parses the requests that come to --metrics-addr. Pure. */
#pragma once

#include <stddef.h>

enum scrape_what { SCRAPE_BAD, SCRAPE_UNKNOWN, SCRAPE_METRICS, SCRAPE_HEALTH, SCRAPE_PORT };
struct scrape_request {
	enum scrape_what what;
	bool head;     /* HEAD: no body in the answer */
	unsigned port; /* SCRAPE_PORT */
};
/* 1: out is set. 0: the request is incomplete. Reads only the request line. */
int scrape_parse(const char *p, size_t n, struct scrape_request *out);
