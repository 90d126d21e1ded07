/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the registry's client decides without a network: proxies, platforms, empty logins, and the words of an error. */
#include "base/text/base64.h"
#include "base/core/mem.h"
#include "control/distribution/challenge.h"
#include "control/distribution/config.h"
#include "control/distribution/manifest.h"
#include "control/distribution/proxy.h"
#include "control/distribution/ref.h"
#include "tests/support/test.h"

static void no_proxy_is_read_as_docker_reads_it(void **)
{
	static const struct {
		const char *list, *host;
		bool direct; /* at port 5000 */
	} cases[] = {
		{ NULL, "localhost", true },
		{ NULL, "127.3.2.1", true },
		{ NULL, "[::1]", true },
		{ NULL, "localhost.example.com", false },
		{ NULL, "127.example.com", false },
		{ "", "example.com", false },
		{ "a.org, *", "example.com", true },
		{ "example.com", "Example.COM", true },
		{ "example.com", "a.b.example.com", true },
		{ "example.com", "badexample.com", false },
		{ ".example.com", "a.example.com", true },
		{ ".example.com", "example.com", false },
		{ "*.example.com", "a.example.com", true },
		{ "*.example.com", "example.com", false },
		{ "a.org,,example.com:5000", "a.example.com", true },
		{ "example.com:443", "example.com", false },
		{ "10.1.2.3", "10.1.2.3", true },
		{ "10.1.2.3:5000", "10.1.2.3", true },
		{ "10.1.2.3:80", "10.1.2.3", false },
		{ "2.3", "10.1.2.3", false },
		{ "10.0.0.0/8", "10.1.2.3", true },
		{ "10.0.0.0/16", "10.1.2.3", false },
		{ "10.0.0.0/8", "example.com", false },
		{ "::/0", "10.1.2.3", false },
		{ "fd00::/8", "[fd12::1]", true },
		{ "fd00:0::1", "[fd00::1]", true },
		{ "[fd00::1]:5000", "[fd00::1]", true },
		{ "[fd00::1]:80", "[fd00::1]", false },
		{ ":5000,[,/", "example.com", false },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		if (proxy_bypassed(cases[i].list, cases[i].host, "5000") != cases[i].direct)
			fail_msg("%s with %s", cases[i].host, cases[i].list);
}

static void platforms_are_chosen_as_containerd_does(void **)
{
	static const struct {
		const char *want, *has, *picked; /* has: ARCHITECTURE[/VARIANT] of each image; picked NULL: none */
	} cases[] = {
		{ "linux/x86_64", "arm64/v8 amd64", "amd64" },
		{ "Linux/X86-64", "amd64", "amd64" },
		{ "aarch64", "arm/v7 arm64/v8", "arm64/v8" },
		{ "linux/arm64/v8", "arm64", "arm64" },
		{ "linux/arm64/8", "arm64/v8.2 aarch64", "aarch64" },
		{ "amd64", "amd64/v3 amd64/v2 amd64", "amd64" },
		{ "linux/amd64/v3", "amd64 amd64/v4 amd64/v2", "amd64/v2" },
		{ "linux/amd64/v1", "amd64/v2 amd64", "amd64" },
		{ "linux/amd64/v1", "amd64/v2", NULL },
		{ "amd64", "amd64/v3 amd64/v2", "amd64/v2" },
		{ "amd64", "386 amd64", "amd64" },
		{ "amd64", "arm64 386", "386" },
		{ "i386", "amd64 386", "386" },
		{ "386", "amd64", NULL },
		{ "linux/arm", "arm/v5 arm/v6 arm/v7", "arm/v7" },
		{ "linux/armel", "arm arm/v5 arm/v6", "arm/v6" },
		{ "armhf", "arm/v5 arm/v6 arm64", "arm/v6" },
		{ "linux/arm/6", "arm", NULL },
		{ "arm64", "arm/v6 arm/v7", "arm/v7" },
		{ "linux/arm64/v9", "arm64 arm64/v8.5 arm64/v8.6", "arm64/v8.5" },
		{ "windows/amd64", "amd64", NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct image_pointer v[4] = { 0 };
		struct image_index x = { v };
		char want[3][32], os[] = "linux";
		CLEAN_FREE char *has = xstrdup(cases[i].has);
		for (char *rest = has, *one; (one = strsep(&rest, " ")); x.n++) {
			v[x.n].os = os;
			v[x.n].architecture = strsep(&one, "/");
			v[x.n].variant = one;
		}
		assert_int_equal(image_platform_parse(cases[i].want, want, NULL), 0);
		const struct image_pointer *p = image_index_pick(&x, want, NULL);
		CLEAN_FREE char *got =
			p ? xasprintf("%s%s%s", p->architecture, p->variant ? "/" : "", p->variant ? p->variant : "")
			  : NULL;
		if (!streq(got, cases[i].picked))
			fail_msg("%s of %s: %s", cases[i].want, cases[i].has, got);
	}
}

static void empty_credentials_are_no_login(void **)
{
	static const char *const logins[] = { "{\"username\":\"\",\"password\":\"\",\"identitytoken\":\"\"}",
		                              "{\"username\":\"alice\",\"password\":\"\"}",
		                              "{\"username\":\"\",\"password\":\"x\"}" };
	for (size_t i = 0; i < ARRAY_SIZE(logins); i++) {
		struct buf header = { 0 };
		CLEAN_FREE char *file = NULL;
		base64_encode(&header, logins[i], strlen(logins[i]));
		assert_int_equal(image_auth_file("reg:5000", buf_str(&header), &file, NULL), 0);
		assert_string_equal(file, "{}");
		buf_fini(&header);
	}
}

static void an_error_becomes_one_line(void **)
{
	static const char *const cases[][2] = {
		{ "{\"errors\":[{\"code\":\"NAME_UNKNOWN\",\"message\":\"no such\\nrepository\"}]}",
		  "name unknown: no such repository" },
		{ "{\"errors\":[{\"code\":\"MANIFEST_UNKNOWN\",\"message\":\"manifest unknown\"}]}",
		  "manifest unknown" },
		{ "{\"errors\":[{\"code\":\"DENIED\"}]}", "denied" },
		{ "{\"errors\":[{\"code\":403,\"message\":\"a\\u001b[2J\\u009bb\"}]}", "a [2J  b" },
		{ "{\"details\":\"wrong password\"}", "wrong password" },
		{ "Too Many Requests (HAP429).\nmore", "Too Many Requests (HAP429)." },
		{ "<?xml?><Error><Message>expired</Message></Error>", "expired" },
		{ "<html><body>502</body></html>", NULL },
		{ "\x1f\x8b\x08", NULL },
		{ "{}", NULL },
		{ "", NULL },
	};
	struct buf long_one = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_FREE char *said = challenge_complaint(cases[i][0], strlen(cases[i][0]));
		if (!streq(said, cases[i][1]))
			fail_msg("%s: %s", cases[i][0], said);
	}
	buf_puts(&long_one, "{\"message\":\"");
	for (int i = 0; i < 500; i++)
		buf_puts(&long_one, "\xe2\x82\xac");
	buf_puts(&long_one, "\"}");
	CLEAN_FREE char *cut = challenge_complaint((char *)long_one.data, long_one.len);
	assert_true(strlen(cut) < 400 && strlen(cut) % 3 == 0);
	buf_fini(&long_one);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_proxy_is_read_as_docker_reads_it),
		cmocka_unit_test(platforms_are_chosen_as_containerd_does),
		cmocka_unit_test(empty_credentials_are_no_login),
		cmocka_unit_test(an_error_becomes_one_line),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
