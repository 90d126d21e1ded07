/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A manager that listens and a worker that calls, for tests that play the other end on a socket. */
#pragma once

#include "tests/unit/control/net/net_fixture.h"

#include <arpa/inet.h>
#include <poll.h>
#include <sys/socket.h>

static uv_loop_t loop;
static struct cluster blue;
static struct net_identity *manager, *worker;

struct end {
	struct net_conn *c;
	struct net_peer peer;
	struct mesh_err err;
	bool open, closed;
	size_t got;
};
static struct end client, server;
static struct mesh_err refusal; /* the last one of a listener */
static bool refused;

static void on_open(void *arg, struct net_conn *c, const struct net_peer *peer)
{
	struct end *e = arg;
	e->c = c;
	e->peer = *peer;
	e->open = true;
}

static void on_frame(void *arg, struct net_conn *, uint16_t, uint32_t, const uint8_t *, size_t n)
{
	((struct end *)arg)->got += n;
}

static void on_close(void *arg, struct net_conn *, const struct mesh_err *err)
{
	struct end *e = arg;
	e->closed = true;
	e->err = *err;
}

static const struct net_conn_ops ops = { on_open, on_frame, NULL, on_close };

static int on_accept(void *, const struct net_peer *, const struct net_conn_ops **o, void **conn_arg)
{
	*o = &ops;
	*conn_arg = &server;
	return 0;
}

static void on_refused(void *, const struct net_peer *, const struct mesh_err *err)
{
	refusal = *err;
	refused = true;
}

static bool is_set(void *arg)
{
	return __atomic_load_n((bool *)arg, __ATOMIC_ACQUIRE);
}

static struct net_listener *listener(void)
{
	struct net_listener *l;
	client = server = (struct end){ 0 };
	refused = false;
	assert_int_equal(net_listen(&loop, manager, "127.0.0.1:0", on_accept, NULL, &l, NULL), 0);
	net_listener_on_refused(l, on_refused);
	return l;
}

static struct sockaddr_in loopback(uint16_t port)
{
	return (struct sockaddr_in){ AF_INET, htons(port), { htonl(INADDR_LOOPBACK) } };
}

static int dial(uint16_t port)
{
	struct sockaddr_in to = loopback(port);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
	return fd;
}

static int listen_plainly(uint16_t *port)
{
	struct sockaddr_in at = loopback(0);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_false(bind(fd, (struct sockaddr *)&at, sizeof(at)) || listen(fd, 2) ||
	             getsockname(fd, (struct sockaddr *)&at, &(socklen_t){ sizeof(at) }));
	*port = ntohs(at.sin_port);
	return fd;
}

static bool is_readable(void *fd)
{
	return poll(&(struct pollfd){ *(int *)fd, POLLIN, 0 }, 1, 0) > 0;
}

static int accept_one(int fd)
{
	run_until(&loop, is_readable, &fd);
	return accept4(fd, NULL, NULL, SOCK_CLOEXEC);
}

static void call(struct net_identity *id, uint16_t port)
{
	client = server = (struct end){ 0 };
	assert_int_equal(net_connect(&loop, id, "127.0.0.1", port, NULL, &ops, &client, &client.c, NULL), 0);
}

static bool is_decided(void *)
{
	return client.closed || (client.open && server.open);
}

static void connect_as(struct net_identity *id, uint16_t port)
{
	call(id, port);
	run_until(&loop, is_decided, NULL);
	assert_string_equal(client.err.msg, "");
}

static void close_both_ends(void)
{
	net_close(client.c, NULL);
	run_until(&loop, is_set, &client.closed);
	run_until(&loop, is_set, &server.closed);
}

static uv_timer_t tick;

static void on_tick(uv_timer_t *t)
{
	(void)t; /* wakes the loop, so that run_until looks at its condition */
}

static void ends_init(void)
{
	tls_process_enter();
	cluster_make(&blue, 1);
	manager = node_of(&blue, true);
	worker = node_of(&blue, false);
	uv_loop_init(&loop);
	uv_timer_init(&loop, &tick);
	uv_timer_start(&tick, on_tick, 10, 10);
}

static int ends_fini(void)
{
	uv_close((uv_handle_t *)&tick, NULL);
	return loop_finish(&loop);
}
