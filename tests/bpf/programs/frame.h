/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: builds frames from short descriptions and compares them. With over6 set, they are IPv6 packets between the same
 *       tasks, nodes and clients.
 */
#pragma once

#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/tcp.h>
#include <linux/udp.h>
#include <stdio.h>
#include <string.h>

#include "tests/support/test.h"

enum { FIN = 1, SYN = 2, RST = 4, ACK = 16 };
static bool over6;
#define NET4 "10.0.1."
#define NET6 "fd00:1::"
#define INGRESS4 "10.0.0."
#define INGRESS6 "fd00::"
#define SAFE4 "10.0.3."
#define SAFE6 "fd00:3::"
#define OUTSIDE6 "2001:db8::"

enum { TCP = IPPROTO_TCP, UDP = IPPROTO_UDP, ICMP = IPPROTO_ICMP };

struct icmp_head {
	uint8_t type, code;
	uint16_t checksum;
};

/* Describes a packet. A NULL MAC address matches any. */
struct pk {
	const char *smac, *dmac;
	const char *src, *dst;
	uint16_t sport, dport;
	uint8_t proto, tcp, ttl;
	uint32_t ack;   /* TCP; 0 = any */
	uint16_t ether; /* 0 = IPv4 */
	uint16_t frag;
	uint8_t icmp; /* type */
	bool options; /* 8 bytes of IP options; IPv6: a header with destination options */
};

static uint32_t sum_words(const void *p, size_t n, uint32_t s)
{
	const uint8_t *b = p;

	for (size_t i = 0; i + 1 < n; i += 2)
		s += (uint32_t)b[i] << 8 | b[i + 1];
	if (n & 1)
		s += (uint32_t)b[n - 1] << 8;
	return s;
}

static uint16_t fold(uint32_t s)
{
	while (s >> 16)
		s = (s & 0xffff) + (s >> 16);
	return (uint16_t)s;
}

/* Sum of the pseudo header of the packet whose IP header is at p, for l4 bytes of protocol proto. */
static uint32_t pseudo_of(const void *p, size_t l4, uint8_t proto)
{
	const struct iphdr *ip = p;
	const struct ipv6hdr *six = p;

	if (ip->version == 6)
		return sum_words(&six->saddr, 32, proto + (uint32_t)l4);
	return sum_words(&ip->saddr, 8, proto + (uint32_t)l4);
}

/* Without extension headers. */
static uint32_t pseudo(const void *p, size_t l4)
{
	const struct iphdr *ip = p;
	const struct ipv6hdr *six = p;

	return pseudo_of(p, l4, ip->version == 6 ? six->nexthdr : ip->protocol);
}

static void addr6(const char *v4, void *to)
{
	char text[64];

	const char *net = !strncmp(v4, NET4, strlen(NET4))           ? NET6
	                  : !strncmp(v4, INGRESS4, strlen(INGRESS4)) ? INGRESS6
	                  : !strncmp(v4, SAFE4, strlen(SAFE4))       ? SAFE6
	                                                             : OUTSIDE6;
	snprintf(text, sizeof(text), "%s%s", net, strcmp(v4, NET4 "1") ? v4 : "1"); /* the gateway */
	if (!strcmp(v4, "127.0.0.1"))
		strcpy(text, "::1");
	else if (strchr(v4, ':'))
		strcpy(text, v4);
	assert_int_equal(inet_pton(AF_INET6, text, to), 1);
}

/* ICMP's type as ICMPv6 has it: echo and "unreachable". */
static uint8_t type6(uint8_t icmp)
{
	return icmp == 8 ? 128 : icmp == 0 ? 129 : icmp == 3 ? 1 : icmp;
}

static void mac_of(const char *text, uint8_t mac[6])
{
	memset(mac, 0, 6);
	if (text)
		assert_int_equal(sscanf(text, "%hhx:%hhx:%hhx:%hhx:%hhx:%hhx", &mac[0], &mac[1], &mac[2], &mac[3],
		                        &mac[4], &mac[5]),
		                 6);
}

