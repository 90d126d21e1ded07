/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: traffic between tasks: directly, by service address, in bulk and in fragments. */
#pragma once

#include "tests/bpf/path/traffic.h"

static uint64_t event_of(const struct node *n, const char *name)
{
	struct dp_stats st = {};
	uint64_t v = 0;

	ebpf_stats(n->e, &st);
	for (size_t i = 0; i < st.events.n; i++)
		if (!strcmp(st.events.v[i].id, name))
			v = st.events.v[i].n;
	sch_clear(&dp_stats_schema, &st);
	return v;
}

/* Bulk data between tasks of two nodes, in both directions. The mode decides how packets are tunnelled. */
static void bulk_between(void)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	struct sockaddr_in peer;
	int conn, fd = dial(T1, NULL, 0, "10.0.1.12", 80);

	assert_true(fd >= 0);
	assert_int_equal(accepted(srv, &conn, &peer), 1);
	for (int i = 0; i < 3; i++) {
		talk(fd, conn, 4 << 20);
		talk(conn, fd, 4 << 20);
	}
	for (int k = 0; k < 2; k++) {
		assert_true((event_of(&nodes[k], "encap") > 0) == !mode->device[k]);
		assert_true((event_of(&nodes[k], "decap") > 0) == !mode->device[k]);
	}
	close(fd);
	close(conn);
	close(srv[0]);
	close(srv[1]);
}

/* Sends 1 MB, over 700 full segments, by a route with this MTU. Returns how many the programs have tunnelled. */
static uint64_t segments_tunnelled(int from, int to, uint32_t mtu)
{
	struct ip_addr n2 = ip_of("172.31.9.12");
	struct ebpf_route route = { .ifindex = nodes[0].uplink, .next_hop = n2, .mtu = mtu };
	uint64_t before = event_of(&nodes[0], "encap");

	OK(ebpf_set_node(nodes[0].e, &n2, &route, &err));
	talk(from, to, 1 << 20);
	return event_of(&nodes[0], "encap") - before;
}

/* A GSO packet whose segments are one byte too long for the route is left to the VXLAN device. */
static void segments_between(void)
{
	if (mode->device[0] || mode->encrypted)
		return;
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	struct sockaddr_in peer;
	int conn, fd = dial(T1, NULL, 0, "10.0.1.12", 80);

	assert_true(fd >= 0);
	assert_int_equal(accepted(srv, &conn, &peer), 1);
	uint64_t narrow = segments_tunnelled(fd, conn, 1499), wide = segments_tunnelled(fd, conn, 1500);

	assert_in_range(narrow, 0, 350);
	assert_true(wide > 700);
	close(fd);
	close(conn);
	close(srv[0]);
	close(srv[1]);
}

/* Many datagrams in one send, which stay one large packet until the receiver. */
static void overlay_datagrams_at_once(void **)
{
	int in = server(T2, SOCK_DGRAM, 80), out = socket_in(T1, SOCK_DGRAM), size = 1000, cut;
	struct place to = place_of("10.0.1.12", 80);
	char data[10000], got[2000];

	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (char)(i / 1000);
	assert_int_equal(setsockopt(out, SOL_UDP, UDP_SEGMENT, &size, sizeof(size)), 0);
	/* Without checksum offload on the device, the kernel refuses UDP_SEGMENT. */
	cut = sendto(out, data, sizeof(data), 0, &to.sa, to.len) == sizeof(data) ? 10 : 0;
	assert_true(cut || mode->ethtool);
	for (int i = 0; i < cut; i++) {
		assert_true(readable(in));
		assert_int_equal(recv(in, got, sizeof(got), 0), 1000);
		assert_memory_equal(got, data + 1000 * i, 1000);
	}
	close(in);
	close(out);
}

/* Datagrams in fragments on the overlay; one fits the inner MTU, but not with the outer headers. */
static void fragments_between(void)
{
	static const size_t sizes[] = { 1422, 1423, 3000, 20000 };
	int in = server(T2, SOCK_DGRAM, 80), out = socket_in(T1, SOCK_DGRAM);
	struct place to = place_of("10.0.1.12", 80);
	static char data[20000], got[20001];

	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (char)(i * 7);
	for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
		assert_int_equal(sendto(out, data, sizes[i], 0, &to.sa, to.len), sizes[i]);
		assert_true(readable(in));
		assert_int_equal(recv(in, got, sizeof(got), 0), sizes[i]);
		assert_memory_equal(got, data, sizes[i]);
	}
	close(in);
	close(out);
}

