/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The resolver's process on loopback sockets: names, forwarding to an upstream server that this test plays, cache,
 * timeouts, forged answers, TCP, changes while it runs, and its end.
 */
#include "tests/support/resolver_world.h"

static void test_name(void **)
{
	struct reply r = ask(7, "web");
	assert_int_equal(r.rcode, 0);
	assert_string_equal(r.ip, "10.0.1.2");
	assert_true(upstream_silent());
	/* A new zone is used as soon as dns_server_set_zone returns. */
	for (int i = 250; i >= 9; i--) {
		CLEAN_FREE char *vip = xasprintf("10.0.1.%d", i);
		dns_server_set_zone(w.s, "blue", make_zone(vip, false));
		assert_string_equal(ask(8, "WEB").ip, vip);
	}
}

static void test_links(void **)
{
	struct str_pair pairs[] = { { (char *)"db", (char *)"web" }, { (char *)"cache", (char *)"web" } };
	struct dns_task t = task_on("blue", NULL);
	t.links = &(struct str_map){ pairs, 2 };
	dns_server_set_task(w.s, &t, -1, -1);
	assert_string_equal(ask(9, "db").ip, "10.0.1.9");
	assert_string_equal(ask(10, "cache").ip, "10.0.1.9");
	serve(w.up, "blue");
}