static uint8_t proto6(const struct pk *p)
{
	return p->proto == ICMP ? IPPROTO_ICMPV6 : p->proto;
}

static size_t build_ip6(const struct pk *p, uint8_t *f, size_t l4)
{
	struct ipv6hdr *ip = (void *)(f + ETH_HLEN);
	uint8_t *next = &ip->nexthdr, *h = (void *)(ip + 1);

	ip->version = 6;
	ip->hop_limit = p->ttl ? p->ttl : 64;
	addr6(p->src, &ip->saddr);
	addr6(p->dst, &ip->daddr);
	if (p->options) {
		*next = IPPROTO_DSTOPTS;
		next = h;
		h[2] = 1; /* padding of 4 bytes */
		h[3] = 4;
		h += 8;
	}
	if (p->frag & 0x3fff) {
		*next = IPPROTO_FRAGMENT;
		next = h;
		*(uint16_t *)(h + 2) = htons((uint16_t)((p->frag & 0x1fff) << 3 | (p->frag >> 13 & 1)));
		h += 8;
	}
	*next = proto6(p);
	ip->payload_len = htons((uint16_t)(h + l4 - (uint8_t *)(ip + 1)));
	return (size_t)(h - (uint8_t *)ip);
}

/* The transport header behind an IPv6 header. */
static const uint8_t *behind6(const struct ipv6hdr *ip)
{
	const uint8_t *h = (const void *)(ip + 1);

	for (uint8_t next = ip->nexthdr; next == IPPROTO_DSTOPTS || next == IPPROTO_FRAGMENT; h += 8)
		next = h[0];
	return h;
}

static size_t build_ip4(const struct pk *p, uint8_t *f, size_t l4)
{
	struct iphdr *ip = (void *)(f + ETH_HLEN);
	size_t ihl = p->options ? 28 : 20;

	ip->version = 4;
	ip->ihl = ihl / 4;
	ip->tot_len = htons((uint16_t)(ihl + l4));
	ip->ttl = p->ttl ? p->ttl : 64;
	ip->protocol = p->proto;
	ip->frag_off = htons(p->frag);
	inet_pton(AF_INET, p->src, &ip->saddr);
	inet_pton(AF_INET, p->dst, &ip->daddr);
	ip->check = htons((uint16_t)~fold(sum_words(ip, ihl, 0)));
	return ihl;
}

static size_t build(const struct pk *p, uint8_t *f)
{
	struct ethhdr *eth = (void *)f;
	void *ip = f + ETH_HLEN;
	size_t l4 = (p->proto == TCP ? 20 : 8) + 32;

	memset(f, 0, 256);
	mac_of(p->smac, eth->h_source);
	mac_of(p->dmac, eth->h_dest);
	eth->h_proto = htons(p->ether ? p->ether : over6 ? ETH_P_IPV6 : ETH_P_IP);
	if (p->ether == ETH_P_IPV6)
		f[ETH_HLEN] = 0x60;
	if (p->ether)
		return 64;
	size_t ihl = over6 ? build_ip6(p, f, l4) : build_ip4(p, f, l4);
	uint8_t *h = f + ETH_HLEN + ihl;
	for (int i = 0; i < 32; i++)
		h[l4 - 32 + i] = (uint8_t)i;
	*(uint16_t *)h = htons(p->sport);
	*(uint16_t *)(h + 2) = htons(p->dport);
	if (p->proto == TCP) {
		struct tcphdr *t = (void *)h;
		t->doff = 5;
		t->ack_seq = htonl(p->ack);
		h[13] = p->tcp;
		t->check = htons((uint16_t)~fold(sum_words(h, l4, pseudo_of(ip, l4, TCP))));
	} else if (p->proto == UDP) {
		struct udphdr *u = (void *)h;
		u->len = htons((uint16_t)l4);
		u->check = htons((uint16_t)~fold(sum_words(h, l4, pseudo_of(ip, l4, UDP))));
		if (!u->check) /* 0 would mean "no checksum" */
			u->check = 0xffff;
	} else if (p->proto == ICMP) {
		struct icmp_head *i = (void *)h;
		memset(h, 0, 8);
		i->type = over6 ? type6(p->icmp) : p->icmp;
		i->checksum = htons((uint16_t)~fold(sum_words(h, l4, over6 ? pseudo_of(ip, l4, IPPROTO_ICMPV6) : 0)));
	}
	return ETH_HLEN + ihl + l4;
}

