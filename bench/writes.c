/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writers of a cluster's store, a fixed number of writes outstanding, over a unix socket, until the time is over.
 *
 *   writes KIND SOCKET OUTSTANDING MS BYTES PREFIX
 *   KIND    config    meshd: a config of BYTES is made; a connection a writer, as Docker's clients do
 *           service   meshd: a service without tasks is made
 *           etcd      etcd: a key gets a value of BYTES; gRPC, all writers on one connection, as its client does
 *   PREFIX  of the names; the configs and services are removed when the time is over
 *
 * A write that fails is tried again until it succeeds, and its latency counts from the first try. Prints one JSON object.
 * SIGTERM ends the time early.
 */
#include <errno.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_MS 1000000ULL
#define WRITERS_MAX 256
#define WRITES_MAX (1u << 20)
#define BYTES_MAX 4096
#define IN_MAX 65536
#define AGAIN_NS (2 * NS_PER_MS)
#define GIVE_UP_MS 30000

struct writer {
	uint64_t begin; /* of this write; 0: idle */
	uint64_t again; /* when to try it again; 0: it is asked */
	unsigned number;
};
struct conn {
	int fd;
	size_t len, out_len, out_cap;
	uint8_t in[IN_MAX];
	uint8_t *out; /* what the socket did not take */
};

static const char *kind, *path, *prefix;
static unsigned n_writers, next_number, n_bytes, failed;
static struct writer writers[WRITERS_MAX];
static struct conn conns[WRITERS_MAX];
static uint32_t latency_us[WRITES_MAX];
static size_t n_latencies;
static bool etcd, removing;
static int epfd;
static volatile sig_atomic_t told; /* to end */
static char value[BYTES_MAX * 4 / 3 + 8];

static uint64_t now_ns(void)
{
	struct timespec ts;
	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * 1000000000ULL + (uint64_t)ts.tv_nsec;
}

static void die(const char *what)
{
	fprintf(stderr, "writes: %s: %s\n", what, errno ? strerror(errno) : "unexpected");
	exit(1);
}

/* ---- connections ---- */

static void send_bytes(struct conn *c, const void *p, size_t n)
{
	ssize_t put = c->out_len ? 0 : send(c->fd, p, n, MSG_NOSIGNAL | MSG_DONTWAIT);
	size_t done = put > 0 ? (size_t)put : 0;
	if (done == n)
		return;
	if (c->out_len + n - done > c->out_cap) {
		c->out_cap = 2 * (c->out_len + n);
		c->out = realloc(c->out, c->out_cap);
		if (!c->out)
			die("memory");
	}
	memcpy(c->out + c->out_len, (const uint8_t *)p + done, n - done);
	c->out_len += n - done;
	struct epoll_event ev = { .events = EPOLLIN | EPOLLOUT, .data.ptr = c };
	(void)epoll_ctl(epfd, EPOLL_CTL_MOD, c->fd, &ev); /* a connection that is over is noticed when read */
}

static void send_rest(struct conn *c)
{
	ssize_t put = send(c->fd, c->out, c->out_len, MSG_NOSIGNAL | MSG_DONTWAIT);
	if (put > 0) {
		c->out_len -= (size_t)put;
		memmove(c->out, c->out + put, c->out_len);
	}
	if (c->out_len)
		return;
	struct epoll_event ev = { .events = EPOLLIN, .data.ptr = c };
	(void)epoll_ctl(epfd, EPOLL_CTL_MOD, c->fd, &ev); /* as above */
}

