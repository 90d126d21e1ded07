/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: draining, failing and refusing tasks, and a restarted daemon. */
#pragma once

#include "base/os/clock.h"
#include "tests/bpf/path/traffic.h"

static void set_states(enum dp_backend_state s1, enum dp_backend_state s2)
{
	states[0] = s1;
	states[1] = s2;
	for (int k = 0; k < 2; k++) {
		enter(nodes[k].ns);
		set_all(&nodes[k]);
	}
}

/* No task serves: a connection is refused at once. */
static void refused(void **)
{
	set_states(DP_DRAINING, DP_STARTING);
	move_to(nodes[0].cgroup);
	struct sockaddr_in vip = sin_of("10.0.1.2", 80);
	int fd = socket_in(T1, SOCK_STREAM);
	int rc = connect(fd, (struct sockaddr *)&vip, sizeof(vip)), why = errno;
	move_to(cgroup2());
	close(fd);
	set_states(DP_SERVING, DP_SERVING);
	assert_int_equal(rc, -1);
	assert_int_equal(why, ECONNREFUSED);
}

/* n1 knows that its task drains, n2 does not yet: n1 passes on what n2 still sends there, clients notice nothing. */
static void second_chance(void **)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int hits[2] = {};

	states[0] = DP_DRAINING;
	enter(nodes[0].ns);
	set_all(&nodes[0]);
	for (int i = 0; i < 20; i++)
		check_exchange(srv, CLIENT, "172.31.9.12", 8080, "172.31.9.100", hits);
	assert_int_equal(hits[0], 0);
	set_states(DP_SERVING, DP_SERVING);
	close(srv[0]);
	close(srv[1]);
}

/* An unconnected datagram socket asks a service: when its task drains, another one answers. */
static void socket_leaves_who_drains(void **)
{
	int srv[2] = { server(T1, SOCK_DGRAM, 80), server(T2, SOCK_DGRAM, 80) }, at[3];
	struct sockaddr_in vip = sin_of("10.0.1.2", 80);
	char b[8];

	move_to(nodes[0].cgroup);
	int fd = socket_in(T1, SOCK_DGRAM);
	move_to(cgroup2());
	for (int i = 0; i < 3; i++) {
		struct pollfd p[2] = { { .fd = srv[0], .events = POLLIN }, { .fd = srv[1], .events = POLLIN } };
		if (i == 2)
			set_states(at[0] ? DP_SERVING : DP_DRAINING, at[0] ? DP_DRAINING : DP_SERVING);
		assert_int_equal(sendto(fd, "ping", 4, 0, (struct sockaddr *)&vip, sizeof(vip)), 4);
		assert_true(poll(p, 2, PATIENCE_MS) > 0);
		at[i] = p[0].revents ? 0 : 1;
		assert_int_equal(recv(srv[at[i]], b, sizeof(b), 0), 4);
	}
	assert_int_equal(at[1], at[0]);
	assert_int_not_equal(at[2], at[0]);
	set_states(DP_SERVING, DP_SERVING);
	close(fd);
	close(srv[0]);
	close(srv[1]);
}

static uint64_t events_of(struct node *n, enum abi_event event)
{
	struct dp_stats st = {};

	enter(n->ns);
	ebpf_stats(n->e, &st);
	uint64_t count = st.events.v[event].n;
	sch_clear(&dp_stats_schema, &st);
	return count;
}

/* A client has asked a dead task, and then its node learns that. Returns the client's error; -1: it asked again before. */
static int ask_a_dead_task(void)
{
	struct sockaddr_in to = sin_of("172.31.9.12", 8080);
	int why = 0, fd = -1;
	socklen_t len = sizeof(why);
	int64_t asked = 0;

	for (uint64_t before = events_of(&nodes[0], EVENT_ASK_AGAIN);
	     events_of(&nodes[0], EVENT_ASK_AGAIN) == before;) {
		if (fd >= 0)
			close(fd); /* it reached the other task */
		fd = socket_in(CLIENT, SOCK_STREAM | SOCK_NONBLOCK);
		asked = clock_mono_ns();
		assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof(to)), -1);
		assert_int_equal(errno, EINPROGRESS);
	}
	states[0] = DP_DRAINING;
	enter(nodes[0].ns);
	set_all(&nodes[0]);
	if (clock_mono_ns() - asked > 900 * NS_PER_MS) {
		why = -1; /* the kernel repeats a SYN after a second */
	} else {
		struct pollfd p = { .fd = fd, .events = POLLOUT };
		assert_int_equal(poll(&p, 1, PATIENCE_MS), 1);
		assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_ERROR, &why, &len), 0);
	}
	close(fd);
	set_states(DP_SERVING, DP_SERVING);
	return why;
}

/*
 * A task has died and no node knows yet: clients that connect meanwhile get another task as soon as the task's node
 * knows.
 */
static void crashed_task(void **)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int hits[2] = {}, why = -1;

	while (!hits[0])
		check_exchange(srv, CLIENT, "172.31.9.12", 8080, "172.31.9.100", hits);
	close(srv[0]);
	for (int i = 0; i < 20 && why < 0; i++) /* on a busy machine */
		why = ask_a_dead_task();
	assert_int_equal(why, 0);
	close(srv[1]);
}

/* Open connections stay open while a backend drains and the daemon restarts. */
static void drain_and_restart(void **)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int fd[8], conn[8], which[8];
	struct sockaddr_in peer;
	struct ip_addr t1 = ip_of("10.0.0.11");
	size_t flows, mine = 0;

	for (int i = 0; i < 8; i++) {
		fd[i] = dial(CLIENT, NULL, 0, i % 2 ? "172.31.9.12" : "172.31.9.11", 8080);
		assert_true(fd[i] >= 0);
		which[i] = accepted(srv, &conn[i], &peer);
		talk(fd[i], conn[i], 100);
		mine += which[i] == 0;
	}
	OK(ebpf_flow_count(nodes[0].e, &t1, &flows));
	assert_int_equal(flows, mine);
	states[0] = DP_DRAINING;
	for (int k = 0; k < 2; k++) {
		enter(nodes[k].ns);
		set_all(&nodes[k]);
	}
	for (int k = 0; k < 2; k++) {
		ebpf_close(nodes[k].e);
		for (int i = 0; i < 8; i++)
			talk(fd[i], conn[i], 1000);
		open_node(&nodes[k]);
	}
	int hits[2] = {};
	for (int i = 0; i < 10; i++)
		check_exchange(srv, CLIENT, i % 2 ? "172.31.9.12" : "172.31.9.11", 8080, "172.31.9.100", hits);
	assert_int_equal(hits[0], 0);
	for (int i = 0; i < 8; i++) {
		talk(fd[i], conn[i], 1000);
		talk(conn[i], fd[i], 1000);
		close(fd[i]);
		close(conn[i]);
	}
	states[0] = DP_SERVING;
	for (int k = 0; k < 2; k++) {
		enter(nodes[k].ns);
		set_all(&nodes[k]);
	}
	close(srv[0]);
	close(srv[1]);
}
