/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Of two name servers, a task gets the answer that the C library would get. */
#include <linux/filter.h>

#include "tests/support/resolver_world.h"

/* The first server of a task knows private names, and the second is the upstream of the other tests. */
static void serve_with(int first, const char *timeout)
{
	struct sockaddr_in at;
	assert_int_equal(getsockname(first, (struct sockaddr *)&at, &(socklen_t){ sizeof(at) }), 0);
	CLEAN_FREE char *address = xasprintf("127.0.0.1#%u", ntohs(at.sin_port));
	CLEAN_STRS struct str_list options = { 0 };
	strs_add(&options, timeout);

	struct dns_task t = task_on("blue", &(struct str_list){ (char *[]){ address, w.up }, 2 });
	t.options = &options;
	dns_server_set_task(w.s, &t, -1, -1);
}

/* Returns the first server, whose port is free for TCP. */
static int serve_two(const char *timeout)
{
	struct sockaddr_in at;
	int udp, tcp;
	bound_pair(&udp, &tcp, &at);
	close(tcp);
	serve_with(udp, timeout);
	return udp;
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

static void second_stands_in(int first, const char *name)
{
	send_query(84, name);
	(void)read_question(first);
	struct asked a = upstream_read();
	answer_from(w.up_udp, &a, 2);
	expect_address("192.0.2.2");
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

static void test_a_server_without_its_uplink_keeps_its_whole_time(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:2");
	second_stands_in(first, "git.corp.example");

	/* The answer of the second server was not cached. */
	first_answers(first, "git.corp.example", 400);
	serve(w.up, "blue");
}

/* Returns a socket that swallows the SYNs to the server's port. */
static int drop_handshakes(int server)
{
	struct sockaddr_in at;
	struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
	assert_int_equal(getsockname(server, (struct sockaddr *)&at, &(socklen_t){ sizeof(at) }), 0);

	int fd = bound(SOCK_STREAM, &at);
	const struct sock_fprog program = { 1, &drop };
	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)), 0);
	return fd;
}

static void test_a_server_whose_machine_is_gone_gets_less_time_until_it_answers(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:1");
	CLEAN_CLOSE int gone = drop_handshakes(first);
	second_stands_in(first, "one.example.org");

	/* The test's sockets would time out before the first server's whole time. */
	serve_with(first, "timeout:30");
	second_stands_in(first, "two.example.org");

	close(TAKE_FD(gone));
	usleep(1100000); /* A server gets one probe a second. */
	first_answers(first, "git.corp.example", 600);
	serve(w.up, "blue");
}

static void test_a_private_name_gains_no_public_ipv6_address(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:5");
	uint8_t m[512];
	struct reply r;

	send_query(87, "wiki.corp.example");
	struct asked four = read_question(first);
	size_t n = make_query(m, 88, "wiki.corp.example", DNS_AAAA);
	assert_int_equal(send(w.client, m, n, 0), n);
	struct asked six = read_question(first);

	six.m[2] |= 0x80;
	six.m[3] |= DNS_REFUSED;
	assert_int_equal(sendto(first, six.m, six.n, 0, (struct sockaddr *)&six.from, sizeof(six.from)), six.n);
	assert_int_equal(poll(&(struct pollfd){ w.up_udp, POLLIN }, 1, 100), 0);
	answer_from(first, &four, 1);

	expect_address("192.0.2.1");
	read_reply(&r);
	assert_true(r.id == 88 && r.rcode == DNS_NOERROR && !r.answers);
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
		cmocka_unit_test(test_a_server_without_its_uplink_keeps_its_whole_time),
		cmocka_unit_test(test_a_server_whose_machine_is_gone_gets_less_time_until_it_answers),
		cmocka_unit_test(test_a_private_name_gains_no_public_ipv6_address),
		cmocka_unit_test(test_a_lame_answer_is_followed_by_the_next_server),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
