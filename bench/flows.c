/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: plays both ends of many TCP connections and UDP flows for bench/capacity.py, with crafted packets and without any state.
 * The number of a connection gives its client's address and its sequence numbers.
 *
 *   flows CPU ADDRESS PORT CLIENT_NETNS LINK GATEWAY_MAC TASK_NETNS LINK GATEWAY_MAC
 *
 * Each line of the input is "VERB FIRST END", for the connections from FIRST to before END:
 *
 *   open    completes their handshakes, and answers how many failed
 *   syn     sends only their first packets, and answers how many did not arrive
 *   check   sends a packet each way, and answers how many connections lost one
 *   time    does the same for some random ones, and answers the CPU time of a packet in ns
 *   ask     sends a datagram each way, and answers how many flows lost one
 *   cost    does the same, and answers the CPU time of a packet in ns
 *
 * veth nearly always delivers a packet before send() returns. A line waits for its first few missing ones, and counts
 * the others as lost at once.
 */
#include <arpa/inet.h>
#include <linux/filter.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <netinet/ether.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "bench/measure.h"
#include "bench/places.h"

#define FIRST_CLIENT 0x64400000u /* 100.64.0.0/10 */
#define CLIENT_BITS 22
#define FIRST_PORT 40000
#define TIMED 500
#define DATAGRAM 0 /* in place of TCP's flags */
#define WAITS 10
#define WAIT_MS 100

struct segment {
	struct iphdr ip;
	union {
		struct tcphdr tcp;
		struct udphdr udp; /* Its ports are in the same place, and the rest of the TCP header is its data. */
	};
};

/* One end of all connections: its packet socket, and the node's side of its link. */
struct end {
	int fd;
	struct sockaddr_ll node;
};

struct ends {
	struct end client, task;
	uint32_t address;
	uint16_t port;
};

static int waits_left;

static uint16_t checksum(const void *data, size_t size, uint32_t sum)
{
	const uint16_t *word = data;

	for (size_t i = 0; i < size / 2; i++)
		sum += word[i];
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return ~sum;
}

static struct segment segment(uint32_t from, uint16_t from_port, uint32_t to, uint16_t to_port)
{
	return (struct segment){
		{ .version = 4, .ihl = 5, .ttl = 64, .protocol = IPPROTO_TCP, .saddr = from, .daddr = to },
		.tcp = { .source = from_port, .dest = to_port, .doff = 5, .window = 0xffff },
	};
}

static uint8_t protocol_of(uint8_t flags)
{
	return flags == DATAGRAM ? IPPROTO_UDP : IPPROTO_TCP;
}

/* seq and ack are the first sequence numbers of the sender and of the receiver. */
static void send_segment(const struct end *from, struct segment s, uint8_t flags, uint32_t seq, uint32_t ack)
{
	s.ip.tot_len = htons(sizeof(s));
	s.ip.protocol = protocol_of(flags);
	s.ip.check = checksum(&s.ip, sizeof(s.ip), 0);
	s.tcp.th_flags = flags;
	s.tcp.th_seq = htonl(seq + !(flags & TH_SYN));
	s.tcp.th_ack = flags & TH_ACK ? htonl(ack + 1) : 0;
	/* The two addresses of the pseudo header stand directly before the TCP header. */
	s.tcp.check = checksum((char *)&s + offsetof(struct iphdr, saddr), 8 + sizeof(s.tcp),
	                       htons(IPPROTO_TCP + sizeof(s.tcp)));
	if (flags == DATAGRAM) {
		s.udp.len = htons(sizeof(s.tcp));
		s.udp.check = 0;
	}
	sendto(from->fd, &s, sizeof(s), 0, (const struct sockaddr *)&from->node, sizeof(from->node));
}

/* Skips the packets of other connections. */
static bool is_there(const struct end *at, struct segment *s, uint8_t flags, uint32_t client)
{
	while (recv(at->fd, s, sizeof(*s), MSG_DONTWAIT) >= 0)
		if (s->ip.protocol == protocol_of(flags) && s->tcp.th_flags == flags &&
		    (s->ip.saddr == client || s->ip.daddr == client))
			return true;
	return false;
}

static bool arrived(const struct end *at, struct segment *s, uint8_t flags, uint32_t client)
{
	while (!is_there(at, s, flags, client)) {
		if (!waits_left)
			return false;
		if (!poll(&(struct pollfd){ at->fd, POLLIN }, 1, WAIT_MS)) {
			waits_left--;
			return false;
		}
	}
	return true;
}

static uint32_t client_of(uint32_t n)
{
	return htonl(FIRST_CLIENT + n % (1u << CLIENT_BITS));
}

static uint32_t seq_of(uint32_t n)
{
	return n * 2654435761u;
}

static bool to_task(const struct ends *e, uint32_t n, uint8_t flags, struct segment *got)
{
	struct segment s = segment(client_of(n), htons(FIRST_PORT + (n >> CLIENT_BITS)), e->address, e->port);

	send_segment(&e->client, s, flags, seq_of(n), ~seq_of(n));
	return arrived(&e->task, got, flags, client_of(n));
}

