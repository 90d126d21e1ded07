/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: UDP sessions of an unconnected socket in t1 with the virtual IP. Only t2 serves at first. */
#pragma once

#include "base/os/clock.h"
#include "dataplane/drivers/ebpf/internal.h"
#include "dataplane/netlink/sockdiag.h"
#include "tests/bpf/path/changes.h"

struct session {
	int servers[2];
	int fd;
	struct place client; /* as the last server saw it */
};

/* Returns the index of the server that gets the datagram. */
static int session_send(struct session *s)
{
	struct pollfd p[2] = { { .fd = s->servers[0], .events = POLLIN }, { .fd = s->servers[1], .events = POLLIN } };
	struct place vip = place_of("10.0.1.2", 80);
	char b[8];

	assert_int_equal(sendto(s->fd, "ping", 4, 0, &vip.sa, vip.len), 4);
	assert_true(poll(p, 2, PATIENCE_MS) > 0);
	int at = p[0].revents ? 0 : 1;

	s->client.len = sizeof(s->client.in6);
	assert_int_equal(recvfrom(s->servers[at], b, sizeof(b), 0, &s->client.sa, &s->client.len), 4);
	return at;
}

static void session_answer(const struct session *s)
{
	assert_int_equal(sendto(s->servers[1], "pong", 4, 0, &s->client.sa, s->client.len), 4);
	assert_true(readable(s->fd));
}

static bool session_reads_from_vip(const struct session *s)
{
	struct place vip = place_of("10.0.1.2", 80), from = { .len = sizeof(from.in6) };
	char b[8];

	assert_int_equal(recvfrom(s->fd, b, sizeof(b), 0, &from.sa, &from.len), 4);
	return same_place(&from, &vip);
}

static struct session session_open(void)
{
	struct session s = { .servers = { server(T1, SOCK_DGRAM, 80), server(T2, SOCK_DGRAM, 80) } };

	set_states(DP_STARTING, DP_SERVING);
	move_to(nodes[0].cgroup);
	s.fd = socket_in(T1, SOCK_DGRAM);
	move_to(cgroup2());
	assert_int_equal(session_send(&s), 1);
	return s;
}

static void session_close(const struct session *s)
{
	keeps_sessions = false;
	set_states(DP_SERVING, DP_SERVING);
	close(s->fd);
	close(s->servers[0]);
	close(s->servers[1]);
}

static void stop_t2(bool runs)
{
	keeps_sessions = runs;
	set_states(DP_SERVING, DP_DRAINING);
}

static void only_an_answered_socket_stays_with_a_task_that_stops(void **)
{
	FOR_BOTH_PROTOCOLS
	{
		struct session s = session_open();

		stop_t2(true);
		assert_int_equal(session_send(&s), 0);
		session_close(&s);

		s = session_open();
		session_answer(&s);
		assert_true(session_reads_from_vip(&s));
		stop_t2(true);
		assert_int_equal(session_send(&s), 1);
		stop_t2(false);
		assert_int_equal(session_send(&s), 0);
		session_close(&s);
	}
}

static int64_t poll_answers(int node, const char *task, int64_t now)
{
	const struct ip_addr ip = ip_of(task);

	return ebpf_poll_answers(nodes[node].e, OF_MODE(4097), &ip, now);
}

static void a_node_notices_answers_of_its_task_but_no_requests(void **)
{
	FOR_BOTH_PROTOCOLS
	{
		int64_t client = poll_answers(0, "10.0.1.11", 1), server = poll_answers(1, "10.0.1.12", 1);
		struct session s = session_open();

		assert_int_equal(poll_answers(1, "10.0.1.12", 2), server);
		session_answer(&s);
		assert_int_equal(poll_answers(1, "10.0.1.12", 3 + over6), 3 + over6);
		assert_int_equal(poll_answers(1, "10.0.1.12", 5), 3 + over6);
		assert_int_equal(poll_answers(0, "10.0.1.11", 5), client);
		session_close(&s);
	}
}

/* The daemon looks for unread datagrams after 170 s, and for idle flows after 300 s. */
static void pass_five_minutes(void)
{
	CLEAN_VEC struct ebpf_cookies unread = { 0 };
	const int64_t now = clock_mono_ns();

	enter(T1);
	CLEAN_CLOSE int sd = sd_open(NULL);

	assert_true(sd >= 0);
	ebpf_find_unread(sd, &unread);
	ebpf_renew_sockets(nodes[0].e, &unread, now + 170 * NS_PER_SEC);
	expiry_sweep(nodes[0].e, now + 300 * NS_PER_SEC);
}

static void only_unread_answers_keep_the_flow_of_a_quiet_socket(void **)
{
	FOR_BOTH_PROTOCOLS
	{
		struct session s = session_open();

		session_answer(&s);
		pass_five_minutes();
		assert_true(session_reads_from_vip(&s));
		session_close(&s);

		s = session_open();
		pass_five_minutes();
		session_answer(&s);
		assert_false(session_reads_from_vip(&s));
		session_close(&s);
	}
}
