/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads why an order has failed from what uacme wrote, which includes the text of the ACME server. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/core/cause.h"

struct failure {
	char text[4000]; /* one line of printable ASCII, never empty */
	enum cause cause;
	int64_t retry_at; /* the time that the server has named in its message, ns since 1970; else 0 */
	int64_t wait_ns;  /* what it has asked for by Retry-After; else 0 */
};
void failure_read(const char *words, struct failure *out);
