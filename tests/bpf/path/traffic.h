/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: sockets in the namespaces, and checks that their data arrives. */
#pragma once

#include "tests/bpf/path/world.h"

/* No result depends on time. After this long the test fails. */
#define PATIENCE_MS 15000

static struct sockaddr_in sin_of(const char *addr, uint16_t port)
{
	struct sockaddr_in s = { .sin_family = AF_INET, .sin_port = htons(port) };

	assert_int_equal(inet_pton(AF_INET, addr, &s.sin_addr), 1);
	return s;
}

/* The same for either protocol. */
struct place {
	union {
		struct sockaddr sa;
		struct sockaddr_in in;
		struct sockaddr_in6 in6;
	};
	socklen_t len;
};

static struct place place_of(const char *addr, uint16_t port)
{
	struct place p = { .in6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) }, .len = sizeof(p.in6) };
	char text[64];

	if (!over6)
		return (struct place){ .in = sin_of(addr, port), .len = sizeof(p.in) };
	const char *net = strchr(addr, ':')              ? ""
	                  : !strncmp(addr, "10.0.1.", 7) ? NET6
	                  : !strncmp(addr, "10.0.0.", 7) ? INGRESS6
	                                                 : OUTSIDE6;
	/* The gateway's is the first address. */
	snprintf(text, sizeof(text), "%s%s", net, strcmp(addr, "10.0.1.1") ? addr : "1");
	if (!strcmp(addr, "0.0.0.0") || !strcmp(addr, "127.0.0.1"))
		strcpy(text, addr[0] == '0' ? "::" : "::1");
	assert_int_equal(inet_pton(AF_INET6, text, &p.in6.sin6_addr), 1);
	return p;
}

/* Without the length, which the kernel does not always set in the same way. */
static bool same_place(const struct place *a, const struct place *b)
{
	if (a->sa.sa_family != AF_INET6)
		return a->in.sin_port == b->in.sin_port && a->in.sin_addr.s_addr == b->in.sin_addr.s_addr;
	return a->in6.sin6_port == b->in6.sin6_port &&
	       memcmp(&a->in6.sin6_addr, &b->in6.sin6_addr, sizeof(a->in6.sin6_addr)) == 0;
}

static int socket_in(enum ns n, int type)
{
	enter(n);
	int fd = socket(over6 ? AF_INET6 : AF_INET, type | SOCK_CLOEXEC, 0), one = 1;
	assert_true(fd >= 0);
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	return fd;
}

static int server(enum ns n, int type, uint16_t port)
{
	struct place any = place_of("0.0.0.0", port);
	int fd = socket_in(n, type);

	assert_int_equal(bind(fd, &any.sa, any.len), 0);
	if (type == SOCK_STREAM)
		assert_int_equal(listen(fd, 64), 0);
	return fd;
}

static bool readable(int fd)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };

	return poll(&p, 1, PATIENCE_MS) == 1;
}

/* Waits until is(arg) is true. */
static bool comes_true(bool (*is)(void *arg), void *arg)
{
	for (int i = 0; i < PATIENCE_MS / 10; i++) {
		if (is(arg))
			return true;
		poll(NULL, 0, 10);
	}
	return is(arg);
}

/* Connects; -1 after a timeout. src_port 0: any. */
static int dial(enum ns n, const char *src, uint16_t src_port, const char *addr, uint16_t port)
{
	struct place to = place_of(addr, port);
	struct timeval tv = { .tv_sec = PATIENCE_MS / 1000 };
	int fd = socket_in(n, SOCK_STREAM);

	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &tv, sizeof(tv));
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	if (src) {
		struct place from = place_of(src, src_port);
		assert_int_equal(bind(fd, &from.sa, from.len), 0);
	}
	if (connect(fd, &to.sa, to.len)) {
		close(fd);
		return -1;
	}
	return fd;
}

static void print_drops(void)
{
	for (int k = 0; k < 2; k++) {
		const char *id, *text;
		uint64_t n;
		for (unsigned i = 0; ebpf_drop(nodes[k].e, i, &id, &text, &n); i++)
			if (n)
				print_message("n%d drop %s %llu\n", k + 1, id, (unsigned long long)n);
	}
}

/* Waits until one of the servers accepts. Returns its index, the connection and the peer's address. */
static int accepted(const int srv[2], int *conn, struct sockaddr_in *peer)
{
	struct pollfd p[2] = { { .fd = srv[0], .events = POLLIN }, { .fd = srv[1], .events = POLLIN } };
	socklen_t len = sizeof(*peer);

	if (poll(p, 2, PATIENCE_MS) <= 0) {
		print_drops();
		fail_msg("nobody accepted");
	}
	int which = p[0].revents ? 0 : 1;
	*conn = accept4(srv[which], (struct sockaddr *)peer, &len, SOCK_CLOEXEC);
	assert_true(*conn >= 0);
	return which;
}

static void talk(int a, int b, size_t n)
{
	CLEAN_FREE char *out = xcalloc(1, n), *in = xcalloc(1, n);
	size_t sent = 0, got = 0;

	for (size_t i = 0; i < n; i++)
		out[i] = (char)(i * 31 >> 3);
	while (got < n) {
		struct pollfd p[2] = { { .fd = a, .events = sent < n ? POLLOUT : 0 }, { .fd = b, .events = POLLIN } };
		if (poll(p, 2, PATIENCE_MS) <= 0) {
			print_drops();
			fail_msg("stuck after %zu of %zu bytes", got, n);
		}
		if ((p[0].revents | p[1].revents) & POLLERR)
			fail_msg("reset after %zu of %zu bytes", got, n);
		if (p[0].revents & POLLOUT) {
			ssize_t w = send(a, out + sent, n - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
			sent += w > 0 ? (size_t)w : 0;
		}
		if (p[1].revents & POLLIN) {
			ssize_t r = recv(b, in + got, n - got, 0);
			assert_true(r > 0);
			got += (size_t)r;
		}
	}
	assert_memory_equal(out, in, n);
}

static void check_exchange(const int srv[2], enum ns from, const char *addr, uint16_t port, const char *seen_as,
                           int hits[2])
{
	struct sockaddr_in peer;
	struct place seen = { 0 };
	int conn, fd = dial(from, NULL, 0, addr, port);

	if (fd < 0) {
		print_drops();
		fail_msg("connect to %s:%u from %d: %s", addr, port, from, strerror(errno));
	}
	hits[accepted(srv, &conn, &peer)]++;
	seen.len = sizeof(seen.in6);
	assert_int_equal(getpeername(conn, &seen.sa, &seen.len), 0);
	if (seen_as) {
		struct place want = place_of(seen_as, ntohs(seen.in.sin_port));
		assert_true(same_place(&want, &seen));
	}
	talk(fd, conn, 3000);
	talk(conn, fd, 3000);
	close(fd);
	close(conn);
}

#define BOTH_PROTOCOLS(name, test)                                                                                     \
	static void name(void **state)                                                                                 \
	{                                                                                                              \
		(void)state;                                                                                           \
		FOR_BOTH_PROTOCOLS                                                                                     \
		test();                                                                                                \
	}

static uint16_t internet_sum(const void *p, size_t n)
{
	const uint16_t *w = p;
	uint32_t s = 0;

	for (size_t i = 0; i < n / 2; i++)
		s += w[i];
	s = (s & 0xffff) + (s >> 16);
	return (uint16_t)~((s & 0xffff) + (s >> 16));
}
