/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A sender and a receiver on a unix socket that is absent, slow, goes away, or does not acknowledge. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/logs/sender.h"
#include "control/blocking/thread.h"
#include "tests/support/log_fixture.h"

#define PATIENCE_MS 60000
#define UNTIL(condition)                                                                                               \
	for (int waited = 0; !(condition); waited += 5, usleep(5000))                                                  \
	assert_true(waited < PATIENCE_MS)

static struct sender *sender;
static struct sender_counts counts;
static atomic_bool ended;
static int stop_fd;

static void *run_sender(void *arg)
{
	sender_run(arg);
	ended = true;
	return NULL;
}

/* option: one more of fluentd that is true; NULL: the driver is syslog. */
static void begin(const char *option)
{
	struct md_driver d = { .name = xstrdup(option ? "fluentd" : "syslog") };
	CLEAN_FREE char *address = xasprintf("unix://%s/receiver", dir);
	smap_set(&d.options, option ? "fluentd-address" : "syslog-address", address);
	if (option) {
		smap_set(&d.options, option, "true");
		smap_set(&d.options, "fluentd-retry-wait", "100ms");
	}
	const struct md_log_source source = { .id = "0123456789abcdef", .name = "web", .hostname = "n1" };
	counts = (struct sender_counts){ 0 };
	ended = false;
	stop_fd = eventfd(0, EFD_CLOEXEC);
	const struct sender_conf c = { json, &d, &source, &counts, stop_fd, 0 };
	assert_int_equal(sender_new(&c, &sender, NULL), 0);
	assert_int_equal(work_thread_detach(run_sender, sender), 0);
	sch_clear(&md_driver_schema, &d);
}

static void await_end(void)
{
	UNTIL(ended);
	sender_free(sender);
	close(stop_fd);
	assert_int_equal(counts.failing, 0);
}

static int receiver(int type)
{
	const struct sockaddr_un at = { AF_UNIX, "receiver" };
	int fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
	unlink(at.sun_path);
	assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
	assert_true(type == SOCK_DGRAM || !listen(fd, 4));
	return fd;
}

static int readable(int fd)
{
	assert_int_equal(poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, PATIENCE_MS), 1);
	return fd;
}

/* The text of the next syslog datagram. */
static const char *next_text(int fd)
{
	static char message[512];
	ssize_t n = recv(readable(fd), message, sizeof(message) - 1, 0);
	assert_true(n > 0);
	message[n] = 0;
	return strstr(message, "]: ") + 3;
}

static void expect_lines(int fd, int from, int to)
{
	for (int i = from; i < to; i++) {
		CLEAN_FREE char *line = xasprintf("line %d\n", i);
		assert_string_equal(next_text(fd), line);
	}
}

static void lines_wait_for_the_receiver_and_the_next_daemon(void **)
{
	reopen((struct logw_conf){ .max = 2000, .files = 100, .json = json, .next = sender_next_number(json) });
	write_lines(0, 300);
	begin(NULL);
	UNTIL(counts.failing == 1);
	CLEAN_FREE char *why = sender_trouble(sender);
	assert_non_null(strstr(why, "/receiver: connect: No such file"));
	CLEAN_CLOSE int fd = receiver(SOCK_DGRAM);
	expect_lines(fd, 0, 300);
	UNTIL(counts.sent == 300 && !counts.failing);
	eventfd_write(stop_fd, 1);
	await_end();

	write_lines(300, 400);
	assert_int_equal(sender_unsent(json), 100);
	reopen((struct logw_conf){ .max = 2000, .files = 100, .json = json, .next = sender_next_number(json) });
	begin(NULL);
	expect_lines(fd, 300, 400);
	write_lines(400, 410);
	sender_set_phase(sender, SENDER_FINISH);
	expect_lines(fd, 400, 410);
	await_end();
	assert_true(counts.sent == 110 && !counts.dropped && !sender_unsent(json));
}

/* The receiver reads nothing until the files have been replaced many times. */
static void each_line_is_sent_or_counted(void **)
{
	int next = 0, said = 0;
	CLEAN_CLOSE int fd = receiver(SOCK_DGRAM);
	reopen((struct logw_conf){ .max = 20000, .files = 2, .json = json, .next = 1 });
	begin(NULL);
	for (int i = 0; i < 20000; i += 100) {
		write_lines(i, i + 100);
		sender_wake(sender);
	}
	sender_set_phase(sender, SENDER_FINISH);
	while (next < 20000) {
		const char *text = next_text(fd);
		int gone = *text == '(' ? atoi(text + 1) : 0;
		if (!gone)
			assert_int_equal(atoi(text + strlen("line ")), next);
		next += gone ? gone : 1;
		said += gone;
	}
	await_end();
	assert_true(said > 15000);
	assert_int_equal(counts.dropped, said);
	assert_int_equal(counts.sent, 20000 - said);
}

static void a_removed_container_is_given_up(void **)
{
	reopen((struct logw_conf){ .json = json, .next = 1 });
	write_lines(0, 50);
	begin(NULL);
	sender_set_phase(sender, SENDER_REMOVED);
	await_end();
	assert_true(counts.dropped == 50 && !counts.sent);
	assert_int_equal(sender_unsent(json), 0); /* nobody counts them again */
}

/* The first connection ends without an acknowledgement, so the second gets the same message. */
static void unacknowledged_lines_are_sent_again(void **)
{
	char message[2][4096];
	ssize_t n[2];
	CLEAN_CLOSE int listener = receiver(SOCK_STREAM);
	reopen((struct logw_conf){ .json = json, .next = 1 });
	write_lines(0, 3);
	begin("fluentd-request-ack");
	sender_set_phase(sender, SENDER_FINISH);
	for (int i = 0; i < 2; i++) {
		CLEAN_CLOSE int fd = accept(readable(listener), NULL, NULL);
		n[i] = read(readable(fd), message[i], sizeof(message[i]));
		assert_non_null(memmem(message[i], (size_t)n[i], "line 2", 6));
		assert_int_equal(counts.sent, 0);
		if (i)
			dprintf(fd, "\x81\xa3%s\xb8%.24s", "ack", message[i] + n[i] - MESSAGE_ACK_ID);
	}
	await_end();
	assert_int_equal(n[0], n[1]);
	assert_memory_equal(message[0], message[1], (size_t)n[0]);
	assert_int_equal(counts.sent, 3);
}

static void a_closed_connection_loses_no_line(void **)
{
	CLEAN_CLOSE int listener = receiver(SOCK_STREAM);
	reopen((struct logw_conf){ .json = json, .next = 1 });
	begin(NULL);
	for (int i = 0; i < 3; i++) {
		write_lines(i, i + 1);
		sender_wake(sender);
		CLEAN_CLOSE int fd = accept(readable(listener), NULL, NULL);
		expect_lines(fd, i, i + 1);
	}
	sender_set_phase(sender, SENDER_FINISH);
	await_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = { LOG(lines_wait_for_the_receiver_and_the_next_daemon),
		                            LOG(each_line_is_sent_or_counted), LOG(a_removed_container_is_given_up),
		                            LOG(unacknowledged_lines_are_sent_again),
		                            LOG(a_closed_connection_loses_no_line) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
