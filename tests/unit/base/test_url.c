/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/url.h"

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "tests/support/test.h"

/* expected is "scheme|login|name|port|path", with - for a missing part. */
static void assert_parts(struct url url, const char *expected)
{
	const struct url_part parts[] = { url.scheme, url.login, url.name, url.port, url.path };
	CLEAN_BUF struct buf text = { 0 };

	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		CLEAN_FREE char *part = url_part_dup(parts[i]);
		buf_printf(&text, "%s%s", i ? "|" : "", parts[i].p ? part : "-");
	}
	assert_string_equal(buf_str(&text), expected);
}

static void every_text_has_one_split(void **)
{
	static const char *const cases[][2] = {
		{ "", "-|-||-|" },
		{ "host", "-|-|host|-|" },
		{ "host:5000/v1/", "-|-|host|5000|/v1/" },
		{ "://", "|-||-|" },
		{ "unix:///run/a.sock", "unix|-||-|/run/a.sock" },
		{ "https://u:p@ss@host:1/a@b://c", "https|u:p@ss|host|1|/a@b://c" },
		{ "s3:https://@host:", "s3:https||host||" },
		{ "tcp://[::1]", "tcp|-|::1|-|" },
		{ "tcp://[::1]:2376", "tcp|-|::1|2376|" },
		{ "tcp://[::1", "tcp|-|[:|1|" },
		{ "tcp://[", "tcp|-|[|-|" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		assert_parts(url_parse(cases[i][0], URL_WEB), cases[i][1]);
		assert_parts(url_parse(cases[i][0], URL_ADDRESS), cases[i][1]);
	}
}

static void only_the_web_has_queries_and_fragments(void **)
{
	assert_parts(url_parse("http://a?b@c/d", URL_WEB), "http|-|a|-|?b@c/d");
	assert_parts(url_parse("http://a#b@c/d", URL_WEB), "http|-|a|-|#b@c/d");
	assert_parts(url_parse("http://a#b@c/d", URL_ADDRESS), "http|a#b|c|-|/d");
}

static void bytes_after_the_end_do_not_count(void **)
{
	assert_parts(url_parse_rest("a:80@b/c", strlen("a:8"), URL_WEB), "-|-|a|8|");
	assert_parts(url_parse_rest("[a]/b://c", strlen("[a"), URL_WEB), "-|-|[a|-|");
}

static void a_scheme_matches_whole_and_in_its_case(void **)
{
	assert_string_equal(url_after("ssh://a", "ssh"), "a");
	assert_null(url_after("https://a", "http"));
	assert_null(url_after("ssh:/", "ssh"));
	assert_null(url_after(NULL, "ssh"));
	assert_string_equal(url_rest("a://b://c"), "b://c");
	assert_null(url_rest("git@host:path"));
	assert_true(url_is_http("http://") && url_is_http("https://a"));
	assert_false(url_is_http("HTTP://a") || url_is_http("rest:http://a"));
}

static void ports_and_plain_hosts(void **)
{
	static const struct {
		const char *text;
		int port;
		bool plain;
	} cases[] = {
		{ "a-1.b_c", -1, true },      { "a:", -1, true },      { "a:0", 0, true },   { "a:080", 80, true },
		{ "a:65535", 65535, true },   { "a:65536", -1, true }, { "a:+1", -1, true }, { "[::1]:1", 1, true },
		{ "a:4294967376", -1, true }, { ":1", 1, false },      { "::1", 1, false },  { "[name]", -1, false },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct url url = url_parse(cases[i].text, URL_ADDRESS);
		assert_int_equal(url_port(&url), cases[i].port);
		assert_int_equal(url_host_is_plain(&url), cases[i].plain);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(every_text_has_one_split),
		                            cmocka_unit_test(only_the_web_has_queries_and_fragments),
		                            cmocka_unit_test(bytes_after_the_end_do_not_count),
		                            cmocka_unit_test(a_scheme_matches_whole_and_in_its_case),
		                            cmocka_unit_test(ports_and_plain_hosts) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
