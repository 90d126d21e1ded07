/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Connections that have a confined process: with nodes that are refused, and with crowds of strangers. */
#include "tests/unit/control/net/two_ends.h"

#include <fcntl.h>
#include <signal.h>

#include "base/os/confined.h"
#include "control/net/crypto.h"
#include "control/net/frame.h"
#include "control/net/pace.h"
#include "control/net/tls.h"
#include "control/net/tls_process.h"

static char lost[32]; /* the name of the last lost process */

/* Returns the number of children with this name, and the last one in *pid. */
static unsigned children(const char *name, pid_t *pid)
{
	CLEAN_FREE char *path = xasprintf("/proc/self/task/%d/children", getpid());
	FILE *f = fopen(path, "re");
	unsigned n = 0;
	if (!f)
		skip();

	for (pid_t child; fscanf(f, "%d", &child) == 1;) {
		CLEAN_FREE char *comm = xasprintf("/proc/%d/comm", child);
		CLEAN_CLOSE int fd = open(comm, O_RDONLY | O_CLOEXEC);
		char text[32] = "";
		if (read(fd, text, sizeof(text) - 1) > 0 && streq(strtok(text, "\n"), name)) {
			*pid = child;
			n++;
		}
	}
	fclose(f);
	return n;
}

static bool has_processes(void *n)
{
	pid_t pid;
	return children(TLS_PROCESS_NAME, &pid) == *(unsigned *)n;
}

static void wait_for_processes(unsigned n)
{
	run_until(&loop, has_processes, &n);
}

/* ---- a node of 0.2.0: plain TLS on a thread ---- */

struct older {
	pthread_t thread;
	int fd; /* a server's listens */
	bool server, retries, done;
	struct net_identity *id;
	unsigned refused;
	char heard[1024]; /* the first frame */
};

static bool speak(struct older *o, int fd)
{
	uint8_t rest[256];
	WOLFSSL *ssl = wolfSSL_new(net_identity_ctx(o->id, o->server));
	wolfSSL_set_fd(ssl, fd);
	if (o->retries)
		wolfSSL_NoKeyShares(ssl); /* the server has to ask for one */
	bool up = wolfSSL_negotiate(ssl) == WOLFSSL_SUCCESS;
	if (up)
		(void)wolfSSL_read(ssl, o->heard, sizeof(o->heard)); /* The test looks at what has come. */
	wolfSSL_free(ssl);
	shutdown(fd, SHUT_WR);
	while (read(fd, rest, sizeof(rest)) > 0)
		;
	close(fd);
	return up;
}

static void *run_older(void *arg)
{
	struct older *o = arg;
	while (!speak(o, o->server ? accept4(o->fd, NULL, NULL, SOCK_CLOEXEC) : o->fd) && o->server && !o->refused++)
		;
	tls_settle(); /* the library caches for each thread */
	__atomic_store_n(&o->done, true, __ATOMIC_RELEASE);
	return NULL;
}

static void assert_is_told_the_way(struct older *o, bool *ended)
{
	static const char way[] = "upgrade that node to 0.5.0 first";
	assert_int_equal(pthread_create(&o->thread, NULL, run_older, o), 0);
	run_until(&loop, is_set, ended);
	run_until(&loop, is_set, &o->done);
	pthread_join(o->thread, NULL);
	assert_false(client.open || server.open);
	assert_non_null(memmem(o->heard, sizeof(o->heard), way, strlen(way)));
}

static void a_caller_without_a_preface_is_refused(void **)
{
	for (int retries = 0; retries < 2; retries++) {
		struct net_listener *l = listener();
		struct older o = { .fd = dial(net_listener_port(l)), .id = worker, .retries = retries };
		assert_is_told_the_way(&o, &refused);
		assert_int_equal(refusal.code, MESH_E_VERSION);
		net_listener_close(l, NULL, NULL);
	}
}

static void a_server_without_a_preface_is_refused(void **)
{
	uint16_t port;
	CLEAN_CLOSE int fd = listen_plainly(&port);
	struct older o = { .fd = fd, .server = true, .id = manager };
	call(worker, port);
	assert_is_told_the_way(&o, &client.closed);
	assert_int_equal(client.err.code, MESH_E_VERSION);
}

/* ---- strangers ---- */

static void nodes_need_no_process(void **)
{
	struct net_listener *l = listener();
	pid_t pid;
	wait_for_processes(0);
	connect_as(worker, net_listener_port(l));
	assert_int_equal(children(TLS_PROCESS_NAME, &pid), 0);
	close_both_ends();
	net_listener_close(l, NULL, NULL);
}

/* Most say nothing; some begin a handshake and stop. */
static void a_crowd_keeps_nobody_out(void **)
{
	struct net_listener *l = listener();
	struct net_identity *nobody = net_identity_anonymous();
	int fds[400];
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
		fds[i] = dial(net_listener_port(l));
		if (i >= ARRAY_SIZE(fds) - 36)
			assert_int_equal(write(fds[i], "\x16", 1), 1);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	wait_for_processes(36);
	struct net_identity *const comers[] = { worker, nobody };
	for (size_t i = 0; i < ARRAY_SIZE(comers); i++) {
		connect_as(comers[i], net_listener_port(l));
		close_both_ends();
	}
	net_listener_close(l, NULL, NULL);
	wait_for_processes(0);
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
		close(fds[i]);
	net_identity_free(nobody);
}