/* An ICMP error that quotes the beginning of another packet. */
static inline size_t build_error(const struct pk *outer, const struct pk *about, uint8_t *f)
{
	alignas(8) uint8_t quoted[2 + 256];
	size_t head = over6 ? sizeof(struct ipv6hdr) : sizeof(struct iphdr), n = build(outer, f);
	struct ipv6hdr *ip = (void *)(f + ETH_HLEN);
	struct icmp_head *icmp = (void *)(f + ETH_HLEN + head);

	(void)build(about, quoted + 2);
	memcpy((uint8_t *)icmp + 8, quoted + 2 + ETH_HLEN, head + 8);
	if (over6) {
		n = ETH_HLEN + head + 8 + head + 8;
		ip->payload_len = htons((uint16_t)(8 + head + 8));
	}
	size_t l4 = n - ETH_HLEN - head;
	icmp->checksum = 0;
	icmp->checksum = htons((uint16_t)~fold(sum_words(icmp, l4, over6 ? pseudo(ip, l4) : 0)));
	return n;
}

/* Sets the checksum as a socket does that leaves it to a device. */
static inline void leave_sum(uint8_t *f)
{
	const struct iphdr *ip = (const void *)(f + ETH_HLEN);
	const struct ipv6hdr *six = (const void *)ip;
	size_t head = over6 ? sizeof(*six) : ip->ihl * 4u;
	size_t l4 = over6 ? ntohs(six->payload_len) : ntohs(ip->tot_len) - head;
	uint16_t sum = htons(fold(pseudo(ip, l4)));

	memcpy(f + ETH_HLEN + head + ((over6 ? six->nexthdr : ip->protocol) == TCP ? 16 : 6), &sum, 2);
}

static void check_mac(const char *want, const uint8_t *got)
{
	uint8_t mac[6];

	if (!want)
		return;
	mac_of(want, mac);
	assert_memory_equal(mac, got, 6);
}

static void check_ip6(const struct pk *p, const struct ipv6hdr *ip)
{
	struct in6_addr a;

	assert_int_equal(ip->version, 6);
	assert_int_equal(ip->hop_limit, p->ttl ? p->ttl : 64);
	addr6(p->src, &a);
	assert_memory_equal(&ip->saddr, &a, sizeof(a));
	addr6(p->dst, &a);
	assert_memory_equal(&ip->daddr, &a, sizeof(a));
}

static void check_ip4(const struct pk *p, const struct iphdr *ip)
{
	char a[INET_ADDRSTRLEN];

	assert_string_equal(inet_ntop(AF_INET, &ip->saddr, a, sizeof(a)), p->src);
	assert_string_equal(inet_ntop(AF_INET, &ip->daddr, a, sizeof(a)), p->dst);
	assert_int_equal(ip->ttl, p->ttl ? p->ttl : 64);
	assert_int_equal(fold(sum_words(ip, ip->ihl * 4, 0)), 0xffff);
}

static void check_frame(const struct pk *p, const uint8_t *f, size_t n)
{
	const struct ethhdr *eth = (const void *)f;
	const struct iphdr *ip = (const void *)(f + ETH_HLEN);
	const uint8_t *h = over6 ? behind6((const void *)ip) : f + ETH_HLEN + ip->ihl * 4u;
	size_t l4 = n - (size_t)(h - f);

	check_mac(p->smac, eth->h_source);
	check_mac(p->dmac, eth->h_dest);
	if (!p->src)
		return;
	if (over6)
		check_ip6(p, (const void *)ip);
	else
		check_ip4(p, ip);
	if (p->frag)
		return;
	if (p->proto == ICMP) {
		assert_int_equal(h[0], over6 ? type6(p->icmp) : p->icmp);
		assert_int_equal(fold(sum_words(h, l4, over6 ? pseudo_of(ip, l4, IPPROTO_ICMPV6) : 0)), 0xffff);
		return;
	}
	assert_int_equal(ntohs(*(const uint16_t *)h), p->sport);
	assert_int_equal(ntohs(*(const uint16_t *)(h + 2)), p->dport);
	if (p->ack)
		assert_int_equal(ntohl(*(const uint32_t *)(h + 8)), p->ack);
	assert_int_equal(fold(sum_words(h, l4, pseudo_of(ip, l4, p->proto))), 0xffff);
}

