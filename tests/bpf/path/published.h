/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: published ports, used from outside, from the nodes themselves and from a task. */
#pragma once

#include <netinet/tcp.h>
#include <sched.h>

#include "base/os/clock.h"
#include "tests/bpf/path/traffic.h"

static bool no_flows(void *)
{
	struct ip_addr t1 = ip_of("10.0.0.11");
	size_t flows;

	OK(ebpf_flow_count(nodes[0].e, &t1, &flows));
	return flows == 0;
}

static void dial_published(void)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int hits[2] = {};

	for (int i = 0; i < 20; i++) {
		check_exchange(srv, CLIENT, "172.31.9.11", 8080, "172.31.9.100", hits);
		check_exchange(srv, CLIENT, "172.31.9.12", 8080, "172.31.9.100", hits);
	}
	assert_true(hits[0] > 5 && hits[1] > 5);
	/* The last connection may still be closing. */
	assert_true(comes_true(no_flows, NULL));
	close(srv[0]);
	close(srv[1]);
}

#define CLOSINGS 1000
#define CLOSINGS_NS 500000000 /* on a busy machine there are fewer */

struct closer {
	int fd, turn; /* turn: 0: nothing to close; the number of the connection that both ends close now; -1: the end */
};

/*
 * Waits as long as the turn is 0, or is not. Spins, because a thread that sleeps wakes too late; yields, because the other
 * may need this CPU.
 */
static int turn_after(struct closer *c, bool none)
{
	int turn;

	for (int i = 1; (turn = __atomic_load_n(&c->turn, __ATOMIC_ACQUIRE), !turn == none); i++)
		if (i % 1000 == 0)
			sched_yield();
	return turn;
}

static void *close_with_the_client(void *arg)
{
	struct closer *c = arg;

	for (int turn; (turn = turn_after(c, true)) > 0;) {
		/* The packets' ways differ in length: one of these delays lets them meet. */
		for (volatile int wait = turn % 100 * 20; wait > 0; wait--)
			continue;
		close(c->fd);
		__atomic_store_n(&c->turn, 0, __ATOMIC_RELEASE);
	}
	return NULL;
}

/* Two CPUs change one flow: it is closed whoever is first. */
static void close_both_ends_at_once(void)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int64_t end = clock_mono_ns() + CLOSINGS_NS;
	struct closer c = {};
	pthread_t thread;

	assert_int_equal(pthread_create(&thread, NULL, close_with_the_client, &c), 0);
	for (int i = 1; i <= CLOSINGS && clock_mono_ns() < end; i++) {
		struct sockaddr_in peer;
		int fd = dial(CLIENT, NULL, 0, "172.31.9.11", 8080);
		assert_true(fd >= 0);
		accepted(srv, &c.fd, &peer);
		__atomic_store_n(&c.turn, i, __ATOMIC_RELEASE);
		close(fd);
		(void)turn_after(&c, false);
	}
	__atomic_store_n(&c.turn, -1, __ATOMIC_RELEASE);
	pthread_join(thread, NULL);
	close(srv[0]);
	close(srv[1]);
	assert_true(comes_true(no_flows, NULL));
}

static void check_bulk(enum ns from, const char *addr)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	bool seen[2] = {};
	struct sockaddr_in peer;

	for (int i = 0; i < 40 && !(seen[0] && seen[1]); i++) {
		int conn, fd = dial(from, NULL, 0, addr, 8080);
		assert_true(fd >= 0);
		int which = accepted(srv, &conn, &peer);
		if (!seen[which]) {
			talk(fd, conn, 4 << 20);
			talk(conn, fd, 4 << 20);
		}
		seen[which] = true;
		close(fd);
		close(conn);
	}
	assert_true(seen[0] && seen[1]);
	close(srv[0]);
	close(srv[1]);
}

static void dial_in_bulk(void)
{
	check_bulk(CLIENT, "172.31.9.11");
	check_bulk(N1, "127.0.0.1");
	if (!over6) /* tasks reach the outside by IPv4 only */
		check_bulk(T1, "172.31.9.11");
}

static void dial_from_the_host(void)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int hits[2] = {}, local[2] = {};

	for (int i = 0; i < 40; i++) { /* enough to reach both backends, whatever ports the kernel chooses */
		check_exchange(srv, N1, "172.31.9.11", 8080, "172.31.9.11", hits);
		check_exchange(srv, N1, "127.0.0.1", 8080, over6 ? "fd00::1:ac1f:90b" : "172.31.9.11", local);
	}
	assert_true(hits[0] && hits[1] && local[0] && local[1]);
	close(srv[0]);
	close(srv[1]);
}

static void from_a_task(void **)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int hits[2] = {};

	for (int i = 0; i < 40 && !(hits[0] && hits[1]); i++)
		check_exchange(srv, T1, "172.31.9.11", 8080, "172.31.9.11", hits);
	assert_true(hits[0] && hits[1]);
	close(srv[0]);
	close(srv[1]);
}

