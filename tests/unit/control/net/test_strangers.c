/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Connections that have a confined process: with nodes of an earlier release, and with crowds of strangers. */
#include "tests/unit/control/net/two_ends.h"

#include <signal.h>

#include "base/os/confined.h"
#include "control/net/crypto.h"
#include "control/net/frame.h"
#include "control/net/tls.h"

#define BULK_BYTES (3u << 20)
#define PROCESSES_MAX 32

static unsigned lost;

/* Returns their number, and the last one in *pid. */
static unsigned children(pid_t *pid)
{
	CLEAN_FREE char *path = xasprintf("/proc/self/task/%d/children", getpid());
	FILE *f = fopen(path, "re");
	unsigned n = 0;
	if (!f)
		skip();
	while (fscanf(f, "%d", pid) == 1)
		n++;
	fclose(f);
	return n;
}

/* ---- a node of an earlier release: plain TLS on a thread, a hello, BULK_BYTES in frames, and the end ---- */

struct older {
	pthread_t thread;
	int fd; /* a server's listens */
	bool server, retries, done;
	struct net_identity *id;
	unsigned refused;
};

static bool speak(struct older *o, int fd)
{
	static const uint8_t part[BULK_BYTES / 64];
	CLEAN_BUF struct buf b = { 0 };
	uint8_t hello[FRAME_HEADER_BYTES + 4];
	WOLFSSL *ssl = wolfSSL_new(net_identity_ctx(o->id, o->server));
	wolfSSL_set_fd(ssl, fd);
	if (o->retries)
		wolfSSL_NoKeyShares(ssl); /* the server has to ask for one */
	bool up = wolfSSL_negotiate(ssl) == WOLFSSL_SUCCESS;
	frame_put(&b, NET_HELLO, 0, "\1\0\1\0", 4);
	for (int i = 0; i < 64; i++)
		frame_put(&b, NET_DATA, 1, part, sizeof(part));
	if (up && wolfSSL_read(ssl, hello, sizeof(hello)) > 0 && wolfSSL_write(ssl, b.data, (int)b.len) > 0)
		(void)wolfSSL_shutdown(ssl);
	wolfSSL_free(ssl);
	shutdown(fd, SHUT_WR);
	while (read(fd, hello, sizeof(hello)) > 0)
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

/* The receiver gets all bytes before the end. */
static void hear_all(struct older *o, struct end *e)
{
	assert_int_equal(pthread_create(&o->thread, NULL, run_older, o), 0);
	run_until(&loop, is_set, &e->open);
	run_until(&loop, is_set, &e->closed);
	run_until(&loop, is_set, &o->done);
	pthread_join(o->thread, NULL);
	assert_string_equal(e->peer.node.s, net_identity_self(o->id)->node.s);
	assert_int_equal(e->got, BULK_BYTES);
	assert_int_equal(e->err.code, MESH_E_CLOSED);
}

static void an_older_node_calls(void **state)
{
	struct net_listener *l = listener();
	(void)state;
	for (int retries = 0; retries < 2; retries++) {
		struct older o = { .fd = dial(net_listener_port(l)), .id = worker, .retries = retries };
		server = (struct end){ 0 };
		hear_all(&o, &server);
	}
	net_listener_close(l, NULL, NULL);
}

static void an_older_node_is_called(void **state)
{
	uint16_t port;
	CLEAN_CLOSE int fd = listen_plainly(&port);
	struct older o = { .fd = fd, .server = true, .id = manager };
	(void)state;
	call(worker, port);
	hear_all(&o, &client);
	assert_int_equal(o.refused, 1);
}

/* ---- strangers ---- */

static void nodes_need_no_process(void **state)
{
	struct net_listener *l = listener();
	pid_t pid;
	(void)state;
	connect_as(worker, net_listener_port(l));
	assert_int_equal(children(&pid), 0);
	close_both_ends();
	net_listener_close(l, NULL, NULL);
}

/* Most say nothing; some begin a handshake and stop. */
static void a_crowd_keeps_nobody_out(void **state)
{
	struct net_listener *l = listener();
	struct net_identity *nobody = net_identity_anonymous();
	int fds[400];
	pid_t pid;
	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
		fds[i] = dial(net_listener_port(l));
		if (i >= ARRAY_SIZE(fds) - PROCESSES_MAX - 4)
			assert_int_equal(write(fds[i], "\x16", 1), 1);
		uv_run(&loop, UV_RUN_NOWAIT);
		assert_in_range(children(&pid), 0, PROCESSES_MAX);
	}
	struct net_identity *const comers[] = { worker, nobody };
	for (size_t i = 0; i < ARRAY_SIZE(comers); i++) {
		connect_as(comers[i], net_listener_port(l));
		close_both_ends();
	}
	net_listener_close(l, NULL, NULL);
	assert_int_equal(children(&pid), 0);
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
		close(fds[i]);
	net_identity_free(nobody);
}

static void on_lost(void *arg, const char *name, const char *reason)
{
	(void)arg;
	assert_string_equal(name, "mesh-tls");
	assert_string_equal(reason, "it was ended by signal 9");
	lost++;
}

static bool one_is_lost(void *arg)
{
	(void)arg;
	return lost == 1;
}

static bool has_a_child(void *arg)
{
	return children(arg);
}

static void a_process_that_dies_is_reported(void **state)
{
	struct net_listener *l = listener();
	CLEAN_CLOSE int fd = dial(net_listener_port(l));
	pid_t pid;
	char byte;
	(void)state;
	assert_int_equal(lost, 0);
	assert_int_equal(write(fd, "\x16", 1), 1);
	run_until(&loop, has_a_child, &pid);
	assert_int_equal(kill(pid, SIGKILL), 0);
	run_until(&loop, one_is_lost, NULL);
	assert_true(read(fd, &byte, 1) <= 0);
	net_listener_close(l, NULL, NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_older_node_calls),
		cmocka_unit_test(an_older_node_is_called),
		cmocka_unit_test(nodes_need_no_process),
		cmocka_unit_test(a_crowd_keeps_nobody_out),
		cmocka_unit_test(a_process_that_dies_is_reported),
	};
	ends_init();
	confined_on_lost(on_lost, NULL);
	int rc = cmocka_run_group_tests(tests, NULL, NULL);
	return rc | ends_fini();
}
