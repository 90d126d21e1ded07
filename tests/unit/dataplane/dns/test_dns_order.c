/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Of two name servers, a task gets the answer that the C library would get. */
#include "tests/support/resolver_world.h"

/* The first server of a task knows private names, and the second is the upstream of the other tests. */
static int serve_two(const char *timeout)
{
	struct sockaddr_in at = { 0 };
	int first = bound(SOCK_DGRAM, &at);
	CLEAN_FREE char *address = xasprintf("127.0.0.1#%u", ntohs(at.sin_port));
	CLEAN_STRS struct str_list options = { 0 };
	strs_add(&options, timeout);

	struct dns_task t = task_on("blue", &(struct str_list){ (char *[]){ address, w.up }, 2 });
	t.options = &options;
	dns_server_set_task(w.s, &t, -1, -1);
	return first;
}

static void answer_from(int server, const struct asked *a, uint8_t last)
{
	uint8_t m[600];
	size_t n = upstream_answer(a, m, 60, last);
	assert_int_equal(sendto(server, m, n, 0, (struct sockaddr *)&a->from, sizeof(a->from)), n);
}

static void expect_address(const char *ip)
{
	struct reply r;
	read_reply(&r);
	assert_string_equal(r.ip, ip);
}

/* Returns the question that the first server has left open. */
static struct asked second_stands_in(int first, const char *name)
{
	send_query(84, name);
	struct asked open = read_question(first);
	struct asked a = upstream_read();
	answer_from(w.up_udp, &a, 2);
	expect_address("192.0.2.2");
	return open;
}

static void first_answers(int first, const char *name, unsigned after_ms)
{
	send_query(85, name);
	struct asked a = read_question(first);
	usleep(after_ms * 1000);
	answer_from(first, &a, 1);
	expect_address("192.0.2.1");
	assert_true(upstream_silent());
}

static void test_a_slow_first_server_is_waited_for(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:5");
	first_answers(first, "git.corp.example", 2100);
	serve(w.up, "blue");
}

static void test_a_server_that_is_down_is_still_asked_first(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:3");
	first_answers(first, "wiki.corp.example", 1000);
	(void)second_stands_in(first, "git.corp.example");

	/* The answer of the second server was not cached, and the first has twice the time of its slowest answer. */
	first_answers(first, "git.corp.example", 400);
	serve(w.up, "blue");
}

static void test_a_late_answer_gives_a_server_its_whole_time_back(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:3");
	(void)second_stands_in(first, "one.example.org");

	struct asked open = second_stands_in(first, "two.example.org");
	answer_from(first, &open, 1);
	first_answers(first, "git.corp.example", 600);
	serve(w.up, "blue");
}

static void test_a_lame_answer_is_followed_by_the_next_server(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:5");
	struct reply r;

	for (int recursive = 0; recursive < 2; recursive++) {
		send_query(86, recursive ? "empty.example.org" : "lame.example.org");
		struct asked a = read_question(first);
		a.m[2] |= 0x80;
		a.m[3] = recursive ? 0x80 : 0;
		assert_int_equal(sendto(first, a.m, a.n, 0, (struct sockaddr *)&a.from, sizeof(a.from)), a.n);
		if (!recursive) {
			a = upstream_read();
			answer_from(w.up_udp, &a, 2);
		}

		read_reply(&r);
		assert_string_equal(r.ip, recursive ? "" : "192.0.2.2");
	}
	assert_true(upstream_silent());
	serve(w.up, "blue");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_slow_first_server_is_waited_for),
		cmocka_unit_test(test_a_server_that_is_down_is_still_asked_first),
		cmocka_unit_test(test_a_late_answer_gives_a_server_its_whole_time_back),
		cmocka_unit_test(test_a_lame_answer_is_followed_by_the_next_server),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
