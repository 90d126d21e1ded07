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
#define WAIT_DIGITS_MAX 9

/* Returns the text after the first occurrence of start, ignoring case, or NULL. */
static const char *after(const char *text, const char *start)
{
	const char *at = strcasestr(text, start);
	return at ? at + strlen(start) : NULL;
}

enum syntax { PLAIN, IN_JSON };

/* Appends up to the end of the line, or of a JSON string. */
static void append(struct failure *f, const char *from, enum syntax syntax)
{
	size_t n = strlen(f->text);

	for (; *from && n + 1 < sizeof(f->text); from++) {
		char c = *from;
		if (c == '\n' || (syntax == IN_JSON && c == '"'))
			break;

		if (syntax == IN_JSON && c == '\\' && from[1]) {
			from++;
			c = strchr("nrt", *from) ? ' ' : *from;
		}
		f->text[n++] = c >= ' ' && c <= '~' ? c : '?';
	}
	f->text[n] = '\0';
}

/* A problem may have subproblems, each with a detail of its own. */
static void append_details(struct failure *f, const char *output)
{
	const char *problem = after(output, PROBLEM) ?: output;
	const char *end = strstr(problem, "\n}");
	const char *first = after(problem, DETAIL);
	if (!first) {
		append(f, "the server gave no reason", PLAIN);
		return;
	}

	append(f, first, IN_JSON);
	for (const char *detail = after(first, DETAIL); detail; detail = after(detail, DETAIL)) {
		if (end && detail >= end)
			break;
		append(f, "; ", PLAIN);
		append(f, detail, IN_JSON);
	}
}

/* Let's Encrypt writes "retry after 2025-01-02 03:04:05 UTC", and wrote "Retry after 2025-01-02T03:04:05Z". */
static int64_t named_time(const char *detail)
{
	const char *at = after(detail, "retry after ");
	char text[] = "2025-01-02T03:04:05Z";
	int64_t when;
	if (!at || strnlen(at, sizeof(text)) < strlen(text))
		return 0;

	memcpy(text, at, strlen(text) - 1);
	text[strlen("2025-01-02")] = 'T';
	return clock_parse(text, &when) ? 0 : when;
}

static const char *last_line(const char *output)
{
	const char *last = output;
	for (const char *p = output; *p; p++)
		if (*p == '\n' && p[1] && p[1] != '\n')
			last = p + 1;

	return starts_with(last, "uacme: ") ? last + strlen("uacme: ") : last;
}

/* These rules match the text "TYPE: DETAILS" of a problem document. */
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

static void read_problem(const char *output, const char *type, struct failure *out)
{
	size_t n = strspn(type, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
	snprintf(out->text, sizeof(out->text), "%.*s: ", (int)(n < TYPE_MAX ? n : TYPE_MAX), type);
	append_details(out, output);
	out->cause = cause_by_rules(out->text, problems);

	const char *detail = after(output, DETAIL);
	if (detail && out->cause == CAUSE_ACME_LIMIT)
		out->retry_at = named_time(detail);
}

static void read_failed_call(const char *call, struct failure *out)
{
	append(out, "the call to ", PLAIN);
	append(out, call, PLAIN);

	if (text_has_any(out->text, "SSL peer certificate|CA cert"))
		out->cause = CAUSE_ACME_TLS;
	else
		out->cause = CAUSE_ACME_UNREACHABLE;
}

void failure_read(const char *output, struct failure *out)
{
	const char *helper_error = after(output, "mesh-acme: ");
	const char *type = after(output, TYPE);
	const char *call = after(output, "curl_get: GET ") ?: after(output, "curl_post: POST ");
	const char *wait = after(output, ACME_SAYS_WAIT);

	*out = (struct failure){ 0 };
	if (wait && strspn(wait, "0123456789") <= WAIT_DIGITS_MAX)
		out->wait_ns = (int64_t)(uint32_t)strtoul(wait, NULL, 10) * NS_PER_SEC;

	if (helper_error) {
		append(out, helper_error, PLAIN);
		out->cause = cause_in_output(output);
	} else if (strstr(output, "requires external credentials")) {
		append(out, "the server requires an external account binding", PLAIN);
		out->cause = CAUSE_ACME_BINDING;
	} else if (type) {
		read_problem(output, type, out);
	} else if (after(output, DETAIL)) {
		append_details(out, output);
	} else if (call) {
		read_failed_call(call, out);
	} else {
		append(out, last_line(output), PLAIN);
	}

	if (!*out->text)
		append(out, "uacme gave no reason", PLAIN);
}

void failure_init(const char *reason, struct failure *out)
{
	*out = (struct failure){ .cause = CAUSE_OTHER };
	append(out, reason, PLAIN);
}
