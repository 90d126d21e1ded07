/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The notices that wait for a webhook, their bodies, and when a post is repeated. */
#include "base/core/mem.h"
#include "control/effects/post.h"
#include "control/api/common/chat.h"
#include "control/features/notices/queue.h"
#include "control/model/json.h"
#include "tests/support/test.h"

static void add(struct md_notices_status *st, const char *subject, const char *text)
{
	SCH_LOCAL(md_notice, n);
	n.state = MD_NOTICE_ERROR;
	n.subject = xstrdup(subject);
	n.text = xstrdup(text);
	n.since = 1800000000 * NS_PER_SEC;
	queue_add(st, &n);
}

/* Returns a member of the first notice's body. The caller frees it. */
static char *shown(const struct md_notices_status *st, const char *member)
{
	CLEAN_FREE char *body = queue_body(st, "shop");
	json_t *j;
	assert_int_equal(md_json_parse(body, strlen(body), &j, NULL), 0);
	char *text = xstrdup(md_json_text(j, member));
	json_decref(j);
	return text;
}

static void each_chat_gets_its_text(void **)
{
	SCH_LOCAL(md_notices_status, st);
	add(&st, "node n2", "it is down\nTo do: start it");

	CLEAN_FREE char *plain = shown(&st, "Plain");
	CLEAN_FREE char *slack = shown(&st, "text");
	CLEAN_FREE char *discord = shown(&st, "content");
	assert_string_equal(plain, "ERROR node n2 (shop)\nit is down\nTo do: start it\nSince 2027-01-15 08:00 UTC");
	assert_string_equal(slack,
	                    "ERROR node n2 (shop)\n```\nit is down\nTo do: start it\nSince 2027-01-15 08:00 UTC\n```");
	assert_string_equal(discord, slack);
}

static void users_text_mentions_nobody(void **)
{
	static const char *const unsafe[] = {
		"@here", "@channel", "@everyone", "<", ">", "````", "\033", "\xff", "a\nb"
	};
	SCH_LOCAL(md_notices_status, st);
	add(&st, "node @here a\nb",
	    "<!channel> <@U1> x.@channel ```` (@everyone) <https://a|b> \033[2J \xff app@sha256:0f");

	CLEAN_FREE char *text = shown(&st, "text");
	for (size_t i = 0; i < ARRAY_SIZE(unsafe); i++)
		if (strstr(text, unsafe[i]))
			fail_msg("%s has %s", text, unsafe[i]);
	assert_non_null(strstr(text, "app@sha256:0f"));

	/* Only the two ends of the code block are left. */
	assert_string_equal(strstr(strstr(text, "```") + 3, "```"), "```");
}

static void a_long_notice_fits_discord(void **)
{
	SCH_LOCAL(md_notices_status, st);
	CLEAN_BUF struct buf text = { 0 };
	for (int i = 0; i < 3000; i++)
		buf_puts(&text, "<\xf0\x9f\x92\xbe");
	add(&st, buf_str(&text), buf_str(&text));
	st.dropped = UINT32_MAX;

	CLEAN_FREE char *content = shown(&st, "content");
	assert_in_range(strlen(content), 1500, CHAT_BYTES_MAX);
	assert_null(strstr(content, "?"));
}

static void no_command_is_cut(void **)
{
	SCH_LOCAL(md_notices_status, st);
	CLEAN_BUF struct buf text = { 0 };
	for (int i = 0; i < 100; i++)
		buf_puts(&text, "  meshctl node rm n1 n2 n3\n");
	add(&st, "cluster", buf_str(&text));

	CLEAN_FREE char *details = shown(&st, "Details");
	assert_non_null(strstr(details, " n3\n...\nSince"));
}

static void ntfy_gets_a_title_and_a_priority(void **)
{
	SCH_LOCAL(md_notices_status, st);
	add(&st, "node n2", "it is down");

	CLEAN_FREE char *title = shown(&st, "Title");
	CLEAN_FREE char *header = queue_header(&st);
	assert_string_equal(title, "ERROR node n2 (shop)");
	assert_string_equal(header, "X-Priority: high");
}

static void a_full_queue_keeps_its_first_and_its_newest(void **)
{
	SCH_LOCAL(md_notices_status, st);
	for (int i = 0; i < MD_NOTICES_MAX + 7; i++) {
		CLEAN_FREE char *text = xasprintf("%d", i);
		add(&st, "cluster", text);
	}
	assert_int_equal(st.queue.n, MD_NOTICES_MAX);
	assert_string_equal(st.queue.v[0].text, "0");
	assert_string_equal(st.queue.v[1].text, "8");

	CLEAN_FREE char *first = shown(&st, "Plain");
	assert_non_null(strstr(first, "were given up: 7"));
	queue_posted(&st, NULL, true);
	CLEAN_FREE char *second = shown(&st, "Plain");
	assert_null(strstr(second, "given up"));
}

static void the_inbox_is_taken_once(void **)
{
	SCH_LOCAL(md_notices_status, st);
	struct md_notice waiting[] = { { .number = 1 }, { .number = 2 } };
	queue_take(&st, &(struct md_notice_list){ waiting, 1 });
	queue_take(&st, &(struct md_notice_list){ waiting, 2 });
	assert_int_equal(st.queue.n, 2);

	queue_posted(&st, "down", false);
	assert_true(st.queue.n == 2 && st.attempts == 1 && !st.delivered);
	queue_posted(&st, NULL, true);
	assert_true(st.queue.n == 1 && !st.attempts && !st.error && st.delivered == 1);
}

/* Returns for how long a post that always ends like this is attempted. */
static int64_t attempted_for(const struct post_result *r)
{
	struct post p = { 0 };
	int64_t now = 0;
	for (; !post_is_over(&p, r, now); p.attempts++) {
		assert_in_range(post_delay_ns(&p, r), NS_PER_SEC, POST_DELAY_MAX_NS);
		now += post_delay_ns(&p, r);
	}
	return now;
}

static void a_receiver_that_is_down_has_a_day(void **)
{
	assert_in_range(attempted_for(&(struct post_result){ "down" }), POST_AGE_MAX_NS,
	                POST_AGE_MAX_NS + POST_DELAY_MAX_NS);
	assert_true(attempted_for(&(struct post_result){ "no route", 404 }) >= POST_AGE_MAX_NS);
	assert_int_equal(attempted_for(&(struct post_result){ "bad body", 400 }), 341 * NS_PER_SEC);
}

static int64_t delay_after(const char *output)
{
	struct post_result r = { "slow down" };
	post_result_read(output, &r);
	return post_delay_ns(&(struct post){ 0 }, &r);
}

static void retry_after_is_obeyed_within_a_limit(void **)
{
	assert_int_equal(delay_after("429 30\n"), 30 * NS_PER_SEC);
	assert_int_equal(delay_after("429 99999999999999999999999\n"), POST_WAIT_MAX_NS);
	assert_int_equal(delay_after("429 -5\n"), NS_PER_SEC);
	assert_int_equal(delay_after(""), NS_PER_SEC);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_chat_gets_its_text),
		cmocka_unit_test(users_text_mentions_nobody),
		cmocka_unit_test(a_long_notice_fits_discord),
		cmocka_unit_test(no_command_is_cut),
		cmocka_unit_test(ntfy_gets_a_title_and_a_priority),
		cmocka_unit_test(a_full_queue_keeps_its_first_and_its_newest),
		cmocka_unit_test(the_inbox_is_taken_once),
		cmocka_unit_test(a_receiver_that_is_down_has_a_day),
		cmocka_unit_test(retry_after_is_obeyed_within_a_limit),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