/* True when an echo request is answered within ms. */
static bool echo(enum ns n, const char *addr, int ms)
{
	struct place to = place_of(addr, 0), from;
	struct icmphdr q = { .type = over6 ? 128 : ICMP_ECHO, .un.echo = { .id = 77, .sequence = 1 } };
	struct timeval tv = { .tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000 };
	uint8_t a[256];
	size_t head = over6 ? 0 : sizeof(struct iphdr);
	bool ok = false;

	enter(n);
	int fd = over6 ? socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMPV6)
	               : socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMP);
	assert_true(fd >= 0);
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	q.checksum = internet_sum(&q, sizeof(q));
	assert_int_equal(sendto(fd, &q, sizeof(q), 0, &to.sa, to.len), sizeof(q));
	while (!ok) {
		struct icmphdr r;
		from.len = sizeof(from.in6);
		ssize_t got = recvfrom(fd, a, sizeof(a), 0, &from.sa, &from.len);
		if (got < 0)
			break;
		if ((size_t)got < head + sizeof(r))
			continue;
		memcpy(&r, a + head, sizeof(r));
		from.in.sin_port = 0;
		ok = r.type == (over6 ? 129 : ICMP_ECHOREPLY) && r.un.echo.id == 77 && same_place(&from, &to);
	}
	close(fd);
	return ok;
}

/* Between tasks: directly, by VIP through the socket hook, by VIP without it, and ping to the VIP. */
static void between_tasks(void)
{
	int srv[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	int hits[2] = {};

	check_exchange(srv, T1, "10.0.1.12", 80, "10.0.1.11", hits);
	check_exchange(srv, T2, "10.0.1.11", 80, "10.0.1.12", hits);
	assert_true(hits[0] == 1 && hits[1] == 1);
	for (int i = 0; i < 4; i++)
		check_exchange(srv, T1, "10.0.1.2", 80, "10.0.1.11", hits);
	assert_int_equal(hits[0], 1);
	move_to(nodes[0].cgroup);
	for (int i = 0; i < 20; i++)
		check_exchange(srv, T1, "10.0.1.2", 80, NULL, hits);
	move_to(cgroup2());
	assert_true(hits[0] > 1 && hits[1] > 6);
	assert_true(echo(T1, "10.0.1.2", PATIENCE_MS));
	assert_true(echo(T1, "10.0.1.12", PATIENCE_MS));
	assert_true(echo(T1, "10.0.1.1", PATIENCE_MS));
	assert_false(echo(T1, "10.0.1.99", 300));
	close(srv[0]);
	close(srv[1]);
}

static void check_peer(int fd, const char *addr, uint16_t port)
{
	struct place want = place_of(addr, port), got = { .len = sizeof(got.in6) };

	assert_int_equal(getpeername(fd, &got.sa, &got.len), 0);
	assert_true(same_place(&got, &want));
}

/* With the socket hooks, datagrams stay with one backend, and the task always sees the VIP as its peer. */
static void hooked_sockets(void)
{
	int srv[2] = { server(T1, SOCK_DGRAM, 80), server(T2, SOCK_DGRAM, 80) };
	int tcp[2] = { server(T1, SOCK_STREAM, 80), server(T2, SOCK_STREAM, 80) };
	struct place vip = place_of("10.0.1.2", 80), peer = { 0 };
	char b[8];

	move_to(nodes[0].cgroup);
	int fd = socket_in(T1, SOCK_DGRAM), first = -1;
	for (int i = 0; i < 12; i++) {
		struct pollfd p[2] = { { .fd = srv[0], .events = POLLIN }, { .fd = srv[1], .events = POLLIN } };
		assert_int_equal(sendto(fd, "ping", 4, 0, &vip.sa, vip.len), 4);
		assert_true(poll(p, 2, PATIENCE_MS) > 0);
		int w = p[0].revents ? 0 : 1;
		first = first < 0 ? w : first;
		assert_int_equal(w, first);
		peer.len = sizeof(peer.in6);
		assert_int_equal(recvfrom(srv[w], b, sizeof(b), 0, &peer.sa, &peer.len), 4);
		assert_int_equal(sendto(srv[w], "pong", 4, 0, &peer.sa, peer.len), 4);
		assert_true(readable(fd));
		peer.len = sizeof(peer.in6);
		assert_int_equal(recvfrom(fd, b, sizeof(b), 0, &peer.sa, &peer.len), 4);
		assert_true(same_place(&peer, &vip));
	}
	assert_int_equal(connect(fd, &vip.sa, vip.len), 0);
	check_peer(fd, "10.0.1.2", 80);
	close(fd);
	fd = dial(T1, NULL, 0, "10.0.1.2", 80);
	assert_true(fd >= 0);
	check_peer(fd, "10.0.1.2", 80);
	close(fd);
	/* An IPv6 socket with an IPv4-mapped address. */
	struct sockaddr_in6 mapped = { .sin6_family = AF_INET6, .sin6_port = htons(80) };
	assert_int_equal(inet_pton(AF_INET6, "::ffff:10.0.1.2", &mapped.sin6_addr), 1);
	fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd >= 0) {
		assert_int_equal(connect(fd, (struct sockaddr *)&mapped, sizeof(mapped)), 0);
		close(fd);
	}
	move_to(cgroup2());
	for (int k = 0; k < 2; k++) {
		close(srv[k]);
		close(tcp[k]);
	}
}

BOTH_PROTOCOLS(overlay, between_tasks)
BOTH_PROTOCOLS(overlay_bulk, bulk_between)
BOTH_PROTOCOLS(overlay_segments, segments_between)
BOTH_PROTOCOLS(overlay_fragments, fragments_between)
BOTH_PROTOCOLS(socket_hooks, hooked_sockets)
