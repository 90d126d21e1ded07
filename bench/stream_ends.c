/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the two ends of one TCP connection of bench/stream.py. They are two processes, each on its own CPU.
 *
 *   stream_ends CLIENT_CPU CLIENT_NETNS CLIENT_CGROUP SERVER_CPU SERVER_NETNS SERVER_CGROUP ADDRESS PORT
 *
 * Each line of the input has a verb and a number, and is answered with a number:
 *
 *   connect 0     replaces the connection, and answers 0
 *   stream MS     sends for that long, and answers the Mbit/s at which the server has read it
 *   requests N    sends that many requests of one byte in turn, and answers how many have been timed so far
 *   percentile P  answers that percentile of all requests' round trips in ns
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "bench/measure.h"
#include "bench/places.h"

#define CHUNK_BYTES (128 << 10)
#define WARM_REQUESTS 20
#define TIMED_MAX (1 << 20)
#define HUNG_S 120
#define QUESTION '?' /* The server answers this byte. A stream consists of zeros. */

static char chunk[CHUNK_BYTES];
static double round_trips_ns[TIMED_MAX];
static size_t timed;

/* The words are a CPU, a network namespace and a cgroup. */
static void enter(char **words)
{
	enter_netns(words[1]);
	enter_cgroup(words[2]);
	stay_on_cpu(atoi(words[0]));
}

/* Kernels differ in their default congestion control. */
static int tcp_socket(void)
{
	int fd = must(socket(AF_INET, SOCK_STREAM, 0), "socket");

	must(setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "cubic", 5), "cubic");
	set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	return fd;
}

static void serve(int listener)
{
	for (;;) {
		int fd = must(accept(listener, NULL, NULL), "accept");
		ssize_t n;

		while ((n = must(recv(fd, chunk, sizeof(chunk), 0), "recv")) > 0)
			if (chunk[n - 1] == QUESTION)
				must(send(fd, "!", 1, 0), "send");
		close(fd);
	}
}

/* The server ends with this process. */
static void start_server(int port)
{
	struct sockaddr_in any = { AF_INET, htons(port) };
	int listener = tcp_socket();

	must(bind(listener, (struct sockaddr *)&any, sizeof(any)), "bind");
	must(listen(listener, 1), "listen");
	if (!must(fork(), "fork")) {
		must(prctl(PR_SET_PDEATHSIG, SIGKILL), "prctl");
		serve(listener);
	}
	close(listener);
}

static void ask(int fd)
{
	char byte = QUESTION;

	must(send(fd, &byte, 1, 0), "send");
	if (!must(recv(fd, &byte, 1, 0), "recv"))
		errx(1, "the connection has ended");
}

static double stream_mbits(int fd, int ms)
{
	double began = now_us(), bytes = 0;

	while (now_us() - began < ms * 1e3)
		bytes += must(send(fd, chunk, sizeof(chunk), 0), "send");
	ask(fd);
	return bytes * 8 / (now_us() - began);
}

static void time_requests(int fd, int n)
{
	for (int i = 0; i < WARM_REQUESTS; i++)
		ask(fd);
	for (int i = 0; i < n && timed < TIMED_MAX; i++) {
		double began = now_us();

		ask(fd);
		round_trips_ns[timed++] = (now_us() - began) * 1e3;
	}
}

static double percentile_ns(int percent)
{
	if (!timed || percent < 0 || percent > 100)
		errx(1, "there is no percentile %d of %zu requests", percent, timed);
	qsort(round_trips_ns, timed, sizeof(*round_trips_ns), by_value);
	return round_trips_ns[(timed - 1) * percent / 100];
}

static double obey(const char *verb, int number, const struct sockaddr_in *to)
{
	static int fd = -1;

	if (!strcmp(verb, "connect")) {
		if (fd >= 0)
			close(fd);
		fd = tcp_socket();
		return must(connect(fd, (const struct sockaddr *)to, sizeof(*to)), "connect");
	}
	if (!strcmp(verb, "stream"))
		return stream_mbits(fd, number);
	if (!strcmp(verb, "requests")) {
		time_requests(fd, number);
		return timed;
	}
	if (!strcmp(verb, "percentile"))
		return percentile_ns(number);
	errx(1, "no verb is called %s", verb);
}

int main(int argc, char **argv)
{
	if (argc != 9)
		errx(2, "bench/stream.py runs this program");

	struct sockaddr_in to = { AF_INET, htons(atoi(argv[8])), { inet_addr(argv[7]) } };
	char verb[16];
	int number;

	enter(argv + 4);
	start_server(atoi(argv[8]));
	enter(argv + 1);
	while (scanf("%15s %d", verb, &number) == 2) {
		alarm(HUNG_S);
		printf("%.0f\n", obey(verb, number, &to));
		alarm(0);
		fflush(stdout);
	}
	return 0;
}