/* The answer counts only if it comes from the address and port that the client has called. */
static bool exchange(const struct ends *e, uint32_t n, uint8_t flags)
{
	uint8_t answer = flags == DATAGRAM ? DATAGRAM : flags | TH_ACK;
	struct segment s;

	if (!to_task(e, n, flags, &s))
		return false;
	s = segment(s.ip.daddr, s.tcp.dest, s.ip.saddr, s.tcp.source);
	send_segment(&e->task, s, answer, ~seq_of(n), seq_of(n));
	return arrived(&e->client, &s, answer, client_of(n)) && s.ip.saddr == e->address && s.tcp.source == e->port;
}

static bool open_one(const struct ends *e, uint32_t n)
{
	return exchange(e, n, TH_SYN) && to_task(e, n, TH_ACK, &(struct segment){ 0 });
}

static bool syn_one(const struct ends *e, uint32_t n)
{
	return to_task(e, n, TH_SYN, &(struct segment){ 0 });
}

static bool check_one(const struct ends *e, uint32_t n)
{
	return exchange(e, n, TH_ACK);
}

static bool ask_one(const struct ends *e, uint32_t n)
{
	return exchange(e, n, DATAGRAM);
}

static long failures(const struct ends *e, uint32_t first, uint32_t end, bool (*one)(const struct ends *, uint32_t))
{
	long failed = 0;

	for (uint32_t n = first; n < end; n++)
		failed += !one(e, n);
	return failed;
}

static long packet_ns(const struct ends *e, uint32_t first, uint32_t end)
{
	double began = clock_us(CLOCK_THREAD_CPUTIME_ID);

	for (int i = 0; i < TIMED; i++)
		check_one(e, first + random() % (end - first));
	return (clock_us(CLOCK_THREAD_CPUTIME_ID) - began) * 1e3 / (2 * TIMED);
}

static long new_flow_ns(const struct ends *e, uint32_t first, uint32_t end)
{
	double began = clock_us(CLOCK_THREAD_CPUTIME_ID);

	if (failures(e, first, end, ask_one))
		errx(1, "a timed datagram was lost");
	return (clock_us(CLOCK_THREAD_CPUTIME_ID) - began) * 1e3 / (2 * (end - first));
}

static long carry_out(const struct ends *e, const char *verb, uint32_t first, uint32_t end)
{
	/* Real connections may have filled the sockets meanwhile. */
	is_there(&e->client, &(struct segment){ 0 }, 0, 0);
	is_there(&e->task, &(struct segment){ 0 }, 0, 0);
	waits_left = WAITS;
	if (!strcmp(verb, "open"))
		return failures(e, first, end, open_one);
	if (!strcmp(verb, "syn"))
		return failures(e, first, end, syn_one);
	if (!strcmp(verb, "check"))
		return failures(e, first, end, check_one);
	if (!strcmp(verb, "time"))
		return packet_ns(e, first, end);
	if (!strcmp(verb, "ask"))
		return failures(e, first, end, ask_one);
	if (!strcmp(verb, "cost"))
		return new_flow_ns(e, first, end);
	errx(1, "no verb is called %s", verb);
}

/* The socket takes only what arrives on this CPU, so two processes do not read each other's packets. */
static int packet_socket(const char *netns, unsigned cpu)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, SKF_AD_OFF + SKF_AD_CPU),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, cpu, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, sizeof(struct segment)),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	struct sock_fprog filter = { sizeof(code) / sizeof(*code), code };

	enter_netns(netns);

	int fd = must(socket(AF_PACKET, SOCK_DGRAM, htons(ETH_P_ALL)), "socket");

	must(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)), "the filter");
	set_option(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, 1);
	set_option(fd, SOL_SOCKET, SO_RCVBUFFORCE, 4 << 20);
	return fd;
}

static struct end open_end(const char *netns, const char *link, const char *gateway, int cpu)
{
	struct end e = { packet_socket(netns, cpu), { AF_PACKET, htons(ETH_P_IP), .sll_halen = ETH_ALEN } };

	e.node.sll_ifindex = if_nametoindex(link);
	if (!e.node.sll_ifindex || !ether_aton_r(gateway, (struct ether_addr *)e.node.sll_addr))
		errx(1, "%s has no way by %s to %s", netns, link, gateway);
	return e;
}

int main(int argc, char **argv)
{
	if (argc != 10)
		errx(2, "bench/capacity.py runs this program");

	int cpu = atoi(argv[1]);
	struct ends e = { .address = inet_addr(argv[2]), .port = htons(atoi(argv[3])) };
	uint32_t first, end;
	char verb[8];

	stay_on_cpu(cpu);
	srandom(getpid());
	e.client = open_end(argv[4], argv[5], argv[6], cpu);
	e.task = open_end(argv[7], argv[8], argv[9], cpu);
	while (scanf("%7s %u %u", verb, &first, &end) == 3) {
		printf("%ld\n", carry_out(&e, verb, first, end));
		fflush(stdout);
	}
	return 0;
}