/* False when nobody listens now. */
static bool conn_open(struct conn *c)
{
	static const uint8_t hello[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0";
	struct sockaddr_un at = { .sun_family = AF_UNIX };
	snprintf(at.sun_path, sizeof(at.sun_path), "%s", path);
	c->len = c->out_len = 0;
	c->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (c->fd < 0)
		die("socket");
	if (connect(c->fd, (struct sockaddr *)&at, sizeof(at))) {
		close(c->fd);
		c->fd = -1;
		return false;
	}
	struct epoll_event ev = { .events = EPOLLIN, .data.ptr = c };
	if (epoll_ctl(epfd, EPOLL_CTL_ADD, c->fd, &ev))
		die("epoll");
	if (etcd)
		send_bytes(c, hello, sizeof(hello)); /* the literal's own end is the last byte of the empty SETTINGS */
	return true;
}

/* ---- asking ---- */

static uint8_t *frame_begin(uint8_t *at, unsigned type, unsigned flags, uint32_t stream)
{
	at[3] = (uint8_t)type;
	at[4] = (uint8_t)flags;
	for (int i = 0; i < 4; i++)
		at[5 + i] = (uint8_t)(stream >> (24 - 8 * i));
	return at + 9;
}

static uint8_t *frame_end(uint8_t *frame, uint8_t *end)
{
	size_t n = (size_t)(end - frame) - 9;
	for (int i = 0; i < 3; i++)
		frame[i] = (uint8_t)(n >> (16 - 8 * i));
	return end;
}

static uint8_t *put_field(uint8_t *at, unsigned tag, const char *p, size_t n)
{
	*at++ = (uint8_t)(tag << 3 | 2);
	if (n > 127)
		*at++ = (uint8_t)(n | 128);
	*at++ = (uint8_t)(n > 127 ? n >> 7 : n);
	memcpy(at, p, n);
	return at + n;
}

/* Streams are numbered 1, 3, 5, ... as they begin. */
#define STREAMS 4096 /* more than can be open */
static struct {
	unsigned writer;
	bool has_message;
} streams[STREAMS];
static uint32_t next_stream = 1;

static void ask_etcd(unsigned w)
{
	static const uint8_t headers[] = "\x83\x86\x04\x14/etcdserverpb.KV/Put\x01\x01x\x0f\x10\x10"
					 "application/grpc\0\2te\x08trailers";
	uint8_t out[BYTES_MAX + 256], *at = out, *frame;
	char key[64];
	uint32_t stream = next_stream;
	next_stream += 2;
	streams[stream / 2 % STREAMS].writer = w;
	streams[stream / 2 % STREAMS].has_message = false;
	at = frame_begin(frame = at, 1, 4, stream); /* HEADERS, END_HEADERS */
	memcpy(at, headers, sizeof(headers) - 1);
	at = frame_end(frame, at + sizeof(headers) - 1);
	at = frame_begin(frame = at, 0, 1, stream); /* DATA, END_STREAM */
	uint8_t *message = at;
	snprintf(key, sizeof(key), "%s-%u", prefix, writers[w].number);
	at = put_field(at + 5, 1, key, strlen(key));
	at = put_field(at, 2, value, n_bytes);
	size_t n = (size_t)(at - message) - 5;
	memcpy(message, (uint8_t[]){ 0, 0, 0, (uint8_t)(n >> 8), (uint8_t)n }, 5);
	send_bytes(&conns[0], out, (size_t)(frame_end(frame, at) - out));
}

static void ask_meshd(unsigned w)
{
	char body[sizeof(value) + 256], out[sizeof(body) + 256];
	bool service = strcmp(kind, "service") == 0;
	int n;
	if (removing) {
		n = snprintf(out, sizeof(out), "DELETE /%ss/%s-%u HTTP/1.1\r\nHost: x\r\n\r\n", kind, prefix,
		             writers[w].number);
		send_bytes(&conns[w], out, (size_t)n);
		return;
	}
	if (service)
		n = snprintf(body, sizeof(body),
		             "{\"Name\":\"%s-%u\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"mesh-demo:1\"}},"
		             "\"Mode\":{\"Replicated\":{\"Replicas\":0}}}",
		             prefix, writers[w].number);
	else
		n = snprintf(body, sizeof(body), "{\"Name\":\"%s-%u\",\"Data\":\"%s\"}", prefix, writers[w].number,
		             value);
	n = snprintf(out, sizeof(out),
	             "POST /%ss/create HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: "
	             "%d\r\n\r\n%s",
	             kind, n, body);
	send_bytes(&conns[w], out, (size_t)n);
}

static void ask(unsigned w)
{
	struct conn *c = &conns[etcd ? 0 : w];
	writers[w].again = 0;
	if (c->fd < 0 && !conn_open(c))
		writers[w].again = now_ns() + AGAIN_NS;
	else if (etcd)
		ask_etcd(w);
	else
		ask_meshd(w);
}

static void begin(unsigned w)
{
	writers[w].begin = now_ns();
	writers[w].number = next_number++;
	ask(w);
}

/* ---- answers ---- */

/* An attempt ended. Of a write tried twice the first may have been done: the name is taken, or gone, then. */
static void answered(unsigned w, bool ok)
{
	struct writer *x = &writers[w];
	if (!ok) {
		failed++;
		x->again = now_ns() + AGAIN_NS;
		return;
	}
	if (!removing && n_latencies < WRITES_MAX)
		latency_us[n_latencies++] = (uint32_t)((now_ns() - x->begin) / 1000);
	x->begin = 0;
}

static void take(struct conn *c, size_t n)
{
	c->len -= n;
	memmove(c->in, c->in + n, c->len);
}

/* Only how many bytes came matters of what etcd answers: a failed call has no message. */
static void read_etcd(struct conn *c)
{
	static uint32_t unsaid;
	size_t at = 0;
	while (c->len - at >= 9) {
		const uint8_t *f = c->in + at;
		size_t n = (size_t)f[0] << 16 | (size_t)f[1] << 8 | f[2];
		uint32_t stream = (uint32_t)(f[5] & 127) << 24 | (uint32_t)f[6] << 16 | (uint32_t)f[7] << 8 | f[8];
		uint8_t reply[17] = { 0 };
		if (c->len - at < 9 + n)
			break;
		if (f[3] == 0) {
			streams[stream / 2 % STREAMS].has_message |= n > 5;
			unsaid += (uint32_t)n;
		} else if ((f[3] == 4 || f[3] == 6) && !(f[4] & 1)) { /* SETTINGS, PING: acknowledged */
			reply[2] = f[3] == 6 ? 8 : 0;
			memcpy(frame_begin(reply, f[3], 1, 0), f + 9, reply[2]);
			send_bytes(c, reply, 9u + reply[2]);
		} else if (f[3] == 7) {
			die("etcd ends the connection");
		}
		if (f[3] == 3 || (f[3] <= 1 && f[4] & 1)) /* RST_STREAM, or the stream's end */
			answered(streams[stream / 2 % STREAMS].writer, streams[stream / 2 % STREAMS].has_message);
		at += 9 + n;
	}
	take(c, at);
	if (unsaid > 16384) { /* WINDOW_UPDATE of the connection */
		uint8_t update[13] = { 0, 0, 4 };
		uint8_t *p = frame_begin(update, 8, 0, 0);
		for (int i = 0; i < 4; i++)
			p[i] = (uint8_t)(unsaid >> (24 - 8 * i));
		send_bytes(c, update, sizeof(update));
		unsaid = 0;
	}
}

static void read_meshd(struct conn *c)
{
	c->in[c->len] = 0;
	const char *text = (const char *)c->in, *end = strstr(text, "\r\n\r\n"),
		   *length = strcasestr(text, "content-length:");
	if (!end)
		return;
	size_t n = (size_t)(end + 4 - text) + (length && length < end ? strtoul(length + 15, NULL, 10) : 0);
	if (c->len < n)
		return;
	int status = atoi(text + 9);
	take(c, n);
	answered((unsigned)(c - conns), status / 100 == 2 || (failed && (status == 409 || status == 404)));
}

static void lost(struct conn *c)
{
	close(c->fd);
	c->fd = -1;
	for (unsigned w = 0; w < n_writers; w++)
		if ((etcd || c == &conns[w]) && writers[w].begin && !writers[w].again)
			answered(w, false);
}

static void on_event(struct conn *c, uint32_t events)
{
	if (events & EPOLLOUT && c->out_len)
		send_rest(c);
	if (!(events & ~(uint32_t)EPOLLOUT))
		return;
	ssize_t n = recv(c->fd, c->in + c->len, sizeof(c->in) - 1 - c->len, MSG_DONTWAIT);
	if (n < 0 && errno == EAGAIN)
		return;
	if (n <= 0) {
		lost(c);
		return;
	}
	c->len += (size_t)n;
	if (etcd)
		read_etcd(c);
	else
		read_meshd(c);
}

/* ---- the run ---- */

/* Until the time is over, or so many writes were begun; then until the last is answered. The first begins in any case. */
static void run(uint64_t until, unsigned numbers)
{
	struct epoll_event ev[64];
	uint64_t last = now_ns() + GIVE_UP_MS * NS_PER_MS;
	for (;;) {
		uint64_t now = now_ns();
		bool open = false, waits = false;
		for (unsigned w = 0; w < n_writers; w++) {
			bool in_time = !next_number || (now < until && (removing || !told));
			if (!writers[w].begin && in_time && next_number < numbers)
				begin(w);
			else if (writers[w].begin && writers[w].again && now >= writers[w].again)
				ask(w);
			open |= writers[w].begin != 0;
			waits |= writers[w].again != 0;
		}
		if (!open)
			return;
		if (now > last && now > until + GIVE_UP_MS * NS_PER_MS)
			die("no answer");
		int n = epoll_wait(epfd, ev, 64, waits ? 1 : 1000);
		for (int i = 0; i < n; i++)
			on_event(ev[i].data.ptr, ev[i].events);
	}
}

static void on_term(int)
{
	told = 1;
}

static int by_size(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
	return (x > y) - (x < y);
}

static double quantile_ms(double q)
{
	size_t i = (size_t)(q * (double)n_latencies);
	return n_latencies ? latency_us[i < n_latencies ? i : n_latencies - 1] / 1000.0 : 0;
}

int main(int argc, char **argv)
{
	if (argc != 7) {
		fprintf(stderr, "usage: writes config|service|etcd SOCKET OUTSTANDING MS BYTES PREFIX\n");
		return 2;
	}
	kind = argv[1];
	path = argv[2];
	n_writers = (unsigned)atoi(argv[3]);
	n_bytes = (unsigned)atoi(argv[5]);
	prefix = argv[6];
	etcd = strcmp(kind, "etcd") == 0;
	if (!n_writers || n_writers > WRITERS_MAX || n_bytes > BYTES_MAX)
		die("an argument is out of range");
	/* base64 for meshd, which stores the bytes it stands for. */
	memset(value, 'e', etcd ? n_bytes : (n_bytes + 2) / 3 * 4);
	epfd = epoll_create1(EPOLL_CLOEXEC);
	(void)signal(SIGTERM, on_term); /* cannot fail */
	for (unsigned i = 0; i < WRITERS_MAX; i++)
		conns[i].fd = -1;
	uint64_t start = now_ns();
	run(start + (uint64_t)atoi(argv[4]) * NS_PER_MS, UINT32_MAX);
	double seconds = (double)(now_ns() - start) / 1e9;
	unsigned tried_again = failed, made = next_number;
	qsort(latency_us, n_latencies, sizeof(*latency_us), by_size);
	printf("{\"writes\": %zu, \"seconds\": %.3f, \"p50_ms\": %.3f, \"p99_ms\": %.3f, \"max_ms\": %.3f, "
	       "\"tried_again\": %u}\n",
	       n_latencies, seconds, quantile_ms(0.5), quantile_ms(0.99), quantile_ms(1), tried_again);
	fflush(stdout);
	if (!etcd) {
		removing = true;
		failed = 1; /* one that is gone is as good as removed */
		next_number = 0;
		run(UINT64_MAX / 2, made);
	}
	return 0;
}
