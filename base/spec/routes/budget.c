/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/routes/budget.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "base/core/mem.h"
#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"

/* A subject is some short parts, and then tokens: long runs of hex digits or base64. */
static const struct subject {
	const char *option, *what;
	const char *part, *before_token;
	unsigned parts, tokens, token_bytes;
} subjects[] = {
	{ "match.header.cookie", "16 kB of cookies", "_ga_4X=GS1.2.17352.3.0.1; ", "; session=", 30, 4, 3900 },
	{ "match.header", "a header of 4 kB", "Mozilla/5.0 (X11; Linux) ", ".", 6, 2, 1900 },
	{ "match.query", "a parameter of 2 kB", "some words ", "", 8, 1, 1900 },
	{ "match.host", "a long name", "pr-12.", "", 6, 1, 60 },
	{ "redirect", "a URL of 2 kB", "/docs-2.0", "?state=", 12, 2, 900 },
	{ "", "a path of 500 bytes", "/docs-2.0", "/", 12, 1, 400 },
};

static const struct subject *subject_of(const char *option)
{
	const struct subject *s = subjects;
	while (strncasecmp(option, s->option, strlen(s->option)) != 0)
		s++;
	return s;
}

static void put_token(struct buf *out, unsigned bytes, bool hex)
{
	static const char digits[] = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_";
	for (uint32_t x = 1; bytes--;) {
		x = x * 1664525 + 1013904223;
		buf_put_u8(out, (uint8_t)digits[x >> (hex ? 28 : 26)]);
	}
}

static void put_subject(struct buf *out, const struct subject *s, bool parts)
{
	for (unsigned i = 0; parts && i < s->parts; i++)
		buf_puts(out, s->part);
	for (unsigned i = 0; i < s->tokens; i++) {
		buf_puts(out, i || parts ? s->before_token : "");
		put_token(out, s->token_bytes, i % 2 == 0);
	}
}

/* The subject follows a text that leads up to one of the expression's repetitions. */
static bool decides(const pcre2_code *code, const char *lead, const struct subject *s)
{
	pcre2_match_data *found = pcre2_match_data_create_from_pattern(code, NULL);
	bool decided = true;
	for (int parts = 0; decided && parts < 2; parts++) {
		CLEAN_BUF struct buf text = { 0 };
		buf_puts(&text, lead);
		put_subject(&text, s, parts);
		decided = pcre2_match(code, text.data, text.len, 0, 0, found, NULL) >= 0;
	}
	pcre2_match_data_free(found);
	return decided;
}

static bool fits(const struct door_regex *r, const struct subject *s)
{
	CLEAN_FREE char *pattern = xasprintf(DOOR_REGEX_FRAME, DOOR_REGEX_STEPS, (int)r->pcre.len, r->pcre.data);
	PCRE2_SIZE at;
	int error;
	pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED, 0, &error, &at, NULL);
	if (!code)
		return false;
	(void)pcre2_jit_compile(code, PCRE2_JIT_COMPLETE); /* without it the interpreter counts similar steps */

	bool decided = decides(code, "", s);
	for (size_t i = 0; decided && i < r->leads.n; i++)
		decided = decides(code, r->leads.v[i], s);
	pcre2_code_free(code);
	return decided;
}

int door_budget_check(const struct str_map *labels, const struct str_map *before, struct mesh_err *err)
{
	LIST_EACH(labels, const struct str_pair, p) {
		CLEAN_REGEX struct door_regex r = { 0 };
		const char *option = md_http_key_of(p->key);
		if ((before && streq(smap_get(before, p->key), p->value)) || !door_option_regex(option, p->value, &r))
			continue;

		if (!fits(&r, subject_of(option)))
			return mesh_fail(
				err, MESH_E_INVALID,
				"label %.100s: the expression takes too long on %s, and such visitors would get "
				"400: begin it with ^, and let no two repetitions take the same characters, as "
				"[^/]*/ does in place of .*/",
				p->key, subject_of(option)->what);
	}
	return 0;
}
