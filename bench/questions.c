/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a task's DNS client for bench/host_rules.py. It asks one question at a time.
 *
 *   questions CPU NETNS CGROUP RESOLVER_PID
 *
 * Each line of the input is "cpu" or "delay", a name, and the number of its addresses. The answer is in ns: the CPU time
 * of one question in this process and the resolver together, or the time until one answer has come.
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "bench/measure.h"
#include "bench/places.h"

#define HEADER_BYTES 12
#define WARM 4
#define TIMED 16
#define HUNG_S 120

struct question {
	unsigned char bytes[512];
	size_t size;
	int addresses; /* that its answer must have */
};

/* Overwrites the dots of name. */
static struct question question_for(char *name, int addresses)
{
	static const unsigned char end_type_class[] = { 0, 0, 1, 0, 1 };
	struct question q = { .bytes = { [2] = 1, [5] = 1 }, .size = HEADER_BYTES, .addresses = addresses };

	for (const char *label = strtok(name, "."); label; label = strtok(NULL, ".")) {
		size_t n = strlen(label);

		q.bytes[q.size] = (unsigned char)n;
		memcpy(q.bytes + q.size + 1, label, n);
		q.size += 1 + n;
	}
	memcpy(q.bytes + q.size, end_type_class, sizeof(end_type_class));
	q.size += sizeof(end_type_class);
	return q;
}

static void ask(int fd, const struct question *q)
{
	unsigned char answer[512];

	must(send(fd, q->bytes, q->size, 0), "send");
	if (must(recv(fd, answer, sizeof(answer), 0), "recv") < HEADER_BYTES || answer[7] != q->addresses)
		errx(1, "an answer does not have %d addresses", q->addresses);
}

/* The resolver must be on this CPU, because the clock of a process that is running elsewhere lags. */
static double cpu_ns(int fd, const struct question *q, clockid_t resolver)
{
	for (int i = 0; i < WARM; i++)
		ask(fd, q);

	double began = clock_us(resolver) + clock_us(CLOCK_THREAD_CPUTIME_ID);

	for (int i = 0; i < TIMED; i++)
		ask(fd, q);
	return (clock_us(resolver) + clock_us(CLOCK_THREAD_CPUTIME_ID) - began) * 1e3 / TIMED;
}

static double delay_ns(int fd, const struct question *q)
{
	double began = now_us();

	ask(fd, q);
	return (now_us() - began) * 1e3;
}

int main(int argc, char **argv)
{
	if (argc != 5)
		errx(2, "bench/host_rules.py runs this program");

	struct sockaddr_in to = { AF_INET, htons(53), { inet_addr("127.0.0.11") } };
	char figure[8], name[254];
	clockid_t resolver;
	int addresses;

	if (clock_getcpuclockid(atoi(argv[4]), &resolver))
		errx(1, "the resolver has ended");
	enter_netns(argv[2]);
	enter_cgroup(argv[3]);

	int fd = must(socket(AF_INET, SOCK_DGRAM, 0), "socket");

	must(connect(fd, (struct sockaddr *)&to, sizeof(to)), "connect");
	while (scanf("%7s %253s %d", figure, name, &addresses) == 3) {
		struct question q = question_for(name, addresses);
		bool cpu = !strcmp(figure, "cpu");

		/* A delay is that of an ordinary process, which does not wait for a busy CPU. */
		if (cpu)
			stay_on_cpu(atoi(argv[1]));
		alarm(HUNG_S);
		printf("%.0f\n", cpu ? cpu_ns(fd, &q, resolver) : delay_ns(fd, &q));
		alarm(0);
		fflush(stdout);
	}
	return 0;
}
