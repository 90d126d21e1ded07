/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/failure.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/features/door/helpers/acme/acme.h"

/* uacme prints a problem document (RFC 8555, 6.7) with one member on each line. */
#define TYPE "\"type\": \"urn:ietf:params:acme:error:"
#define DETAIL "\"detail\": \""
#define TYPE_MAX 40
#define PROBLEM "the server reported the following error:"

static const char *behind(const char *text, const char *start)
{
	const char *at = strcasestr(text, start);
	return at ? at + strlen(start) : NULL;
}

/* Appends up to the end of the line, or of a JSON string. */
static void append(struct failure *f, const char *from, bool json)
{
	size_t n = strlen(f->text);
	for (; *from && *from != '\n' && !(json && *from == '"') && n + 1 < sizeof(f->text); from++) {
		char c = *from;
		if (json && c == '\\' && from[1])
			c = strchr("nrt", *++from) ? ' ' : *from;
		f->text[n++] = c >= ' ' && c <= '~' ? c : '?';
	}
	f->text[n] = '\0';
}

/* A problem may have subproblems, each with a detail of its own. words: from its beginning. */
static void append_details(struct failure *f, const char *words)
{
	const char *detail = behind(words, DETAIL), *end = strstr(words, "\n}");
	append(f, detail ?: "the server gave no reason", true);
	while (detail && (detail = behind(detail, DETAIL)) && (!end || detail < end)) {
		append(f, "; ", false);
		append(f, detail, true);
	}
}

/* Let's Encrypt writes "retry after 2025-01-02 03:04:05 UTC", and wrote "Retry after 2025-01-02T03:04:05Z". */
static int64_t named_time(const char *detail)
{
	const char *at = behind(detail, "retry after ");
	char text[] = "2025-01-02T03:04:05Z";
	int64_t when;
	if (!at || strnlen(at, sizeof(text)) < strlen(text))
		return 0;
	memcpy(text, at, strlen(text) - 1);
	text[strlen("2025-01-02")] = 'T';
	return clock_parse(text, &when) ? 0 : when;
}

static const char *last_line(const char *words)
{
	const char *last = words;
	for (const char *p = words; *p; p++)
		if (*p == '\n' && p[1] && p[1] != '\n')
			last = p + 1;
	return !starts_with(last, "uacme: ") ? last : last + strlen("uacme: ");
}

/* By the type of a problem document. */
static const struct cause_rule problems[] = {
	{ "^rateLimited:", CAUSE_ACME_LIMIT },
	{ "^invalidContact:|^unsupportedContact:", CAUSE_ACME_CONTACT },
	{ "^externalAccountRequired:|external account", CAUSE_ACME_BINDING },
	{ "^caa:", CAUSE_ACME_CAA },
	{ "^rejectedIdentifier:", CAUSE_ACME_NAME },
	{ " TXT ", CAUSE_DNS_RECORD },
	{ "^dns:|^connection:|^unauthorized:|^incorrectResponse:", CAUSE_ACME_CHALLENGE },
	{ NULL, CAUSE_OTHER },
};

void failure_read(const char *words, struct failure *out)
{
	const char *type = behind(words, TYPE), *detail = behind(words, DETAIL);
	const char *own = behind(words, "mesh-acme: "), *call = behind(words, "curl_get: GET ");
	const char *wait = behind(words, ACME_SAYS_WAIT);
	*out = (struct failure){ 0 };
	if (wait && strspn(wait, "0123456789") < 10)
		out->wait_ns = (int64_t)(uint32_t)strtoul(wait, NULL, 10) * NS_PER_SEC;
	if (!call)
		call = behind(words, "curl_post: POST ");
	if (own) {
		append(out, own, false);
		out->cause = cause_in_output(words);
	} else if (strstr(words, "requires external credentials")) {
		append(out, "the server requires an external account binding", false);
		out->cause = CAUSE_ACME_BINDING;
	} else if (type) {
		size_t n = strspn(type, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
		snprintf(out->text, sizeof(out->text), "%.*s: ", (int)(n < TYPE_MAX ? n : TYPE_MAX), type);
		append_details(out, behind(words, PROBLEM) ?: words);
		out->cause = cause_by_rules(out->text, problems);
		out->retry_at = detail && out->cause == CAUSE_ACME_LIMIT ? named_time(detail) : 0;
	} else if (detail) {
		append_details(out, behind(words, PROBLEM) ?: words);
	} else if (call) {
		append(out, "the call to ", false);
		append(out, call, false);
		out->cause = text_has_any(out->text, "SSL peer certificate|CA cert") ? CAUSE_ACME_TLS
		                                                                     : CAUSE_ACME_UNREACHABLE;
	} else {
		append(out, last_line(words), false);
	}
	if (!*out->text)
		append(out, "uacme gave no reason", false);
}
