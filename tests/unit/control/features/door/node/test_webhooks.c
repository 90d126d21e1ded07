/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The socket for webhooks, with the real mesh-webhooks. */
#include <sys/un.h>

#include "base/os/fs.h"
#include "control/api/common/handler.h"
#include "control/api/common/push.h"
#include "control/features/door/haproxy/webhook.h"
#include "control/features/door/node/webhooks.h"
#include "tests/support/resident.h"

#define POST "POST " MD_PUSH_PATH
/* RFC 4231, test case 2. */
#define SIGNED "x-gitea-signature: 5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843\r\n"
#define REST " HTTP/1.1\r\n" SIGNED "Content-Length: 28\r\n\r\nwhat do ya want for nothing?"

static char dir[] = "/tmp/mesh-webhooks-XXXXXX";
static struct door_webhooks *webhooks;
static struct buf answer;
static unsigned pushes;
static bool leaderless;

static const char *secret_of(void *, const char *stack)
{
	return streq(stack, "shop") ? "Jefe" : NULL;
}

static bool pushed(void *, const char *stack)
{
	pushes += !leaderless && streq(stack, "shop");
	return !leaderless;
}

static struct api the_api = { .ops = &(const struct api_ops){ .webhook_secret = secret_of, .pushed = pushed } };
static struct api *api = &the_api;

static int setup(void **)
{
	return open_loop(NULL) || !mkdtemp(dir) || !(webhooks = door_webhooks_open(&loop, dir, &api));
}

static int teardown(void **)
{
	door_webhooks_close(webhooks);
	fs_remove_tree(dir);
	buf_fini(&answer);
	return losses || child() || close_loop();
}

static int dial(const char *request)
{
	struct sockaddr_un at = { AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	snprintf(at.sun_path, sizeof(at.sun_path), "%s/" DOOR_WEBHOOK_SOCKET, dir);
	assert_int_equal(connect(fd, (struct sockaddr *)&at, sizeof(at)), 0);
	send_all(fd, request, strlen(request));
	return fd;
}

static unsigned status_of(int fd)
{
	assert_int_equal(shutdown(fd, SHUT_WR), 0);
	return read_answer(fd, &answer);
}

static void only_a_signed_push_counts(void **)
{
	static const struct {
		unsigned status;
		const char *request;
	} all[] = {
		{ 202, POST "shop" REST },
		{ 202, POST "shop/?from=git" REST },
		{ 202, POST "shop HTTP/1.1\r\n" SIGNED "transfer-encoding: chunked\r\n\r\n"
		            "4\r\nwhat\r\n18\r\n do ya want for nothing?\r\n0\r\n\r\n" },
		{ 403, POST "shop HTTP/1.1\r\n" SIGNED "\r\n" },
		{ 403, POST "shop2" REST },
		{ 403, POST "shop456789012345678901234567890123456789012345678901234567890123" REST },
		{ 404, POST REST },
		{ 404, POST "shop/x" REST },
		{ 404, "POST /volumes/prune" REST },
		{ 405, "PUT " MD_PUSH_PATH "shop" REST },
		{ 400, POST "shop HTTP/1.1\r\ncontent-length: -1\r\n\r\n" },
		{ 413, POST "shop HTTP/1.1\r\ncontent-length: 16777217\r\n\r\nmore" },
		{ 413, POST "shop HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n1\r\nx\r\n1000000\r\n" },
		{ 0, POST "shop HTTP/1.1\r\n" SIGNED "content-length: 29\r\n\r\nwhat do ya want for nothing?" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		pushes = 0;
		assert_int_equal(status_of(dial(all[i].request)), all[i].status);
		assert_int_equal(pushes, all[i].status == 202);
	}
}

static void the_largest_body_holds_nobody_up(void **)
{
	CLEAN_FREE char *body = xcalloc(1, WEBHOOK_BODY_MAX);
	for (size_t i = 0; i < WEBHOOK_BODY_MAX; i += 4099)
		body[i] = (char)i;
	CLEAN_FREE char *signature = push_signature("Jefe", body, WEBHOOK_BODY_MAX);
	CLEAN_FREE char *head = xasprintf(POST "shop HTTP/1.1\r\nX-Hub-Signature-256: %s\r\ncontent-length: %u\r\n\r\n",
	                                  signature, WEBHOOK_BODY_MAX);
	int slow = dial(head);
	send_all(slow, body, WEBHOOK_BODY_MAX - 1);
	assert_int_equal(status_of(dial(POST "shop" REST)), 202);
	send_all(slow, body + WEBHOOK_BODY_MAX - 1, 1);
	assert_int_equal(status_of(slow), 202);
}

static void without_a_leader_or_the_api(void **)
{
	leaderless = true;
	assert_int_equal(status_of(dial(POST "shop" REST)), 503);
	assert_non_null(strstr(buf_str(&answer), "\r\n\r\n{\"message\":\"this node reaches no leader"));
	leaderless = false;
	api = NULL;
	assert_int_equal(status_of(dial(POST "shop" REST)), 503);
	api = &the_api;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_signed_push_counts),
		cmocka_unit_test(the_largest_body_holds_nobody_up),
		cmocka_unit_test(without_a_leader_or_the_api),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
