/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The sending end, which takes the figures. */
#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/features/bench/helpers/bench.h"

#define THREADS 4
#define ROUND_TRIPS_MAX 20000
#define ROUND_TRIPS_NS (500 * NS_PER_MS)
#define CONNECTIONS_NS NS_PER_SEC
#define PORTS 64 /* of each thread. They are used again and again, so no table of connections fills */

typedef int64_t (*measure_fn)(const struct bench_request *request);

/* port: the one to bind, in network order. If it is 0 or taken, it gets the kernel's choice. */
static int bind_own(int fd, const struct bench_request *request, in_port_t *port)
{
	union bench_address own = request->own;
	socklen_t size = sizeof(own);

	own.v4.sin_port = *port; /* IPv6 has it at the same place */
	if (*port && !bind(fd, &own.any, size))
		return 0;
	if (bind(fd, &request->own.any, size) || getsockname(fd, &own.any, &size))
		return -errno;
	*port = own.v4.sin_port;
	return 0;
}

static int greet(int fd, const struct bench_request *request, enum bench_service service)
{
	struct bench_hello hello = { .service = service };
	char welcome;

	memcpy(hello.token, request->token, sizeof(hello.token));
	int rc = bench_socket_send(fd, &hello, sizeof(hello));
	if (rc)
		return rc;
	rc = bench_socket_receive(fd, &welcome, 1);
	if (rc)
		return rc;
	return welcome == BENCH_WELCOME ? 0 : -EPROTO;
}

/* Returns a socket that the server has welcomed, or -errno. */
static int dial(const struct bench_request *request, enum bench_service service, in_port_t *port)
{
	CLEAN_CLOSE int fd = socket(request->peer.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int rc = fd < 0 ? -errno : bench_socket_prepare(fd);
	if (rc)
		return rc;
	rc = bind_own(fd, request, port);
	if (rc)
		return rc;
	if (connect(fd, &request->peer.any, sizeof(request->peer)))
		return bench_socket_error();

	rc = greet(fd, request, service);
	return rc ? rc : TAKE_FD(fd);
}

static int by_value(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
	return (x > y) - (x < y);
}

/* Returns the median. */
static int64_t round_trip(const struct bench_request *request)
{
	static int64_t times[ROUND_TRIPS_MAX];
	CLEAN_CLOSE int fd = dial(request, BENCH_ECHO, &(in_port_t){ 0 });
	if (fd < 0)
		return fd;

	size_t n = 0;
	for (int64_t now = clock_mono_ns(), end = now + ROUND_TRIPS_NS; now < end && n < ROUND_TRIPS_MAX; n++) {
		char byte = 0;
		int rc = bench_socket_send(fd, &byte, 1);
		if (rc)
			return rc;
		rc = bench_socket_receive(fd, &byte, 1);
		if (rc)
			return rc;
		times[n] = clock_mono_ns() - now;
		now += times[n];
	}

	qsort(times, n, sizeof(*times), by_value);
	return times[n / 2];
}

static int64_t connections(const struct bench_request *request)
{
	in_port_t ports[PORTS] = { 0 };
	int64_t begin = clock_mono_ns(), elapsed = 0, n = 0;

	for (; elapsed < CONNECTIONS_NS; n++) {
		int fd = dial(request, BENCH_ECHO, &ports[n % PORTS]);
		if (fd < 0)
			return fd;
		close(fd);
		elapsed = clock_mono_ns() - begin;
	}
	return (n * NS_PER_SEC + elapsed / 2) / elapsed;
}

/* Sends until the server's count can be read. */
static int send_until_counted(int fd)
{
	static const char chunk[BENCH_CHUNK_BYTES];
	int64_t end = clock_mono_ms() + BENCH_WARM_MS + BENCH_COUNT_MS + BENCH_WAIT_MS;

	for (int64_t now = clock_mono_ms(); now < end; now = clock_mono_ms()) {
		struct pollfd p = { fd, POLLIN | POLLOUT, 0 };
		if (poll(&p, 1, (int)(end - now)) < 0)
			return -errno;
		if (p.revents & ~POLLOUT)
			return 0;
		if (send(fd, chunk, sizeof(chunk), MSG_DONTWAIT | MSG_NOSIGNAL) < 0 && errno != EAGAIN)
			return -errno;
	}
	return -ETIMEDOUT;
}

static int64_t stream(const struct bench_request *request)
{
	uint64_t bytes;
	CLEAN_CLOSE int fd = dial(request, BENCH_COUNT, &(in_port_t){ 0 });
	int rc = fd < 0 ? fd : send_until_counted(fd);
	if (rc)
		return rc;
	rc = bench_socket_receive(fd, &bytes, sizeof(bytes));
	if (rc)
		return rc;

	bytes = le64toh(bytes);
	if (bytes > BENCH_VALUE_MAX / 8 / THREADS)
		return -EPROTO;
	return (int64_t)(bytes * 8 * 1000 / BENCH_COUNT_MS);
}

struct share {
	pthread_t thread;
	measure_fn measure;
	const struct bench_request *request;
	int64_t result;
};

static void *run_share(void *arg)
{
	struct share *s = arg;
	s->result = s->measure(s->request);
	return NULL;
}

/* Measures on all threads at once, and returns the sum or an error. */
static int64_t together(measure_fn measure, const struct bench_request *request)
{
	struct share shares[THREADS];
	int64_t sum = 0, error = 0;
	size_t started = 0;

	while (started < THREADS && !error) {
		shares[started] = (struct share){ .measure = measure, .request = request };
		error = -pthread_create(&shares[started].thread, NULL, run_share, &shares[started]);
		started += !error;
	}

	for (size_t i = 0; i < started; i++) {
		pthread_join(shares[i].thread, NULL);
		if (shares[i].result < 0)
			error = shares[i].result;
		sum += shares[i].result;
	}
	return error ? error : sum;
}

int64_t bench_measure(const struct bench_request *request)
{
	switch (request->measure) {
	case BENCH_ROUND_TRIP:
		return round_trip(request);
	case BENCH_CONNECTIONS:
		return together(connections, request);
	case BENCH_ONE_STREAM:
		return stream(request);
	case BENCH_FOUR_STREAMS:
		return together(stream, request);
	default:
		return -EINVAL;
	}
}
