/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads why an order has failed from what uacme wrote, which includes the text of the ACME server. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/core/cause.h"

struct failure {
	char text[4000]; /* one line of printable ASCII, never empty */
	enum cause cause;
	int64_t retry_at; /* is the time that the server's message names, in ns since 1970, or 0 */
	int64_t wait_ns;  /* is the pause that the server asks for by Retry-After, or 0 */
};

void failure_read(const char *output, struct failure *out);
/* Makes a failure of a reason that meshd has worded itself. Its words are not interpreted. */
void failure_init(const char *reason, struct failure *out);
