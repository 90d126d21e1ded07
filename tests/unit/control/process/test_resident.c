/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This program also stands in for mesh-metrics and mesh-webhooks, and sends the daemon's end what a test tells it to. */
#include <sys/un.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "control/features/door/haproxy/webhook.h"
#include "control/features/door/node/webhooks.h"
#include "control/meshd/scrape.h"
#include "control/process/resident_uv.h"

#include "tests/support/resident.h"

/* Each message that it gets on a connection has its length before it. A length of 0 has it pass on the daemon's answer. */
static int stand_in(void)
{
	static char message[2 * RESIDENT_MESSAGE_MAX];
	uint32_t n;
	(void)poll(&(struct pollfd){ CHANNEL_FD + 1, POLLIN }, 1, -1);
	int fd = accept(CHANNEL_FD + 1, NULL, NULL);
	while (recv(fd, &n, sizeof(n), MSG_WAITALL) == sizeof(n)) {
		ssize_t got = n ? recv(fd, message, n, MSG_WAITALL) : read(CHANNEL_FD, message, sizeof(message));
		if (got <= 0 || write(n ? CHANNEL_FD : fd, message, (size_t)got) != got)
			break;
	}
	_exit(1);
}

static char dir[] = "/tmp/mesh-resident-XXXXXX";
static unsigned asked;

static int setup(void **)
{
	return open_loop("/proc/self/exe") || !mkdtemp(dir);
}

static int teardown(void **)
{
	fs_remove_tree(dir);
	return child() || close_loop();
}

static int dial(const char *name)
{
	struct sockaddr_un at = { AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	snprintf(at.sun_path, sizeof(at.sun_path), "%s/%s", dir, name);
	assert_int_equal(connect(fd, (struct sockaddr *)&at, sizeof(at)), 0);
	return fd;
}

static void tell(int fd, const void *p, uint32_t n)
{
	send_all(fd, &n, sizeof(n));
	send_all(fd, p, n);
}

static void is_ended_by(int fd, const void *p, uint32_t n, const char *loss)
{
	unsigned before = losses;
	tell(fd, p, n);
	await(fd, POLLIN);
	assert_int_equal(losses, before + 1);
	assert_string_equal(last_loss, loss);
	close(fd);
}

static unsigned status_of_answer(int fd)
{
	struct httpd_answer head;
	tell(fd, NULL, 0);
	await(fd, POLLIN);
	assert_int_equal(read(fd, &head, sizeof(head)), sizeof(head));
	return head.status;
}

static void forged_pushes_end_the_process(void **)
{
	static const char malformed[] = "mesh-webhooks: it sent a malformed question", large[RESIDENT_MESSAGE_MAX + 1];
	const struct webhook_question small = { 2, "shop" }, huge = { WEBHOOK_BODY_MAX + 1, "shop" };
	struct webhook_question endless = small;
	struct api *const none = NULL;
	struct door_webhooks *w = door_webhooks_open(&loop, dir, &none);
	memset(endless.stack, 'x', sizeof(endless.stack));
	is_ended_by(dial(DOOR_WEBHOOK_SOCKET), &small, sizeof(small) - 1, malformed);
	is_ended_by(dial(DOOR_WEBHOOK_SOCKET), &huge, sizeof(huge), malformed);
	is_ended_by(dial(DOOR_WEBHOOK_SOCKET), &endless, sizeof(endless), malformed);
	is_ended_by(dial(DOOR_WEBHOOK_SOCKET), large, sizeof(large),
	            "mesh-webhooks: it sent a message that is too long");
	int fd = dial(DOOR_WEBHOOK_SOCKET);
	tell(fd, &small, sizeof(small));
	is_ended_by(fd, "abc", 3, "mesh-webhooks: it sent more of a body than it had announced");

	/* The next process does not go on with that body. */
	fd = dial(DOOR_WEBHOOK_SOCKET);
	tell(fd, &small, sizeof(small));
	tell(fd, "ab", 2);
	assert_int_equal(status_of_answer(fd), 503);
	door_webhooks_close(w);
	close(fd);
}

static void metrics(void *, struct buf *out)
{
	asked++;
	memset(buf_reserve(out, 8 << 20), '#', 8 << 20); /* more than the channel holds */
	out->len += 8 << 20;
}

static const char *on_question(void *arg, const void *p, size_t n, struct buf *answer)
{
	return scrape_answer(&(struct scrape_ops){ metrics }, arg, p, n, answer);
}

static struct resident *start_metrics(void)
{
	static const struct resident_ops ops = { METRICS_PROGRAM, on_question };
	CLEAN_FREE char *path = xasprintf("%s/metrics", dir);
	return resident_start(&loop, &ops, NULL, listen_unix(path, 8));
}

static void forged_questions_end_the_process(void **)
{
	static const char unknown[] = "mesh-metrics: it sent an unknown question";
	static const struct metrics_question all[] = { { 0 }, { METRICS_HEALTH + 1 }, { METRICS_TEXT, 80 } },
					     two[] = { { METRICS_TEXT }, { METRICS_TEXT } };
	struct resident *r = start_metrics();
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		is_ended_by(dial("metrics"), &all[i], sizeof(all[i]), unknown);
	is_ended_by(dial("metrics"), two, sizeof(two), unknown);
	assert_int_equal(asked, 0);
	resident_close(r);
}

static void an_unread_answer_stops_further_questions(void **)
{
	static const struct metrics_question q = { METRICS_TEXT };
	struct resident *r = start_metrics();
	int fd = dial("metrics");
	for (int i = 0; i < 5; i++)
		tell(fd, &q, sizeof(q));
	assert_int_equal(status_of_answer(fd), 200);
	for (int i = 0; i < 5; i++)
		uv_run(&loop, UV_RUN_NOWAIT);
	assert_int_equal(asked, 1);
	resident_close(r);
	close(fd);
}

static void a_process_that_stands_still_is_replaced(void **)
{
	static const struct metrics_question q = { METRICS_TEXT };
	struct resident *r = start_metrics();
	pid_t pid = child();
	assert_true(pid > 0 && !kill(pid, SIGSTOP));
	int fd = dial("metrics");
	tell(fd, &q, sizeof(q));
	assert_int_equal(status_of_answer(fd), 200);
	assert_string_equal(last_loss, "mesh-metrics: it did not answer for 5 seconds");
	resident_close(r);
	close(fd);
}

int main(int, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(forged_pushes_end_the_process),
		cmocka_unit_test(forged_questions_end_the_process),
		cmocka_unit_test(an_unread_answer_stops_further_questions),
		cmocka_unit_test(a_process_that_stands_still_is_replaced),
	};
	return starts_with(argv[0], "mesh-") ? stand_in() : cmocka_run_group_tests(tests, setup, teardown);
}
