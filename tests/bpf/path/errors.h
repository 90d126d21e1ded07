/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: ICMP errors for published ports, in both directions. */
#pragma once

#include <netinet/icmp6.h>
#include <netinet/ip6.h>

#include "tests/bpf/path/traffic.h"

/* Nothing listens in the tasks: the ICMP errors reach the client, from this node and through the tunnel. */
static void send_to_nobody(void)
{
	struct place to = place_of("172.31.9.11", 8080);

	for (int i = 0; i < 12; i++) {
		char b[8];
		int fd = socket_in(CLIENT, SOCK_DGRAM);
		assert_int_equal(connect(fd, &to.sa, to.len), 0);
		assert_int_equal(send(fd, "ping", 4, 0), 4);
		if (!readable(fd)) {
			print_drops();
			fail_msg("no answer to datagram %d", i);
		}
		assert_int_equal(recv(fd, b, sizeof(b), 0), -1);
		assert_int_equal(errno, ECONNREFUSED);
		close(fd);
	}
}

static int mtu_to_client(enum ns n)
{
	struct place to = place_of("172.31.9.100", 9);
	int fd = socket_in(n, SOCK_DGRAM), mtu = 0;
	socklen_t len = sizeof(mtu);

	assert_int_equal(connect(fd, &to.sa, to.len), 0);
	assert_int_equal(getsockopt(fd, over6 ? IPPROTO_IPV6 : IPPROTO_IP, over6 ? IPV6_MTU : IP_MTU, &mtu, &len), 0);
	close(fd);
	return mtu;
}

static bool mtu_is_1300(void *task)
{
	return mtu_to_client(*(enum ns *)task) == 1300;
}

/* Sends an ICMP error to n1 like a router on the client's side. */
static void send_error(const void *m, size_t n)
{
	struct place node = place_of("172.31.9.11", 0);

	enter(CLIENT);
	int fd = socket(node.sa.sa_family, SOCK_RAW | SOCK_CLOEXEC, over6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP);
	assert_true(fd >= 0);
	assert_int_equal(sendto(fd, m, n, 0, &node.sa, node.len), n);
	close(fd);
}

/* "Packet too big": the kernel writes its checksum. */
static void send_too_big6(uint16_t client_port, uint16_t mtu)
{
	struct {
		struct icmp6_hdr icmp;
		struct ip6_hdr ip;
		struct udphdr udp;
	} m = { .icmp = { .icmp6_type = ICMP6_PACKET_TOO_BIG }, .ip = { .ip6_hlim = 60, .ip6_nxt = IPPROTO_UDP } };

	m.icmp.icmp6_mtu = htonl(mtu);
	m.ip.ip6_vfc = 0x60;
	m.ip.ip6_plen = m.udp.len = htons(1360);
	m.ip.ip6_src = place_of("172.31.9.11", 0).in6.sin6_addr;
	m.ip.ip6_dst = place_of("172.31.9.100", 0).in6.sin6_addr;
	m.udp.source = htons(8080);
	m.udp.dest = htons(client_port);
	send_error(&m, sizeof(m));
}

static void send_too_big4(uint16_t client_port, uint16_t mtu)
{
	struct {
		struct icmphdr icmp;
		struct iphdr ip;
		struct udphdr udp;
	} m = { .icmp = { .type = ICMP_DEST_UNREACH, .code = ICMP_FRAG_NEEDED },
		.ip = { .version = 4, .ihl = 5, .ttl = 60, .protocol = IPPROTO_UDP, .tot_len = htons(1400) } };

	m.icmp.un.frag.mtu = htons(mtu);
	m.ip.frag_off = htons(0x4000);
	m.ip.saddr = sin_of("172.31.9.11", 0).sin_addr.s_addr;
	m.ip.daddr = sin_of("172.31.9.100", 0).sin_addr.s_addr;
	m.ip.check = internet_sum(&m.ip, sizeof(m.ip));
	m.udp.source = htons(8080);
	m.udp.dest = htons(client_port);
	m.udp.len = htons(1380);
	m.icmp.checksum = internet_sum(&m, sizeof(m));
	send_error(&m, sizeof(m));
}

/* The tasks hear of the smaller path to a client. */
static void hear_of_path(void)
{
	int srv[2] = { server(T1, SOCK_DGRAM, 80), server(T2, SOCK_DGRAM, 80) };
	bool seen[2] = {};

	for (uint16_t port = 21000; port < 21040 && !(seen[0] && seen[1]); port++) {
		struct place to = place_of("172.31.9.11", 8080), from = place_of("172.31.9.100", port);
		struct pollfd p[2] = { { .fd = srv[0], .events = POLLIN }, { .fd = srv[1], .events = POLLIN } };
		char b[8];
		int fd = socket_in(CLIENT, SOCK_DGRAM);
		assert_int_equal(bind(fd, &from.sa, from.len), 0);
		assert_int_equal(sendto(fd, "ping", 4, 0, &to.sa, to.len), 4);
		assert_true(poll(p, 2, PATIENCE_MS) > 0);
		int w = p[0].revents ? 0 : 1;
		assert_int_equal(recv(srv[w], b, sizeof(b), 0), 4);
		close(fd);
		if (seen[w])
			continue;
		seen[w] = true;
		assert_int_equal(mtu_to_client(w ? T2 : T1), 1450);
		(over6 ? send_too_big6 : send_too_big4)(port, 1300);
		enum ns task = w ? T2 : T1;
		if (!comes_true(mtu_is_1300, &task))
			print_drops();
		assert_int_equal(mtu_to_client(w ? T2 : T1), 1300);
	}
	assert_true(seen[0] && seen[1]);
	close(srv[0]);
	close(srv[1]);
}

BOTH_PROTOCOLS(udp_refusal, send_to_nobody)
BOTH_PROTOCOLS(path_mtu, hear_of_path)
