/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A machine leaves its cluster, against a daemon that hears of its demotion late. */
#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/http.c"
#include "cli/core/poller.c"
#include "cli/core/program.c"
#include "cli/core/ssh.c"
#include "cli/core/units.c"
#include "cli/machine/remote.c"

#include <pthread.h>
#include <sys/socket.h>

static _Atomic int stale; /* for so many more requests of /info the daemon is a manager */
static _Atomic bool has_left;

static void *serve(void *arg)
{
	CLEAN_CLOSE int fd = (int)(intptr_t)arg;
	char text[4096] = "";
	if (read(fd, text, sizeof(text) - 1) <= 0)
		return NULL;
	bool manager = stale > 0, leaves = strstr(text, "/swarm/leave ");
	const char *body = manager ? "{\"Swarm\":{\"ControlAvailable\":true}}" : "{}";
	stale -= strstr(text, "/info ") != NULL;
	has_left = leaves && !manager;
	dprintf(fd, "HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s",
	        leaves && manager ? "503 Service Unavailable" : "200 OK", strlen(body), body);
	return NULL;
}

static pthread_t threads[16];
static size_t connections;

int dial(const char *, struct mesh_err *)
{
	int ends[2];
	assert_true(connections < ARRAY_SIZE(threads));
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
	assert_int_equal(pthread_create(&threads[connections++], NULL, serve, (void *)(intptr_t)ends[1]), 0);
	return ends[0];
}

int dial_lost(const char *, bool, int rc, struct mesh_err *)
{
	return rc;
}

static void only_a_demoted_manager_is_waited_for(void **)
{
	char target[] = "unix:///dev/null";
	for (int demoted = 0; demoted < 2; demoted++) {
		struct mesh_err err = { 0 };
		stale = 2;
		int rc = remote_leave(&(struct remote){ .target = target }, false, demoted, &err);
		while (connections)
			pthread_join(threads[--connections], NULL);
		assert_int_equal(!rc, demoted);
		assert_int_equal(has_left, demoted);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_a_demoted_manager_is_waited_for) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
