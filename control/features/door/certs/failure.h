/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads why an order has failed from what uacme wrote, which includes the text of the ACME server. Pure. */
#pragma once

#include <stdint.h>

#include "base/core/cause.h"

struct failure {
	char text[4000]; /* The text is one line of printable ASCII, and never empty. */
	enum cause cause;
	int64_t retry_at; /* The server's message names this time, in ns since 1970. It is 0 if none is named. */
	int64_t wait_ns;  /* The server asks for this pause by Retry-After. It is 0 without that header. */
};

void failure_read(const char *output, struct failure *out);
/* Makes a failure of a reason that meshd has worded itself. Its words are not interpreted. */
void failure_init(const char *reason, struct failure *out);