static void test_forward_and_cache(void **)
{
	uint8_t m[600];
	struct reply r;
	send_query(21, "www.example.org");
	struct asked a = upstream_read();
	size_t n = upstream_answer(&a, m, 600, 1);
	/* Answers with a wrong id, another question, or half a message are ignored. */
	m[0] ^= 0xff;
	upstream_send(&a, m, n);
	m[0] ^= 0xff;
	m[14] ^= 1;
	upstream_send(&a, m, n);
	m[14] ^= 1;
	upstream_send(&a, m, n - 3);
	upstream_send(&a, m, n);
	read_reply(&r);
	assert_int_equal(r.id, 21);
	assert_string_equal(r.ip, "192.0.2.1");
	/* The second time the answer comes from the cache. */
	r = ask(22, "WWW.example.org");
	assert_string_equal(r.ip, "192.0.2.1");
	assert_true(upstream_silent());
	/* Each question has its own source port and id. */
	send_query(23, "a.example.org");
	struct asked b = upstream_read();
	assert_true(b.from.sin_port != a.from.sin_port || dns_get16(a.m) != dns_get16(b.m));
	n = upstream_answer(&b, m, 0, 3); /* a time to live of 0: not cached */
	upstream_send(&b, m, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.3");
	send_query(24, "a.example.org");
	b = upstream_read();
	n = upstream_answer(&b, m, 0, 4);
	upstream_send(&b, m, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.4");
}

/* Appends an OPT record with a cookie (RFC 7873). c-ares sends one and checks that the answer has the same. */
static size_t put_cookie(uint8_t *m, size_t n, uint8_t cookie)
{
	static const uint8_t opt[] = { 0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 12, 0, 10, 0, 8 };
	memcpy(m + n, opt, sizeof(opt));
	memset(m + n + sizeof(opt), cookie, 8);
	m[11]++;
	return n + sizeof(opt) + 8;
}

static bool ends_with_own_opt(const uint8_t *m, size_t n)
{
	static const uint8_t own[] = { 0, 0, 41, 1232 >> 8, 1232 & 255, 0, 0, 0, 0, 0, 0 };
	return m[11] == 1 && memcmp(m + n - sizeof(own), own, sizeof(own)) == 0;
}

static void test_options_stay_between_two_ends(void **)
{
	uint8_t m[600], up[600];
	struct reply r;
	size_t q = make_query(m, 25, "Opt.Example.org", DNS_A), n = put_cookie(m, q, 0xc1);
	assert_int_equal(send(w.client, m, n, 0), n);
	struct asked a = upstream_read();
	assert_int_equal(a.n, q + 11);
	assert_true(ends_with_own_opt(a.m, a.n));
	/* The upstream's answer has an OPT record with a cookie of its own. */
	a.n = q;
	a.m[11] = 0;
	n = put_cookie(up, upstream_answer(&a, up, 600, 8), 0x5e);
	upstream_send(&a, up, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.8");
	assert_int_equal(r.n, q + 16 + 11);
	assert_true(ends_with_own_opt(r.m, r.n));
	/* From the cache: without OPT for a client that sent none, and with the name spelled as in the question. */
	make_query(m, 26, "oPT.eXAMPLE.ORG", DNS_A);
	r = ask(26, "oPT.eXAMPLE.ORG");
	assert_int_equal(r.n, q + 16);
	assert_int_equal(r.m[11], 0);
	assert_memory_equal(r.m + 12, m + 12, q - 12);
	assert_true(upstream_silent());
}

/* After a refusal or failure the next server is asked. One that does not know OPT records is asked again without. */
static void test_refusals_are_followed_by_the_next(void **)
{
	static const int refusals[] = { DNS_REFUSED, DNS_SERVFAIL, DNS_NOTIMP };
	char *v[] = { w.up, w.up };
	struct str_list two = { v, 2 };
	uint8_t m[600];
	struct reply r;
	int64_t start = clock_mono_ns();
	const struct dns_task t = task_on("blue", &two);
	dns_server_set_task(w.s, &t, -1, -1);
	for (size_t i = 0; i < ARRAY_SIZE(refusals); i++) {
		send_query(27, "refused.example.org");
		for (int server = 0; server < 2; server++) {
			struct asked a = upstream_read();
			size_t n = upstream_answer(&a, m, 0, 9);
			if (server == 0) {
				m[3] |= (uint8_t)refusals[i];
				m[7] = 0;
				n = a.n;
			}
			upstream_send(&a, m, n);
		}
		read_reply(&r);
		assert_string_equal(r.ip, "192.0.2.9");
	}
	/* When all servers refuse, the client gets the refusal. */
	send_query(28, "refused.example.org");
	for (int server = 0; server < 2; server++) {
		struct asked a = upstream_read();
		a.m[2] |= 0x80;
		a.m[3] |= DNS_REFUSED;
		upstream_send(&a, a.m, a.n);
	}
	read_reply(&r);
	assert_int_equal(r.rcode, DNS_REFUSED);
	serve(w.up, "blue");
	size_t q = make_query(m, 29, "old.example.org", DNS_A), n = put_cookie(m, q, 1);
	assert_int_equal(send(w.client, m, n, 0), n);
	struct asked a = upstream_read();
	a.m[2] |= 0x80;
	a.m[3] |= DNS_FORMERR;
	memset(a.m + 4, 0, 8);
	upstream_send(&a, a.m, 12); /* only a header */
	a = upstream_read();
	assert_int_equal(a.n, q);
	n = upstream_answer(&a, m, 0, 10);
	upstream_send(&a, m, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.10");
	assert_in_range((clock_mono_ns() - start) / NS_PER_MS, 0, 1700); /* no timeout was waited for */
}

static void test_many_at_once_in_any_order(void **)
{
	struct asked a[20];
	uint8_t m[600];
	struct reply r;
	bool seen[20] = { 0 };
	for (unsigned i = 0; i < 20; i++) {
		char name[32];
		snprintf(name, sizeof(name), "n%u.example.net", i);
		send_query((uint16_t)(100 + i), name);
	}
	for (unsigned i = 0; i < 20; i++)
		a[i] = upstream_read();
	for (unsigned i = 20; i-- > 0;) {
		char digits[4] = { (char)a[i].m[14], (char)a[i].m[15], 0 };
		size_t n = upstream_answer(&a[i], m, 60, (uint8_t)atoi(digits));
		upstream_send(&a[i], m, n);
	}
	for (unsigned i = 0; i < 20; i++) {
		char want[32];
		read_reply(&r);
		assert_in_range(r.id, 100, 119);
		snprintf(want, sizeof(want), "192.0.2.%u", r.id - 100u);
		assert_string_equal(r.ip, want);
		seen[r.id - 100] = true;
	}
	for (unsigned i = 0; i < 20; i++)
		assert_true(seen[i]);
}

static void test_nobody_answers(void **)
{
	uint64_t before = dns_server_count(w.s, DNS_N_TIMEOUTS);
	int64_t start = clock_mono_ns();
	struct reply r = ask(41, "dead.example.org");
	assert_int_equal(r.rcode, DNS_SERVFAIL);
	assert_in_range((clock_mono_ns() - start) / NS_PER_MS, 1700, 8000);
	(void)upstream_read();
	assert_int_equal(dns_server_count(w.s, DNS_N_TIMEOUTS) - before, 1);
	/* A server without a listener fails at once. */
	serve("127.0.0.1#1", "blue");
	start = clock_mono_ns();
	r = ask(42, "dead.example.org");
	assert_int_equal(r.rcode, DNS_SERVFAIL);
	assert_in_range((clock_mono_ns() - start) / NS_PER_MS, 0, 1500);
	serve(w.up, "blue");
}

static void write_conf(const char *nameserver, int64_t mtime)
{
	FILE *f = fopen(w.conf, "we");
	assert_non_null(f);
	fprintf(f, "nameserver %s\n", nameserver);
	fclose(f);
	struct timespec ts[2] = { { .tv_sec = mtime }, { .tv_sec = mtime } };
	assert_int_equal(utimensat(AT_FDCWD, w.conf, ts, 0), 0);
}

static void test_host_resolv_conf(void **)
{
	uint8_t m[600];
	struct reply r;
	write_conf(w.up, 1000);
	serve(NULL, "blue");
	send_query(51, "conf.example.org");
	struct asked a = upstream_read();
	size_t n = upstream_answer(&a, m, 0, 6);
	upstream_send(&a, m, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.6");
	/* After a change of the file, the old server is no longer asked. */
	write_conf("127.0.0.1#1", 2000);
	int64_t until = clock_mono_ns() + 10 * NS_PER_SEC;
	do {
		assert_true(upstream_silent());
		send_query(52, "conf.example.org");
		struct pollfd p[2] = { { w.up_udp, POLLIN, 0 }, { w.client, POLLIN, 0 } };
		assert_true(poll(p, 2, 5000) > 0);
		if (p[0].revents) {
			a = upstream_read();
			n = upstream_answer(&a, m, 0, 6);
			upstream_send(&a, m, n);
		}
		read_reply(&r);
	} while (r.rcode == 0 && clock_mono_ns() < until);
	assert_int_equal(r.rcode, DNS_SERVFAIL);
	serve(w.up, "blue");
}

static void test_internal_only(void **)
{
	write_conf(w.up, 3000);
	serve(NULL, "inner");
	dns_server_set_zone(w.s, "inner", make_zone("10.0.1.3", true));
	struct reply r = ask(61, "www.example.com");
	assert_int_equal(r.rcode, DNS_NXDOMAIN);
	assert_true(upstream_silent());
	r = ask(62, "web");
	assert_string_equal(r.ip, "10.0.1.3");
	serve(w.up, "blue");
	dns_server_set_zone(w.s, "inner", NULL);
}

static int dial_tcp(void)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct timeval tv = { .tv_sec = 10 };
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	assert_int_equal(connect(fd, (struct sockaddr *)&w.at, sizeof(w.at)), 0);
	return fd;
}

static void recv_all(int fd, void *p, size_t n)
{
	assert_int_equal(recv(fd, p, n, MSG_WAITALL), n);
}

static void test_tcp(void **)
{
	uint8_t m[1100], head[2];
	int fd = dial_tcp();
	/* Two questions at once; the second arrives in two parts. */
	size_t n = make_query(m + 2, 71, "web", DNS_A);
	dns_put16(m, (unsigned)n);
	size_t n2 = make_query(m + n + 4, 72, "web", DNS_A);
	dns_put16(m + n + 2, (unsigned)n2);
	assert_int_equal(send(fd, m, n + 10, 0), n + 10);
	recv_all(fd, head, 2);
	uint8_t out[600];
	recv_all(fd, out, dns_get16(head));
	assert_int_equal(dns_get16(out), 71);
	assert_int_equal(send(fd, m + n + 10, n2 + 4 - 10, 0), n2 + 4 - 10);
	recv_all(fd, head, 2);
	recv_all(fd, out, dns_get16(head));
	assert_int_equal(dns_get16(out), 72);
	/* A question by TCP is forwarded by TCP. The answer is larger than a UDP message can be. */
	n = make_query(m + 2, 73, "big.example.org", DNS_A);
	dns_put16(m, (unsigned)n);
	assert_int_equal(send(fd, m, n + 2, 0), n + 2);
	int up = accept4(w.up_tcp, NULL, NULL, SOCK_CLOEXEC);
	assert_true(up >= 0);
	recv_all(up, head, 2);
	size_t qn = dns_get16(head);
	static uint8_t big[2 + 40000];
	recv_all(up, big + 2, qn);
	big[4] |= 0x80;
	unsigned rrs = 2000;
	dns_put16(big + 2 + 6, rrs);
	for (unsigned i = 0; i < rrs; i++)
		memcpy(big + 2 + qn + i * 16, (uint8_t[]){ 0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 192, 0, 2, 7 },
		       16);
	size_t total = qn + rrs * 16;
	dns_put16(big, (unsigned)total);
	assert_int_equal(send(up, big, total + 2, MSG_NOSIGNAL), total + 2);
	static uint8_t got[40000];
	recv_all(fd, head, 2);
	assert_int_equal(dns_get16(head), total);
	recv_all(fd, got, total);
	assert_int_equal(dns_get16(got), 73);
	assert_memory_equal(got + 2, big + 4, total - 2);
	close(up);
	close(fd);
}

/* There are more of them than the resolver asks sockets for at once. */
static void test_burst_of_forwards(void **)
{
	uint8_t m[600];
	struct reply r;
	static bool ports[65536];
	pid_t pid = stop_resolver();
	struct asked a[100];
	for (unsigned i = 0; i < ARRAY_SIZE(a); i++)
		send_query((uint16_t)i, "burst.example.org");
	assert_int_equal(kill(pid, SIGCONT), 0);
	for (unsigned i = 0; i < ARRAY_SIZE(a); i++) {
		a[i] = upstream_read();
		assert_false(ports[a[i].from.sin_port]);
		ports[a[i].from.sin_port] = true;
	}
	for (unsigned i = 0; i < ARRAY_SIZE(a); i++) {
		upstream_send(&a[i], m, upstream_answer(&a[i], m, 0, 1));
		read_reply(&r);
		assert_int_equal(r.id, i);
		assert_string_equal(r.ip, "192.0.2.1");
	}
	assert_int_equal(w.lost, 0);
}

static void expect_answers(unsigned n, const char *ip)
{
	struct reply r;
	for (unsigned i = 0; i < n; i++) {
		read_reply(&r);
		assert_int_equal(r.id, i);
		assert_string_equal(r.ip, ip);
	}
}

static void test_killed_resolver_loses_no_queued_question(void **)
{
	CLEAN_FREE struct dns_unknowns *unknown = XNEW(struct dns_unknowns);
	serve("127.0.0.1#1", "blue");
	assert_int_equal(ask(1, "nobody").rcode, DNS_SERVFAIL);
	uint64_t before = dns_server_count(w.s, DNS_N_QUERIES);
	pid_t pid = stop_resolver();
	for (uint16_t i = 0; i < 100; i++)
		send_query(i, "web");
	assert_int_equal(kill(pid, SIGKILL), 0);
	expect_answers(100, "10.0.1.9");
	assert_int_equal(w.lost, 1);
	assert_string_equal(w.reason, "mesh-dns: it was ended by signal 9");
	/* Counters and unknown names outlast it. */
	assert_int_equal(dns_server_count(w.s, DNS_N_QUERIES), before + 100);
	dns_server_unknown(w.s, unknown);
	bool kept = false;
	for (size_t i = 0; i < unknown->n; i++)
		kept |= streq(unknown->v[i].name, "nobody");
	assert_true(kept);
	serve(w.up, "blue");
}

/* More changes come than the channel has room for. */
static void change_much(const char *vip)
{
	for (int i = 0; i < 1000; i++) {
		CLEAN_FREE char *network = xasprintf("n%d", i);
		dns_server_set_zone(w.s, network, make_zone("10.0.1.1", false));
	}
	dns_server_set_zone(w.s, "blue", make_zone(vip, false));
	send_query(0, "web");
}

static void test_slow_resolver_answers_with_the_newest_names(void **)
{
	pid_t pid = stop_resolver();
	change_much("10.0.1.10");
	assert_int_equal(kill(pid, SIGCONT), 0);
	expect_answers(1, "10.0.1.10");
	assert_int_equal(resolver_pid(), pid);
}

static void test_hung_resolver_is_replaced(void **)
{
	stop_resolver();
	change_much("10.0.1.11");
	assert_int_equal(w.lost, 1); /* no change has waited for its end */
	expect_answers(1, "10.0.1.11");
	assert_int_equal(w.lost, 2);
	assert_string_equal(w.reason, "mesh-dns: it did not answer for 5 seconds");
}

static void test_udp_answer_too_big(void **)
{
	uint8_t m[2000];
	struct reply r;
	send_query(81, "wide.example.org");
	struct asked a = upstream_read();
	memcpy(m, a.m, a.n);
	m[2] |= 0x80;
	dns_put16(m + 6, 60);
	for (unsigned i = 0; i < 60; i++)
		memcpy(m + a.n + i * 16, (uint8_t[]){ 0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 192, 0, 2, 7 }, 16);
	upstream_send(&a, m, a.n + 960);
	read_reply(&r);
	assert_true(r.tc);
	assert_true(r.n <= 512);
	r = ask(82, "wide.example.org"); /* truncated also when it comes from the cache */
	assert_true(r.tc);
	assert_true(r.n <= 512);
	assert_string_equal(r.ip, "192.0.2.7");
}

/* The server has room for 1232 bytes over UDP, and the client for 4096. */
static void test_a_client_with_room_gets_a_large_answer(void **)
{
	uint8_t m[DNS_UDP_MAX], head[2];
	struct reply r;
	size_t q = make_query(m, 83, "large.example.org", DNS_A), n = put_cookie(m, q, 1);
	dns_put16(m + q + 3, DNS_UDP_MAX);
	assert_int_equal(send(w.client, m, n, 0), n);
	struct asked a = upstream_read();
	a.m[2] |= 0x82;
	upstream_send(&a, a.m, a.n);

	CLEAN_CLOSE int up = accept4(w.up_tcp, NULL, NULL, SOCK_CLOEXEC);
	recv_all(up, head, 2);
	recv_all(up, m + 2, dns_get16(head));
	m[4] |= 0x80;
	dns_put16(m + 2 + 6, 150);
	dns_put16(m + 2 + 10, 0);
	for (n = q; n < q + 150 * 16; n += 16)
		memcpy(m + 2 + n, (uint8_t[]){ 0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 192, 0, 2, 7 }, 16);
	dns_put16(m, (unsigned)n);
	assert_int_equal(send(up, m, n + 2, MSG_NOSIGNAL), n + 2);

	read_reply(&r);
	assert_false(r.tc);
	assert_int_equal(r.answers, 150);
}

static void test_garbage(void **)
{
	uint8_t m[64];
	memset(m, 0xff, sizeof(m));
	assert_int_equal(send(w.client, m, 5, 0), 5);
	assert_int_equal(send(w.client, m, sizeof(m), 0), sizeof(m)); /* has the flag of an answer */
	memset(m, 0, sizeof(m));
	m[1] = 9;
	assert_int_equal(send(w.client, m, 12, 0), 12); /* without a question */
	struct reply r;
	read_reply(&r);
	assert_int_equal(r.id, 9);
	assert_int_equal(r.rcode, DNS_FORMERR);
	r = ask(91, "web");
	assert_int_equal(r.rcode, 0);
	/* A TCP client that sends garbage is disconnected. */
	int fd = dial_tcp();
	assert_int_equal(send(fd, "\0\5abcde", 7, 0), 7);
	assert_int_equal(recv(fd, m, sizeof(m), 0), 0);
	close(fd);
}

static void test_del_closes(void **)
{
	int fd = dial_tcp();
	send_query(95, "pending.example.org"); /* open when the task ends */
	(void)upstream_read();
	dns_server_del_task(w.s, "task");
	dns_server_settle(w.s);
	struct sockaddr_in at = w.at;
	int udp = bound(SOCK_DGRAM, &at);
	assert_true(udp >= 0);
	close(udp);
	char c;
	assert_true(recv(fd, &c, 1, 0) <= 0);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_name),
		cmocka_unit_test(test_links),
		cmocka_unit_test(test_forward_and_cache),
		cmocka_unit_test(test_options_stay_between_two_ends),
		cmocka_unit_test(test_refusals_are_followed_by_the_next),
		cmocka_unit_test(test_many_at_once_in_any_order),
		cmocka_unit_test(test_nobody_answers),
		cmocka_unit_test(test_host_resolv_conf),
		cmocka_unit_test(test_internal_only),
		cmocka_unit_test(test_tcp),
		cmocka_unit_test(test_burst_of_forwards),
		cmocka_unit_test(test_killed_resolver_loses_no_queued_question),
		cmocka_unit_test(test_slow_resolver_answers_with_the_newest_names),
		cmocka_unit_test(test_hung_resolver_is_replaced),
		cmocka_unit_test(test_udp_answer_too_big),
		cmocka_unit_test(test_a_client_with_room_gets_a_large_answer),
		cmocka_unit_test(test_garbage),
		cmocka_unit_test(test_del_closes),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
