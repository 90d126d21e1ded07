// SPDX-License-Identifier: GPL-2.0-or-later
/* The listener of --metrics-addr, with the real mesh-metrics. */
#include <arpa/inet.h>
#include <signal.h>

#include "control/meshd/scrape.h"
#include "tests/support/resident.h"

#define CONNS_MAX 64
#define LINES 800000 /* more than the channel and a connection hold */

static struct scrape *scrape;
static struct sockaddr_in at = { .sin_family = AF_INET };
static struct buf answer, text;

static void metrics(void *, struct buf *out)
{
	buf_put(out, text.data, text.len);
}

static bool health(void *, unsigned port, struct buf *out)
{
	buf_printf(out, "port %u\n", port);
	return port != 81;
}

static int setup(void **)
{
	static const struct scrape_ops ops = { metrics, health };
	int rc = -1;

	assert_int_equal(open_loop(NULL), 0);
	for (unsigned i = 0; i < LINES; i++)
		buf_printf(&text, "mesh %u\n", i);
	at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	for (unsigned port = 20000; rc && port < 20100; port++) {
		CLEAN_FREE char *addr = xasprintf("127.0.0.1:%u", port);
		at.sin_port = htons((uint16_t)port);
		rc = scrape_open(&loop, addr, &ops, NULL, &scrape, NULL);
	}
	return rc;
}

static int teardown(void **)
{
	scrape_close(scrape);
	buf_fini(&answer);
	buf_fini(&text);
	return child() || close_loop();
}

static int dial(const char *request)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(connect(fd, (struct sockaddr *)&at, sizeof(at)), 0);
	send_all(fd, request, strlen(request));
	return fd;
}

static unsigned ask(const char *request)
{
	return read_answer(dial(request), &answer);
}

static const char *body(void)
{
	return strstr(buf_str(&answer), "\r\n\r\n") + 4;
}

static void answers(void **)
{
	char endless[4097] = "";

	assert_int_equal(ask("GET /health HTTP/1.1\r\n\r\n"), 200);
	assert_string_equal(body(), "port 0\n");
	assert_int_equal(ask("GET /health/81 HTTP/1.1\r\n\r\n"), 503);
	assert_string_equal(body(), "port 81\n");
	assert_int_equal(ask("HEAD /health/65535 HTTP/1.1\r\n\r\n"), 200);
	assert_string_equal(strstr(buf_str(&answer), "Content-Length"),
	                    "Content-Length: 11\r\nConnection: close\r\n\r\n");
	assert_int_equal(ask("GET /info HTTP/1.1\r\n\r\n"), 404);
	assert_int_equal(ask("POST /metrics HTTP/1.1\r\n\r\n"), 400);
	assert_int_equal(ask(memset(endless, 'x', sizeof(endless) - 1)), 400);
}

static void slow_clients_hold_nobody_up(void **)
{
	int writer = dial("GET /hea"), reader = dial("GET /metrics HTTP/1.1\r\n\r\n");

	await(reader, POLLIN);
	assert_int_equal(ask("GET /health HTTP/1.1\r\n\r\n"), 200);
	send_all(writer, "lth HTTP/1.0\n\n", 14);
	assert_int_equal(read_answer(writer, &answer), 200);
	assert_int_equal(read_answer(reader, &answer), 200);
	assert_true(streq(body(), buf_str(&text)));
}

static void connections_are_limited(void **)
{
	int open[CONNS_MAX];

	for (int i = 0; i < CONNS_MAX; i++)
		open[i] = dial("GET /health HTTP/1.1\r\n");
	assert_int_equal(ask(""), 0);
	for (int i = 0; i < CONNS_MAX; i++) {
		send_all(open[i], "\r\n", 2);
		assert_int_equal(read_answer(open[i], &answer), 200);
	}
	assert_int_equal(ask("GET /health HTTP/1.1\r\n\r\n"), 200);
}

static void a_client_waits_for_the_next_process(void **)
{
	assert_int_equal(losses, 0);
	assert_true(child() > 0 && !kill(child(), SIGKILL));
	while (!losses)
		uv_run(&loop, UV_RUN_ONCE);
	assert_string_equal(last_loss, "mesh-metrics: it was ended by signal 9");
	assert_int_equal(ask("GET /health HTTP/1.1\r\n\r\n"), 200);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(answers),
		cmocka_unit_test(slow_clients_hold_nobody_up),
		cmocka_unit_test(connections_are_limited),
		cmocka_unit_test(a_client_waits_for_the_next_process),
	};

	return cmocka_run_group_tests_name("scrape", tests, setup, teardown);
}
