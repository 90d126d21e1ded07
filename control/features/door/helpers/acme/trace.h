/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads the answers of the server from what "uacme -vvv" prints. Pure. */
#pragma once

#include <stdint.h>

#define TRACE_TEXT_MAX 1024

/* Each text is printable ASCII without spaces, quotes and backslashes. */
struct trace {
	/* These four are URLs. */
	char new_nonce[TRACE_TEXT_MAX];
	char new_account[TRACE_TEXT_MAX];
	char order[TRACE_TEXT_MAX];
	char challenge[TRACE_TEXT_MAX];

	char token[TRACE_TEXT_MAX];
	char nonce[TRACE_TEXT_MAX]; /* This is the server's last nonce, which no request has used. */
};
/*
 * Reads the order at whose challenge uacme gave up.
 * Returns false if a part is missing, such as a challenge of this type.
 */
bool trace_read(const char *output, const char *type, struct trace *out);

/* A filter follows the lines of one run of uacme. It begins zeroed. */
struct trace_filter {
	enum { TRACE_MESSAGE, TRACE_HEADERS, TRACE_OTHER } part;
	int64_t asked_s; /* This is the Retry-After in the headers that are being read. */
	int64_t wait_s;  /* This is the Retry-After of the last answer if that was a refusal, and otherwise 0. */
};
/* Returns whether the line is a message, and no trace of a request. now is in seconds since 1970. */
bool trace_filter_line(struct trace_filter *f, const char *line, int64_t now);
