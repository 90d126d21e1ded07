/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The receiving end. Each thread serves one connection at a time, so four streams can use four processors. */
#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/features/bench/helpers/bench.h"

#define THREADS 16
#define BACKLOG 128

struct server {
	int listener;
	char token[BENCH_TOKEN_BYTES];
	_Atomic int64_t newest_stream_ms; /* The last stream has connected at this time. */
};

static void echo(int fd)
{
	char byte;
	while (!bench_socket_receive(fd, &byte, 1) && !bench_socket_send(fd, &byte, 1))
		continue;
}

/*
 * The receiver counts, because the sender's figure would include what waits in queues. All streams count in the period
 * that follows the newest one, because the sum of different periods can exceed the link's rate.
 */
static void count(struct server *s, int fd)
{
	char chunk[BENCH_CHUNK_BYTES];
	uint64_t bytes = 0;
	int64_t counted_from = 0;
	s->newest_stream_ms = clock_mono_ms();

	for (;;) {
		int64_t now = clock_mono_ms();
		int64_t begin = s->newest_stream_ms + BENCH_WARM_MS, end = begin + BENCH_COUNT_MS;
		if (now >= end)
			break;

		ssize_t n = recv(fd, chunk, sizeof(chunk), MSG_DONTWAIT);
		if (!n || (n < 0 && errno != EAGAIN))
			return;
		if (begin != counted_from) {
			counted_from = begin;
			bytes = 0;
		}
		if (n > 0 && now >= begin)
			bytes += (uint64_t)n;
		if (n < 0)
			(void)poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, (int)(end - now)); /* the next read decides */
	}

	bytes = htole64(bytes);
	if (bench_socket_send(fd, &bytes, sizeof(bytes)))
		return;

	/* The client closes first, because a reset from here could overtake the count. */
	while (recv(fd, chunk, sizeof(chunk), 0) > 0)
		continue;
}

static void serve(struct server *s, int fd)
{
	struct bench_hello hello;
	if (bench_socket_receive(fd, &hello, sizeof(hello)) || !bench_hello_is_valid(&hello, s->token))
		return;
	if (bench_socket_send(fd, &(char){ BENCH_WELCOME }, 1))
		return;

	if (hello.service == BENCH_ECHO)
		echo(fd);
	else
		count(s, fd);
}

static void *accept_all(void *arg)
{
	struct server *s = arg;
	for (;;) {
		CLEAN_CLOSE int fd = accept4(s->listener, NULL, NULL, SOCK_CLOEXEC);
		if (fd >= 0)
			serve(s, fd);
	}
	return NULL;
}

int bench_listen(const struct bench_request *request)
{
	static struct server s;
	static const int on = 1;

	memcpy(s.token, request->token, sizeof(s.token));
	s.listener = socket(request->own.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (s.listener < 0 || setsockopt(s.listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) ||
	    bind(s.listener, &request->own.any, sizeof(request->own)) || listen(s.listener, BACKLOG))
		return -errno;

	int rc = bench_socket_prepare(s.listener); /* connections inherit the options */
	for (int i = 0; i < THREADS && !rc; i++) {
		pthread_t thread;
		rc = -pthread_create(&thread, NULL, accept_all, &s);
	}
	return rc;
}
