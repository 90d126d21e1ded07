/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The errors have the forms that restic 0.14 and 0.18 write. */
#include "tests/support/test.h"
#include "base/text/repository.c"

static void an_address_is_shown_without_credentials(void **)
{
	static const char *const cases[][2] = {
		{ "/mnt/what?@", "/mnt/what?@" },
		{ "b2:shop:nightly", "b2:shop:nightly" },
		{ "s3:https://s3.example.org/shop", "s3:https://s3.example.org/shop" },
		{ "s3:s3.example.org/shop?token=hush", "s3:s3.example.org/shop?" MASK },
		{ "rest:https://anna:hu@sh@example.org:8000/", "rest:https://example.org:8000/" },
		{ "rest:https://example.org/shop/", "rest:https://example.org/shop/" },
		{ "rest:https://example.org/hush4hush4hush/", "rest:https://example.org/" MASK },
		{ "rest:https://example.org?token=hush", "rest:https://example.org/" MASK },
		{ "rest:https://anna:hu/sh@example.org/", "rest:https://" MASK },
		{ "rest:https://example.org/?user=anna@shop&token=hush", "rest:https://" MASK },
		{ "rest:anna:hush@example.org", "rest:" MASK },
		{ "rclone:far:shop", "rclone:far:shop" },
		{ "rclone::webdav,url='https://example.org',pass=hush:shop", "rclone::webdav," MASK },
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_FREE char *shown = repository_shown(cases[i][0]);
		assert_string_equal(shown, cases[i][1]);
	}
}

static void assert_masked(const char *address, const char *variables, const char *text, const char *want)
{
	CLEAN_STRS struct str_list secrets = { 0 };

	repository_add_secrets(address, &secrets);
	repository_add_variables(variables, &secrets);
	CLEAN_FREE char *masked = repository_mask(text, &secrets);
	assert_string_equal(masked, want);
}

/* A redirection or rclone may lead to a URL that the settings do not have. */
static void a_url_keeps_its_host_and_file(void **)
{
	static const char *const cases[][2] = {
		{ "Head \"http://anna:***@host:1/t%C3%B6k/?sig=a+b&c=d\\\"e/config\": refused",
		  "Head \"http://" MASK "@host:1/" MASK "/config\": refused" },
		{ "Get \"http://hush@host/data/1f\": EOF", "Get \"http://" MASK "@host/data/1f\": EOF" },
		{ "Get \"https://host/data/1f?X-Amz-Signature=hush\": EOF", "Get \"https://host/" MASK "\": EOF" },
		{ "from https://a/hush to https://b/", "from https://a/" MASK " to https://b/" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		assert_masked("rclone:far:", "", cases[i][0], cases[i][1]);
}

static void secrets_of_the_address_are_hidden_anywhere(void **)
{
	assert_masked("rest:http://anna:made/upword@host/x", "",
	              "parse \"http://anna:made/upword@host/x/\": invalid port \":made\" after host",
	              "parse \"http://" MASK "\": invalid port \":" MASK "\" after host");
	assert_masked("rest:http://anna:ma de\"up@host/", "",
	              "parse \"http://anna:ma de\\\"up@host/\": invalid userinfo",
	              "parse \"http://anna:" MASK "@host/\": invalid userinfo");
	assert_masked("rest:http://host/made%2Dup%20token/?sig=made-up-as-well", "",
	              "403 no made-up token, made-up%20token or made-up-as-well", "403 no " MASK ", " MASK " or " MASK);
	assert_masked("rclone:far,pass=hush:shop", "", "rclone: bad hush", "rclone: bad " MASK);
	assert_masked("rest:http://restic:word@host/repository/", "", "restic: repository does not exist",
	              "restic: repository does not exist");
}

static void values_of_secret_variables_are_hidden(void **)
{
	assert_masked("s3:host/shop",
	              "AWS_SECRET_ACCESS_KEY=made/up+key\nAWS_DEFAULT_REGION=us-east-1\nB2_ACCOUNT_KEY=",
	              "made/up+key or made%2fup%2Bkey in us-east-1", MASK " or " MASK " in us-east-1");
	assert_masked("azure:shop:/", "AZURE_ACCOUNT_SAS=sv=2022&sig=made-up%3D", "bad sig=made-up=", "bad " MASK);
	assert_masked("rclone:far:", "[far]\ntype = webdav\nbearer_token = hush\n", "webdav: hush", "webdav: " MASK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_address_is_shown_without_credentials),
		cmocka_unit_test(a_url_keeps_its_host_and_file),
		cmocka_unit_test(secrets_of_the_address_are_hidden_anywhere),
		cmocka_unit_test(values_of_secret_variables_are_hidden),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