static void dial_host_mode(void)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int hits[2] = {};

	for (int i = 0; i < 4; i++)
		check_exchange(srv, CLIENT, "172.31.9.12", 9090, "172.31.9.100", hits);
	check_exchange(srv, N2, "172.31.9.12", 9090, "172.31.9.12", hits);
	check_exchange(srv, N2, "127.0.0.1", 9090, over6 ? "fd00::1:ac1f:90c" : "172.31.9.12", hits);
	assert_int_equal(hits[0], 0);
	assert_int_equal(hits[1], 6);
	if (over6) { /* a task on an overlay takes what stands for ::1 for a neighbour */
		check_exchange(srv, N2, "127.0.0.1", 9091, "fd00:1::1:ac1f:90c", hits);
		assert_int_equal(hits[1], 7);
	}
	close(srv[0]);
	close(srv[1]);
}

/*
 * A client uses the same port for two addresses of the service. If both flows reach the same task, the second gets
 * another source port there.
 */
static void collide(void)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int same = 0;

	for (uint16_t port = 20000; port < 20040 && same < 4; port++) {
		struct sockaddr_in p1, p2;
		int c1, c2, f1 = dial(CLIENT, "172.31.9.100", port, "172.31.9.11", 8080);
		assert_true(f1 >= 0);
		int w1 = accepted(srv, &c1, &p1);
		int f2 = dial(CLIENT, "172.31.9.100", port, "172.31.9.12", 8080);
		assert_true(f2 >= 0);
		int w2 = accepted(srv, &c2, &p2);
		if (w1 == w2) {
			same++;
			assert_int_equal(ntohs(p1.sin_port), port);
			assert_int_not_equal(p2.sin_port, p1.sin_port);
		}
		talk(f1, c1, 2000);
		talk(f2, c2, 2000);
		talk(c1, f1, 2000);
		talk(c2, f2, 2000);
		close(f1);
		close(f2);
		close(c1);
		close(c2);
	}
	assert_true(same > 0);
	close(srv[0]);
	close(srv[1]);
}

static void ask_by_udp(void)
{
	int srv[2] = { server(T1, SOCK_DGRAM, 80), server(T2, SOCK_DGRAM, 80) };
	int hits[2] = {};

	for (int i = 0; i < 40; i++) {
		struct place to = place_of("172.31.9.11", 8080), peer = { .len = sizeof(peer.in6) };
		struct pollfd p[2] = { { .fd = srv[0], .events = POLLIN }, { .fd = srv[1], .events = POLLIN } };
		char b[8];
		int fd = socket_in(CLIENT, SOCK_DGRAM);
		assert_int_equal(sendto(fd, "ping", 4, 0, &to.sa, to.len), 4);
		assert_true(poll(p, 2, PATIENCE_MS) > 0);
		int w = p[0].revents ? 0 : 1;
		assert_int_equal(recvfrom(srv[w], b, sizeof(b), 0, &peer.sa, &peer.len), 4);
		assert_int_equal(sendto(srv[w], "pong", 4, 0, &peer.sa, peer.len), 4);
		assert_true(readable(fd));
		assert_int_equal(recvfrom(fd, b, sizeof(b), 0, &peer.sa, &peer.len), 4);
		assert_true(same_place(&peer, &to));
		hits[w]++;
		close(fd);
	}
	assert_true(hits[0] && hits[1]);
	close(srv[0]);
	close(srv[1]);
}

/*
 * 1472 bytes of data: over IPv4 the tunnel's outer packet is fragmented, over IPv6 the client sends fragments. The answer
 * leaves the task in fragments.
 */
static void ask_in_fragments(void)
{
	int srv[2] = { server(T1, SOCK_DGRAM, 80), server(T2, SOCK_DGRAM, 80) };
	struct place to = place_of("172.31.9.11", 8080);
	static char data[1472], got[2000];
	int hits[2] = {};

	for (int i = 0; i < 40 && !(hits[0] && hits[1]); i++) {
		struct pollfd p[2] = { { .fd = srv[0], .events = POLLIN }, { .fd = srv[1], .events = POLLIN } };
		struct place peer = { .len = sizeof(peer.in6) };
		int fd = socket_in(CLIENT, SOCK_DGRAM);
		assert_int_equal(sendto(fd, data, sizeof(data), 0, &to.sa, to.len), sizeof(data));
		assert_true(poll(p, 2, PATIENCE_MS) > 0);
		int w = p[0].revents ? 0 : 1;
		assert_int_equal(recvfrom(srv[w], got, sizeof(got), 0, &peer.sa, &peer.len), sizeof(data));
		assert_int_equal(sendto(srv[w], data, sizeof(data), 0, &peer.sa, peer.len), sizeof(data));
		if (!readable(fd)) {
			print_drops();
			fail_msg("no answer over IPv%d from task %d", over6 ? 6 : 4, w + 1);
		}
		assert_int_equal(recv(fd, got, sizeof(got), 0), sizeof(data));
		hits[w]++;
		close(fd);
	}
	assert_true(hits[0] && hits[1]);
	close(srv[0]);
	close(srv[1]);
}

BOTH_PROTOCOLS(published_port, dial_published)
BOTH_PROTOCOLS(closed_at_once, close_both_ends_at_once)
BOTH_PROTOCOLS(bulk, dial_in_bulk)
BOTH_PROTOCOLS(from_the_host, dial_from_the_host)
BOTH_PROTOCOLS(host_mode, dial_host_mode)
BOTH_PROTOCOLS(colliding_ports, collide)
BOTH_PROTOCOLS(udp_both_ways, ask_by_udp)
BOTH_PROTOCOLS(large_datagrams, ask_in_fragments)