static void on_unexpected_end(void *, const struct mesh_err *err)
{
	fail_msg("%s", err->msg);
}

static void clients_beyond_the_limit_wait(void **)
{
	static const struct tls_process_ops process_ops = { .on_end = on_unexpected_end };
	const struct tls_process_spec spec = { true, manager, net_identity_cert(manager), net_identity_key(manager),
		                               &process_ops };
	struct tls_process *processes[TLS_STRANGERS_MAX + 2];
	int fds[ARRAY_SIZE(processes)];
	for (size_t i = 0; i < ARRAY_SIZE(processes); i++) {
		int pair[2];
		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair), 0);
		assert_int_equal(write(pair[0], "\x16", 1), 1);
		assert_int_equal(tls_process_start(&loop, pair[1], &spec, &processes[i], NULL), 0);
		close(pair[1]);
		fds[i] = pair[0];
	}
	wait_for_processes(TLS_STRANGERS_MAX);

	/* The process of a connection that this node makes does not wait, and is forked after all that were admitted. */
	struct net_identity *nobody = net_identity_anonymous();
	uint16_t port;
	pid_t pid;
	CLEAN_CLOSE int listening = listen_plainly(&port);
	call(nobody, port);
	CLEAN_CLOSE int called = accept_one(listening);
	run_until(&loop, is_readable, &called);
	net_close(client.c, NULL);
	run_until(&loop, is_set, &client.closed);
	net_identity_free(nobody);
	assert_in_range(children(TLS_PROCESS_NAME, &pid), TLS_STRANGERS_MAX, TLS_STRANGERS_MAX + 1);

	tls_process_keep(processes[0]);
	tls_process_keep(processes[1]);
	wait_for_processes(TLS_STRANGERS_MAX + 2);
	for (size_t i = 0; i < ARRAY_SIZE(processes); i++) {
		tls_process_close(processes[i]);
		close(fds[i]);
	}
	wait_for_processes(0);
}

/* ---- lost processes ---- */

static void on_lost(void *, const char *name, const char *reason)
{
	assert_string_equal(reason, "it was ended by signal 9");
	assert_string_equal(lost, "");
	snprintf(lost, sizeof(lost), "%s", name);
}

static bool one_is_lost(void *)
{
	return lost[0];
}

static pid_t newest(const char *name)
{
	pid_t pid = 0;
	assert_true(children(name, &pid));
	return pid;
}

static void kill_newest(const char *name)
{
	assert_int_equal(kill(newest(name), SIGKILL), 0);
	run_until(&loop, one_is_lost, NULL);
	assert_string_equal(lost, name);
	lost[0] = 0;
}

static void a_process_that_dies_is_reported(void **)
{
	struct net_listener *l = listener();
	CLEAN_CLOSE int fd = dial(net_listener_port(l));
	CLEAN_CLOSE int next = dial(net_listener_port(l));
	char byte;
	assert_int_equal(write(fd, "\x16", 1), 1);
	wait_for_processes(1);
	pid_t original = newest(FORK_SERVER_NAME);
	kill_newest(TLS_PROCESS_NAME);
	assert_true(read(fd, &byte, 1) <= 0);

	/* The next process has other addresses. */
	assert_int_equal(write(next, "\x16", 1), 1);
	wait_for_processes(1);
	assert_int_not_equal(newest(FORK_SERVER_NAME), original);
	net_listener_close(l, NULL, NULL);
}

static bool server_has_bytes(void *)
{
	return server.got;
}

static void connections_outlive_the_fork_server(void **)
{
	struct net_listener *l = listener();
	struct net_identity *nobody = net_identity_anonymous();
	for (int i = 0; i < 2; i++) {
		connect_as(nobody, net_listener_port(l));
		kill_newest(FORK_SERVER_NAME);
		assert_true(net_send(client.c, NET_JOIN_ROOT, 1, "x", 1));
		run_until(&loop, server_has_bytes, NULL);
		close_both_ends();
	}
	net_listener_close(l, NULL, NULL);
	net_identity_free(nobody);
}

/* ---- the loop's time ---- */

static void work_for_30_ms(void *done)
{
	int64_t until = clock_mono_ns() + 30 * NS_PER_MS;
	while (clock_mono_ns() < until)
		;
	*(bool *)done = true;
}

static void a_burst_leaves_the_loop_its_turns(void **)
{
	bool done[3] = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(done); i++)
		pace_add(&loop, work_for_30_ms, &done[i]);
	pace_cancel(&done[1]);

	while (!done[0])
		uv_run(&loop, UV_RUN_NOWAIT);
	assert_false(done[2]);
	run_until(&loop, is_set, &done[2]);
	assert_false(done[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_caller_without_a_preface_is_refused),
		cmocka_unit_test(a_server_without_a_preface_is_refused),
		cmocka_unit_test(nodes_need_no_process),
		cmocka_unit_test(a_crowd_keeps_nobody_out),
		cmocka_unit_test(clients_beyond_the_limit_wait),
		cmocka_unit_test(a_process_that_dies_is_reported),
		cmocka_unit_test(connections_outlive_the_fork_server),
		cmocka_unit_test(a_burst_leaves_the_loop_its_turns),
	};
	ends_init();
	confined_on_lost(on_lost, NULL);
	int rc = cmocka_run_group_tests(tests, NULL, NULL);
	return rc | ends_fini();
}
