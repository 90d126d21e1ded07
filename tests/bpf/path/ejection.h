/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: new connections avoid a task that is ejected at their port, and open ones stay where they are. */
#pragma once

#include <bpf/bpf.h>

#include "dataplane/drivers/ebpf/internal.h"
#include "tests/bpf/path/changes.h"

/* All of so many connections choose the same of two tasks once in two billion runs. */
#define CALLS 32

struct call {
	int client, server, task;
};
static int listeners[2];

static void eject(uint16_t first, uint16_t second)
{
	ejected_at[0] = first;
	ejected_at[1] = second;
	for (int k = 0; k < 2; k++) {
		enter(nodes[k].ns);
		set_service(&nodes[k], 11, OF_MODE(4096), "10.0.0.11", "10.0.0.12");
		set_service(&nodes[k], 12, OF_MODE(4097), "10.0.1.11", "10.0.1.12");
	}
}

static void listen_in_both(void)
{
	listeners[0] = server(T1, SOCK_STREAM, 80);
	listeners[1] = server(T2, SOCK_STREAM, 80);
}

static void end_ejection(void)
{
	move_to(cgroup2());
	affinity_s = 0;
	eject(0, 0);
	close(listeners[0]);
	close(listeners[1]);
}

static struct call open_call(enum ns from, const char *addr, uint16_t port)
{
	struct sockaddr_in peer;
	struct call c = { .client = dial(from, NULL, 0, addr, port) };

	assert_true(c.client >= 0);
	c.task = accepted(listeners, &c.server, &peer);
	return c;
}

/* Data goes both ways before the connection is closed. Returns its task. */
static int finish_call(struct call c)
{
	talk(c.client, c.server, 100);
	talk(c.server, c.client, 100);
	close(c.client);
	close(c.server);
	return c.task;
}

/* How many of CALLS connections reach the second task. */
static int calls_to_second(enum ns from, const char *addr, uint16_t port)
{
	int n = 0;

	for (int i = 0; i < CALLS; i++)
		n += finish_call(open_call(from, addr, port));
	return n;
}

/* Each task in turn is ejected, so its node and the other node both have to avoid it. */
static void avoid_at_the_port(enum ns from, const char *addr, uint16_t port)
{
	uint64_t before = events_of(&nodes[0], EVENT_EJECTED);

	eject(port, 0);
	assert_int_equal(calls_to_second(from, addr, port), CALLS);
	assert_true(events_of(&nodes[0], EVENT_EJECTED) > before);
	eject(port + 1, port);
	assert_int_equal(calls_to_second(from, addr, port), 0);
	eject(port + 1, 0);
	assert_in_range(calls_to_second(from, addr, port), 1, CALLS - 1);
	/* Without another task, the ejected ones keep their clients. */
	eject(port, port);
	assert_in_range(calls_to_second(from, addr, port), 1, CALLS - 1);
}

static void avoid_from_outside(void)
{
	listen_in_both();
	avoid_at_the_port(CLIENT, "172.31.9.11", 8080);
	end_ejection();
}
BOTH_PROTOCOLS(ejected_for_clients, avoid_from_outside)

static void avoid_by_socket(void)
{
	listen_in_both();
	move_to(nodes[0].cgroup);
	avoid_at_the_port(T1, "10.0.1.2", 80);
	end_ejection();
}
BOTH_PROTOCOLS(ejected_for_sockets, avoid_by_socket)

/* Without socket hooks a task never reaches itself, so an address at which nobody answers takes the first task's place. */
static void ejected_for_packets(void **)
{
	listen_in_both();
	eject(0, 80);
	assert_int_equal(calls_to_second(T1, "10.0.1.2", 80), CALLS);
	eject(80, 0);
	enter(N1);
	set_service(&nodes[0], 12, OF_MODE(4097), "10.0.1.13", "10.0.1.12");
	assert_int_equal(calls_to_second(T1, "10.0.1.2", 80), CALLS);
	end_ejection();
}

static void ejection_spares_datagrams(void **)
{
	struct sockaddr_in to = sin_of("172.31.9.11", 8080);
	int fds[CALLS], first = server(T1, SOCK_DGRAM, 80), second = server(T2, SOCK_DGRAM, 80);

	eject(8080, 0);
	for (int i = 0; i < CALLS; i++) {
		fds[i] = socket_in(CLIENT, SOCK_DGRAM);
		assert_int_equal(sendto(fds[i], "ping", 4, 0, (struct sockaddr *)&to, sizeof(to)), 4);
	}
	assert_true(readable(first));
	eject(0, 0);
	for (int i = 0; i < CALLS; i++)
		close(fds[i]);
	close(first);
	close(second);
}

static void open_calls(struct call calls[CALLS])
{
	for (int i = 0; i < CALLS; i++)
		calls[i] = open_call(CLIENT, "172.31.9.11", 8080);
}

static void finish_calls(const struct call calls[CALLS])
{
	for (int i = 0; i < CALLS; i++)
		finish_call(calls[i]);
}

static void connections_outlast_an_ejection(void **)
{
	struct call before[CALLS], during[CALLS];

	listen_in_both();
	open_calls(before);
	eject(8080, 0);
	open_calls(during);
	finish_calls(before);
	eject(0, 0);
	finish_calls(during);
	end_ejection();
}

static void empty_table(struct node *n, enum abi_table t)
{
	struct abi_choice_key key;

	while (bpf_map_get_next_key(n->e->table_fd[t], NULL, &key) == 0)
		assert_int_equal(bpf_map_delete_elem(n->e->table_fd[t], &key), 0);
}

/* A node that has not seen the SYN sends packets to the ejected task, whose node then finds the task that has the connection. */
static void a_substitute_is_found_without_a_record(void **)
{
	struct call calls[CALLS];

	listen_in_both();
	eject(0, 8080);
	open_calls(calls);
	empty_table(&nodes[0], TABLE_CHOICES);
	empty_table(&nodes[0], TABLE_SYN_CHOICES);
	finish_calls(calls);
	end_ejection();
}

static void move_for_good(enum ns from, const char *addr, uint16_t port)
{
	eject(0, 0);
	int own = finish_call(open_call(from, addr, port));

	eject(own ? 0 : port, own ? port : 0);
	assert_int_equal(calls_to_second(from, addr, port), own ? 0 : CALLS);
	eject(0, 0);
	assert_int_equal(calls_to_second(from, addr, port), own ? 0 : CALLS);
}

/* The next task has the client's session by the time the ejected one returns. */
static void ejection_moves_affinity(void **)
{
	listen_in_both();
	affinity_s = 600;
	move_for_good(CLIENT, "172.31.9.11", 8080);
	move_to(nodes[0].cgroup);
	move_for_good(T1, "10.0.1.2", 80);
	end_ejection();
}
