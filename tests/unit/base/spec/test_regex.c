/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The expressions of routes, as PCRE runs them. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "base/core/mem.h"
#include "base/spec/routes/budget.h"
#include "base/spec/routes/regex.h"
#include "tests/support/test.h"

static bool is_admitted(const char *option, const char *value)
{
	CLEAN_SMAP struct str_map labels = { 0 };
	CLEAN_FREE char *key = xasprintf("mesh.http.routes.a.%s", option);
	smap_set(&labels, key, value);
	return !door_budget_check(&labels, NULL, NULL);
}

static void usual_expressions_are_admitted(void **)
{
	static const char *const rows[][2] = {
		{ "match.header.Cookie", ".*beta=true.*" },
		{ "match.header.Cookie", "(^|;\\s*)session=[^;]+;.*admin" },
		{ "match.header.Cookie", "(?i)(\\w+|.+x)=on$" },
		{ "match.header.User-Agent", "(?i).*(bot|crawl|spider).*" },
		{ "match.header.Authorization", "^Bearer .+\\..+\\..+$" },
		{ "match.path", "^/(.*)/(.*)/(.*)\\.php$" },
		{ "match.path", "^(/[\\w.-]+)*/x$" },
		{ "match.host", "(www\\.)?[a-z]+\\.example\\.com" },
		{ "redirect", "(.*)/docs$ ${1}/docs/" },
		{ "redirect", "^https?://([^/]+)/(.*)/(.*)/x$ https://${1}/" },
		{ "redirect", "https://new.test/" },
		{ "rewrite.1", "([^/]+)\\.html$ $1" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (!is_admitted(rows[i][0], rows[i][1]))
			fail_msg("%s", rows[i][1]);
}

static void those_that_fail_ordinary_visitors_are_refused(void **)
{
	static const char *const rows[][2] = {
		{ "match.header.cookie", ".*a.*beta=true" },
		{ "match.header.Cookie", "(x=)?\\w+=on" },
		{ "match.header.Cookie", "^(.)*x!" }, /* the stack of PCRE's compiled code ends */
		{ "match.path", "^/a$|^/api/v\\d/[a-z]/(.*)(.*)(.*)!" },
		{ "match.path", "^/(\\w|[a-f0-9])+!" },
		{ "redirect.old", "^https://shop\\.test/(.*)(.*)!$ /x" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (is_admitted(rows[i][0], rows[i][1]))
			fail_msg("%s", rows[i][1]);
}

static uint32_t seed = 1;

static unsigned pick(unsigned n)
{
	seed = seed * 1664525 + 1013904223;
	return (seed >> 16) % n;
}

static void put_random(struct buf *out, int depth)
{
	static const char *const atoms[] = { "a", "b", ".", "[ab]", "[^a]", "\\w", "/", "(?i)A" };
	static const char *const counts[] = { "", "", "*", "+", "?", "*?", "+?", "{2,}", "{2}", "{1,9}" };
	static const char *const edges[] = { "^", "$", "\\b", "|" };
	for (unsigned n = 1 + pick(3); n--;) {
		if (!pick(5))
			buf_puts(out, edges[pick(ARRAY_SIZE(edges))]);
		if (depth && !pick(3)) {
			buf_puts(out, "(");
			put_random(out, depth - 1);
			buf_puts(out, ")");
		} else {
			buf_puts(out, atoms[pick(ARRAY_SIZE(atoms))]);
		}
		buf_puts(out, counts[pick(ARRAY_SIZE(counts))]);
	}
}

/* Appends where the match and its groups are. skipped: the captures before that of the match. */
static void put_match(struct buf *out, const char *pattern, const char *subject, int skipped)
{
	PCRE2_SIZE at;
	int error;
	pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED, 0, &error, &at, NULL);
	assert_non_null(code);
	pcre2_match_data *found = pcre2_match_data_create_from_pattern(code, NULL);
	int n = pcre2_match(code, (PCRE2_SPTR)subject, PCRE2_ZERO_TERMINATED, 0, 0, found, NULL);
	for (int i = 2 * skipped; i < 2 * n; i++)
		buf_printf(out, "%d ", (int)pcre2_get_ovector_pointer(found)[i]);
	pcre2_match_data_free(found);
	pcre2_code_free(code);
}

static void an_expression_finds_what_it_would_as_it_was_written(void **)
{
	unsigned guarded = 0;
	for (int round = 0; round < 5000; round++) {
		CLEAN_BUF struct buf text = { 0 };
		CLEAN_REGEX struct door_regex r = { 0 };
		put_random(&text, 2);
		if (door_regex_parse(buf_str(&text), &r, NULL))
			continue;
		guarded += strstr(buf_str(&r.pcre), "(?<!") != NULL;

		CLEAN_FREE char *ours = xasprintf(DOOR_REGEX_FRAME, DOOR_REGEX_STEPS, (int)r.pcre.len, r.pcre.data);
		for (int k = 0; k < 4; k++) {
			CLEAN_BUF struct buf want = { 0 }, have = { 0 };
			char subject[9] = "";
			for (unsigned i = 0, n = pick(sizeof(subject)); i < n; i++)
				subject[i] = "aaAb/"[pick(5)];
			put_match(&want, buf_str(&text), subject, 0);
			put_match(&have, ours, subject, 2);
			if (!streq(buf_str(&want), buf_str(&have)))
				fail_msg("%s as %s in '%s': %s, not %s", buf_str(&text), ours, subject, buf_str(&have),
				         buf_str(&want));
		}
	}
	assert_in_range(guarded, 1000, 4000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(usual_expressions_are_admitted),
		cmocka_unit_test(those_that_fail_ordinary_visitors_are_refused),
		cmocka_unit_test(an_expression_finds_what_it_would_as_it_was_written),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
