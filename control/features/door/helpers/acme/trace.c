/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/acme/trace.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

/* uacme prints each answer of the server anew, with one member on each line and four spaces for each level. */
#define DOCUMENT ", json=\n"
#define MEMBER(name) "\n    \"" name "\": \""
#define CHALLENGE_MEMBER(name) "\n            \"" name "\": \""
#define CHALLENGE_END "\n        }"

/* Copies the word that follows key, if that is between from and end. JSON may spell a slash with a backslash. */
static bool word_after(const char *from, const char *end, const char *key, char out[TRACE_TEXT_MAX])
{
	const char *p = memmem(from, (size_t)(end - from), key, strlen(key));
	if (!p)
		return false;

	size_t n = 0;
	for (p += strlen(key); *p > ' ' && *p <= '~' && *p != '"'; p++) {
		if (n == TRACE_TEXT_MAX - 1)
			return false;
		if (*p == '\\') {
			p++;
			if (*p != '/')
				return false;
		}
		out[n++] = *p;
	}

	out[n] = '\0';
	return n > 0;
}

/* Returns the end of the text if it has no such key. */
static const char *last_of(const char *text, const char *key)
{
	const char *last = text + strlen(text);
	for (const char *p = strcasestr(text, key); p; p = strcasestr(p + 1, key))
		last = p;
	return last;
}

static bool read_challenge(const char *from, const char *type, struct trace *out)
{
	for (;;) {
		const char *end = strstr(from, CHALLENGE_END);
		if (!end)
			return false;

		char found[TRACE_TEXT_MAX];
		if (word_after(from, end, CHALLENGE_MEMBER("type"), found) && !strcmp(found, type))
			return word_after(from, end, CHALLENGE_MEMBER("url"), out->challenge) &&
			       word_after(from, end, CHALLENGE_MEMBER("token"), out->token);
		from = end + 1;
	}
}

bool trace_read(const char *output, const char *type, struct trace *out)
{
	const char *end = output + strlen(output);
	return word_after(output, end, MEMBER("newNonce"), out->new_nonce) &&
	       word_after(output, end, MEMBER("newAccount"), out->new_account) &&
	       word_after(output, end, "order location: ", out->order) &&
	       word_after(last_of(output, "\nreplay-nonce: "), end, ": ", out->nonce) &&
	       read_challenge(last_of(output, DOCUMENT), type, out);
}

/* ---- messages ---- */

#define WAIT_MAX_S (366 * 24 * 3600)

/* Returns the rest of the text, or NULL if it has another beginning. */
static const char *after_prefix(const char *text, const char *start)
{
	return strncasecmp(text, start, strlen(start)) ? NULL : text + strlen(start);
}

/* Retry-After has a number of seconds, or a date (RFC 9110, 10.2.3). */
static int64_t seconds_of(const char *value, int64_t now)
{
	struct tm date = { 0 };
	int64_t seconds;
	if (strptime(value, " %a, %d %b %Y %T GMT", &date))
		seconds = timegm(&date) - now;
	else
		seconds = strtoll(value, NULL, 10);

	if (seconds < 0)
		return 0;
	return seconds < WAIT_MAX_S ? seconds : WAIT_MAX_S;
}

/* Notes which part of the output begins. text is what follows the program's name. */
static void begin_part(struct trace_filter *f, const char *text)
{
	const char *call = after_prefix(text, "acme_get: ") ?: after_prefix(text, "acme_post: ");
	if (!call) {
		f->part = TRACE_MESSAGE;
		return;
	}

	const char *status = after_prefix(call, "return code ");
	if (status) {
		bool refused = *status >= '4';
		*f = (struct trace_filter){ .part = TRACE_OTHER, .wait_s = refused ? f->asked_s : 0 };
	} else if (after_prefix(call, "HTTP headers")) {
		*f = (struct trace_filter){ .part = TRACE_HEADERS };
	} else if (after_prefix(call, "url=") || after_prefix(call, "HTTP body")) {
		f->part = TRACE_OTHER;
	} else {
		f->part = TRACE_MESSAGE;
	}
}

/* A message and a trace begin with the program's name, and may go on for more lines. */
bool trace_filter_line(struct trace_filter *f, const char *line, int64_t now)
{
	const char *text = after_prefix(line, "uacme: ");
	if (text) {
		begin_part(f, text);
		if (after_prefix(text, "eab_encode: payload="))
			return false;
	} else if (f->part == TRACE_HEADERS) {
		const char *value = after_prefix(line, "retry-after:");
		if (value)
			f->asked_s = seconds_of(value, now);
	}

	return f->part == TRACE_MESSAGE;
}
