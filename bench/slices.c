/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the client and the server of one path of bench/through.py or bench/host_rules.py. They are one thread, so its
 * clock has the kernel's work for all their packets.
 *
 *   slices CPU CLIENT_NETNS CLIENT_CGROUP SERVER_NETNS SERVER_CGROUP ADDRESS PORT SERVER_PORT
 *
 * Each line of the input names a load. The answer is the CPU time of one operation in ns, or 0 if every try was
 * interrupted.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "bench/measure.h"
#include "bench/places.h"

#define BULK_BYTES (256 << 10)
#define BUFFER_BYTES (2 << 20)
#define TRIES 3
#define HUNG_S 120

struct pair {
	int client, server;
};

struct path {
	struct sockaddr_in to;
	int listener;
	struct pair tcp, udp;
};

struct load {
	const char *name;
	void (*operation)(const struct path *);
	int warm, timed; /* operations before the slice, and in it */
};

/* BBR paces with timers, whose work would fall outside the slice. */
static int tcp_socket(bool cubic)
{
	int fd = must(socket(AF_INET, SOCK_STREAM, 0), "socket");

	if (cubic)
		must(setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "cubic", 5), "cubic");
	return fd;
}

static struct pair open_pair(const struct path *p, bool lasting)
{
	int client = tcp_socket(lasting);

	must(connect(client, (const struct sockaddr *)&p->to, sizeof(p->to)), "connect");
	return (struct pair){ client, must(accept(p->listener, NULL, NULL), "accept") };
}

static void close_pair(struct pair c)
{
	close(c.client);
	close(c.server);
}

static void pass(int from, int to, size_t size)
{
	static char bytes[BULK_BYTES];

	for (size_t sent = 0, got = 0; got < size;) {
		ssize_t n = sent < size ? send(from, bytes, size - sent, MSG_DONTWAIT) : 0;

		if (n >= 0 || errno != EAGAIN)
			sent += must(n, "send");
		n = must(recv(to, bytes, size - got, 0), "recv");
		if (!n)
			errx(1, "the connection has ended");
		got += n;
	}
}

static void ask(struct pair c)
{
	pass(c.client, c.server, 1);
	pass(c.server, c.client, 1);
}

static void connection(const struct path *p)
{
	struct pair c = open_pair(p, false);

	ask(c);
	close_pair(c);
}

static void request(const struct path *p)
{
	ask(p->tcp);
}

static void datagram(const struct path *p)
{
	pass(p->udp.client, p->udp.server, 64);
}

static void upload(const struct path *p)
{
	pass(p->tcp.client, p->tcp.server, BULK_BYTES);
}

static void download(const struct path *p)
{
	pass(p->tcp.server, p->tcp.client, BULK_BYTES);
}

static const struct load loads[] = {
	{ "connection", connection, 1, 2 }, { "request", request, 2, 8 },   { "datagram", datagram, 4, 16 },
	{ "upload", upload, 2, 2 },         { "download", download, 2, 2 },
};

static const struct load *load_named(const char *name)
{
	for (size_t i = 0; i < sizeof(loads) / sizeof(*loads); i++)
		if (!strcmp(loads[i].name, name))
			return &loads[i];
	errx(1, "no load is called %s", name);
}

/* Buffers that grow by themselves would differ between paths. */
static void tune(int fd)
{
	set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	set_option(fd, SOL_SOCKET, SO_RCVBUFFORCE, BUFFER_BYTES);
	set_option(fd, SOL_SOCKET, SO_SNDBUFFORCE, BUFFER_BYTES);
}

/* Conntrack treats a flow as new until it has seen an answer. */
static void answer_a_datagram(struct pair udp)
{
	struct sockaddr_in from;
	socklen_t size = sizeof(from);
	char byte = 0;

	must(send(udp.client, &byte, 1, 0), "send");
	must(recvfrom(udp.server, &byte, 1, 0, (struct sockaddr *)&from, &size), "recvfrom");
	must(sendto(udp.server, &byte, 1, 0, (struct sockaddr *)&from, size), "sendto");
	must(recv(udp.client, &byte, 1, 0), "recv");
}

/* Each load gets a connection without a history. */
static void begin(struct path *p, const struct load *l)
{
	close_pair(p->tcp);
	p->tcp = open_pair(p, true);
	tune(p->tcp.client);
	tune(p->tcp.server);
	if (l->operation == datagram)
		answer_a_datagram(p->udp);
}

static long context_switches(void)
{
	struct rusage r;

	getrusage(RUSAGE_THREAD, &r);
	return r.ru_nvcsw + r.ru_nivcsw;
}

static double slice_ns(const struct path *p, const struct load *l)
{
	for (int i = 0; i < l->warm; i++)
		l->operation(p);

	long switches = context_switches();
	double began = clock_us(CLOCK_THREAD_CPUTIME_ID);

	for (int i = 0; i < l->timed; i++)
		l->operation(p);

	double us = clock_us(CLOCK_THREAD_CPUTIME_ID) - began;

	return context_switches() == switches ? us * 1e3 / l->timed : 0;
}

static void listen_at(struct path *p, int port)
{
	struct sockaddr_in any = { AF_INET, htons(port) };

	p->listener = tcp_socket(true);
	p->udp.server = must(socket(AF_INET, SOCK_DGRAM, 0), "socket");
	must(bind(p->listener, (struct sockaddr *)&any, sizeof(any)), "bind");
	must(bind(p->udp.server, (struct sockaddr *)&any, sizeof(any)), "bind");
	must(listen(p->listener, 64), "listen");
}

int main(int argc, char **argv)
{
	if (argc != 9)
		errx(2, "the benchmarks run this program");

	struct path p = { .to = { AF_INET, htons(atoi(argv[7])), { inet_addr(argv[6]) } }, .tcp = { -1, -1 } };
	const struct load *last = NULL;
	char name[16];

	enter_netns(argv[4]);
	enter_cgroup(argv[5]);
	listen_at(&p, atoi(argv[8]));
	enter_netns(argv[2]);
	enter_cgroup(argv[3]);
	stay_on_cpu(atoi(argv[1]));
	p.udp.client = must(socket(AF_INET, SOCK_DGRAM, 0), "socket");
	must(connect(p.udp.client, (struct sockaddr *)&p.to, sizeof(p.to)), "connect");
	while (scanf("%15s", name) == 1) {
		const struct load *l = load_named(name);
		double ns = 0;

		alarm(HUNG_S);
		if (l != last)
			begin(&p, l);
		last = l;
		for (int i = 0; i < TRIES && !ns; i++)
			ns = slice_ns(&p, l);
		alarm(0);
		printf("%.0f\n", ns);
		fflush(stdout);
	}
	return 0;
}
