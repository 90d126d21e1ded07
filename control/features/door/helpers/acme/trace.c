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
	size_t n = 0;
	if (!p)
		return false;
	for (p += strlen(key); *p > ' ' && *p <= '~' && *p != '"'; p++) {
		if (n == TRACE_TEXT_MAX - 1 || (*p == '\\' && *++p != '/'))
			return false;
		out[n++] = *p;
	}
	out[n] = '\0';
	return n;
}

/* Returns the end of the text if it has no such key. */
static const char *last_of(const char *text, const char *key)
{
	const char *last = text + strlen(text);
	for (const char *p = text; (p = strcasestr(p, key)); p++)
		last = p;
	return last;
}

static bool read_challenge(const char *from, const char *type, struct trace *out)
{
	char found[TRACE_TEXT_MAX];
	for (const char *end; (end = strstr(from, CHALLENGE_END)); from = end + 1)
		if (word_after(from, end, CHALLENGE_MEMBER("type"), found) && !strcmp(found, type))
			return word_after(from, end, CHALLENGE_MEMBER("url"), out->challenge) &&
			       word_after(from, end, CHALLENGE_MEMBER("token"), out->token);
	return false;
}

bool trace_read(const char *words, const char *type, struct trace *out)
{
	const char *end = words + strlen(words);
	return word_after(words, end, MEMBER("newNonce"), out->new_nonce) &&
	       word_after(words, end, MEMBER("newAccount"), out->new_account) &&
	       word_after(words, end, "order location: ", out->order) &&
	       word_after(last_of(words, "\nreplay-nonce: "), end, ": ", out->nonce) &&
	       read_challenge(last_of(words, DOCUMENT), type, out);
}

/* ---- messages ---- */

#define WAIT_MAX_S (366 * 24 * 3600)

/* Returns the rest of the text, or NULL if it has another beginning. */
static const char *behind(const char *text, const char *start)
{
	return strncasecmp(text, start, strlen(start)) ? NULL : text + strlen(start);
}

/* Retry-After has a number of seconds, or a date (RFC 9110, 10.2.3). */
static int64_t seconds_of(const char *value, int64_t now)
{
	struct tm date = { 0 };
	int64_t seconds =
		strptime(value, " %a, %d %b %Y %T GMT", &date) ? timegm(&date) - now : strtoll(value, NULL, 10);
	return seconds < 0 ? 0 : seconds < WAIT_MAX_S ? seconds : WAIT_MAX_S;
}

/* A message and a trace begin with the program's name, and may go on for more lines. */
bool trace_filter_line(struct trace_filter *f, const char *line, int64_t now)
{
	const char *text = behind(line, "uacme: "), *value;
	const char *call = text ? behind(text, "acme_get: ") ?: behind(text, "acme_post: ") : NULL;
	if (!text) {
		if (f->part == TRACE_HEADERS && (value = behind(line, "retry-after:")))
			f->asked_s = seconds_of(value, now);
	} else if (call && behind(call, "HTTP headers")) {
		*f = (struct trace_filter){ TRACE_HEADERS };
	} else if (call && (value = behind(call, "return code "))) {
		*f = (struct trace_filter){ TRACE_OTHER, .wait_s = *value >= '4' ? f->asked_s : 0 };
	} else {
		f->part = call && (behind(call, "url=") || behind(call, "HTTP body")) ? TRACE_OTHER : TRACE_MESSAGE;
	}
	return f->part == TRACE_MESSAGE && !(text && behind(text, "eab_encode: payload="));
}