/* ---- VXLAN ---- */

enum { OUTER = 50 };
#define UP0_MAC "02:aa:00:00:00:0b"
static const uint8_t up0_mac[6] = { 2, 0xaa, 0, 0, 0, 0x0b };

/* Puts outer headers in front of the n bytes at f, like Linux's VXLAN device. */
static inline size_t wrap(uint8_t *f, size_t n, const char *from, const char *to, uint32_t vni, const uint8_t dmac[6])
{
	struct iphdr *ip = (void *)(f + ETH_HLEN);
	struct udphdr *udp = (void *)(ip + 1);
	uint32_t *vx = (void *)(udp + 1);

	memmove(f + OUTER, f, n);
	memset(f, 0, OUTER);
	memcpy(f, dmac, 6);
	f[6] = 2;
	f[12] = 8;
	*ip = (struct iphdr){ .version = 4, .ihl = 5, .ttl = 64, .protocol = IPPROTO_UDP, .id = htons(77) };
	ip->tot_len = htons((uint16_t)(n + OUTER - ETH_HLEN));
	inet_pton(AF_INET, from, &ip->saddr);
	inet_pton(AF_INET, to, &ip->daddr);
	ip->check = htons((uint16_t)~fold(sum_words(ip, 20, 0)));
	udp->source = htons(40000);
	udp->dest = htons(4789);
	udp->len = htons((uint16_t)(n + OUTER - ETH_HLEN - 20));
	vx[0] = htonl(0x08000000);
	vx[1] = htonl(vni << 8);
	return n + OUTER;
}

/* Checks and removes outer headers. Their Ethernet addresses are filled in later. */
static inline void unwrap(uint8_t *f, size_t *n, const char *from, const char *to)
{
	alignas(8) uint8_t outer[2 + OUTER];
	const struct iphdr *ip = (const void *)(outer + 2 + ETH_HLEN);
	const struct udphdr *udp = (const void *)(ip + 1);
	const uint32_t *vx = (const void *)(udp + 1);
	char a[INET_ADDRSTRLEN];

	assert_true(*n > OUTER + ETH_HLEN + 20);
	memcpy(outer + 2, f, OUTER);
	assert_int_equal(*(const uint8_t *)ip, 0x45);
	assert_int_equal(ntohs(ip->tot_len), *n - ETH_HLEN);
	assert_int_equal(ip->ttl, 64);
	assert_int_equal(ip->frag_off, 0);
	assert_int_equal(ip->protocol, IPPROTO_UDP);
	assert_int_equal(fold(sum_words(ip, 20, 0)), 0xffff);
	assert_string_equal(inet_ntop(AF_INET, &ip->saddr, a, sizeof(a)), from);
	assert_string_equal(inet_ntop(AF_INET, &ip->daddr, a, sizeof(a)), to);
	assert_in_range(ntohs(udp->source), 32768, 65535);
	assert_int_equal(ntohs(udp->dest), 4789);
	assert_int_equal(ntohs(udp->len), *n - ETH_HLEN - 20);
	assert_int_equal(udp->check, 0);
	assert_int_equal(vx[0], htonl(0x08000000));
	if (ntohl(vx[1]) >> 8 != 1) /* a probe */
		assert_in_range((ntohl(vx[1]) >> 8) & ~ABI_VNI_ENCRYPTED, 4096, 4200);
	*n -= OUTER;
	memmove(f, f + OUTER, *n);
}
