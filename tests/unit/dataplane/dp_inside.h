/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Helpers that run inside a task's namespace for tests of the data plane: interfaces, names, connections. */
#pragma once

#include "tests/support/dns_query.h"
#include "tests/unit/dataplane/dp_world.h"

/* ---- interfaces ---------------------------------------------------------------------------------- */

static inline void expect_iface(unsigned task, const char *name, const char *address, const char *gateway,
                                bool is_default)
{
	struct kern *k = kern_of(w.task[task]);
	struct kern_link l, lo;
	CLEAN_VEC struct kern_addrs addrs = { 0 };
	CLEAN_VEC struct kern_routes routes = { 0 };
	CLEAN_VEC struct kern_neighs neighs = { 0 };
	struct ip_addr ip = ip_of(address), gw = ip_of(gateway);
	uint8_t mac[6];

	assert_int_equal(kern_link_get(k, name, &l), 0);
	assert_int_equal(kern_link_get(k, "lo", &lo), 0);
	assert_int_equal(kern_addrs(k, &addrs) | kern_routes(k, &routes) | kern_neighs(k, &neighs), 0);
	kern_close(k);

	assert_true(l.up && lo.up);
	assert_int_equal(l.mtu, 1450);
	dp_mac_of(&ip, mac);
	assert_memory_equal(mac, l.mac, 6);

	bool addr = false, route = false, neigh = false;
	for (size_t i = 0; i < addrs.len; i++)
		addr |= addrs.data[i].ifindex == l.ifindex && addrs.data[i].prefix == 24 &&
		        memcmp(&addrs.data[i].ip, &ip, sizeof(ip)) == 0;
	for (size_t i = 0; i < routes.len; i++)
		route |= !routes.data[i].prefix && routes.data[i].ifindex == l.ifindex && routes.data[i].has_via &&
		         memcmp(&routes.data[i].via, &gw, sizeof(gw)) == 0;
	for (size_t i = 0; i < neighs.len; i++)
		neigh |= neighs.data[i].ifindex == l.ifindex && memcmp(&neighs.data[i].ip, &gw, sizeof(gw)) == 0;
	assert_true(addr && neigh);
	assert_int_equal(route, is_default);
}

struct query {
	const char *name;
	uint16_t type;
	bool tcp;
	/* the answer */
	int rcode;
	char ips[256]; /* sorted, joined by spaces */
};

static inline int text_cmp(const void *a, const void *b)
{
	return strcmp(a, b);
}

static inline int read_answer(const uint8_t *msg, size_t n, size_t qlen, struct query *q)
{
	char ips[16][IP_ADDR_TEXT_MAX];
	size_t at = qlen, k = 0;
	if (n < qlen || dns_get16(msg) != 0x1234)
		return -1;
	q->rcode = msg[3] & 15;
	for (unsigned i = 0; i < dns_get16(msg + 6) && i < 16; i++, at += 12 + dns_get16(msg + at + 10)) {
		if (at + 12 > n || dns_get16(msg + at) != 0xc00c)
			return -1;
		if (dns_get16(msg + at + 2) == DNS_A)
			inet_ntop(AF_INET, msg + at + 12, ips[k++], IP_ADDR_TEXT_MAX);
		else if (dns_get16(msg + at + 2) == DNS_PTR)
			snprintf(ips[k++], IP_ADDR_TEXT_MAX, "%.*s", msg[at + 12], (const char *)msg + at + 13);
	}
	qsort(ips, k, sizeof(ips[0]), text_cmp);
	q->ips[0] = '\0';
	for (size_t i = 0; i < k; i++)
		snprintf(q->ips + strlen(q->ips), sizeof(q->ips) - strlen(q->ips), "%s%s", i ? " " : "", ips[i]);
	return 0;
}

/* Waits up to several seconds: a daemon may be starting, and the verifier takes that long for its eBPF programs. */
static inline int ask(struct query *q)
{
	uint8_t msg[4096] = { 0 }, head[2];
	struct sockaddr_in sa = { .sin_family = AF_INET, .sin_port = htons(53), .sin_addr.s_addr = htonl(0x7f00000b) };
	size_t n = make_query(msg + 2, 0x1234, q->name, q->type);
	int fd = socket(AF_INET, (q->tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
	struct timeval tv = { .tv_sec = 60 };
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	if (fd < 0 || connect(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0)
		return -1;
	dns_put16(msg, (unsigned)n);
	size_t skip = q->tcp ? 0 : 2;
	if (send(fd, msg + skip, n + 2 - skip, 0) < 0)
		return -1;
	if (q->tcp && recv(fd, head, 2, MSG_WAITALL) != 2)
		return -1;
	ssize_t got = q->tcp ? recv(fd, msg, dns_get16(head), MSG_WAITALL) : recv(fd, msg, sizeof(msg), 0);
	close(fd);
	return got < 0 ? -1 : read_answer(msg, (size_t)got, n, q);
}

struct dns_check {
	struct query q;
	int rcode;
	const char *ips;
};
static inline int check_dns(void *arg)
{
	struct dns_check *c = arg;
	if (ask(&c->q) != 0)
		return 1;
	if (c->q.rcode != c->rcode || (c->ips && strcmp(c->q.ips, c->ips) != 0)) {
		fprintf(stderr, "# %s: rcode %d '%s', want %d '%s'\n", c->q.name, c->q.rcode, c->q.ips, c->rcode,
		        c->ips ? c->ips : "");
		return 2;
	}
	return 0;
}

static inline void expect_dns(unsigned task, const char *name, uint16_t type, bool tcp, int rcode, const char *ips)
{
	struct dns_check c = { .q = { .name = name, .type = type, .tcp = tcp }, .rcode = rcode, .ips = ips };
	int rc = in_ns(w.task[task], check_dns, &c);
	if (rc)
		fail_msg("%s type %u over %s: %d", name, type, tcp ? "tcp" : "udp", rc);
}

/* Starts a child in the task's namespace that listens on port 80 of both protocols and sends each client its address. */
static inline pid_t listen_in(pid_t ns_of)
{
	int ready[2];
	char c;
	assert_int_equal(pipe2(ready, O_CLOEXEC), 0);
	pid_t pid = fork();
	assert_true(pid >= 0);
	if (!pid) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		int tell = keep_only(ready[1]), ns = netns_open(ns_of, NULL), one = 1;
		if (setns(ns, CLONE_NEWNET) < 0)
			_exit(1);
		int fd = socket(AF_INET6, SOCK_STREAM, 0);
		struct sockaddr_in6 sa = { .sin6_family = AF_INET6, .sin6_port = htons(80) };
		setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
		if (bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 || listen(fd, 16) < 0 || write(tell, "x", 1) != 1)
			_exit(2);
		for (;;) {
			socklen_t len = sizeof(sa);
			struct ip_addr client;
			char text[IP_ADDR_TEXT_MAX], in;
			int s = accept(fd, (struct sockaddr *)&sa, &len);
			if (s < 0)
				continue;
			memcpy(&client, &sa.sin6_addr, sizeof(client));
			ip_addr_format(&client, text);
			/* The client closes the connection when it is done. */
			if (write(s, text, strlen(text)) < 0 || read(s, &in, 1) < 0)
				_exit(3);
			close(s);
		}
	}
	close(ready[1]);
	assert_int_equal(read(ready[0], &c, 1), 1);
	close(ready[0]);
	return pid;
}

struct dial {
	const char *addr;
	uint16_t port;
	const char *seen_as; /* the address that the server must see; NULL: any */
	int hold;            /* fd to wait for before closing, -1: none */
	int opened;          /* fd to write to once the connection is open, -1: none */
};
static inline int dial(void *arg)
{
	const struct dial *d = arg;
	struct sockaddr_in sa = { .sin_family = AF_INET, .sin_port = htons(d->port) };
	struct timeval tv = { .tv_sec = 5 };
	char text[64];
	inet_pton(AF_INET, d->addr, &sa.sin_addr);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &tv, sizeof(tv));
	if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0)
		return 1;
	ssize_t n = recv(fd, text, sizeof(text) - 1, 0);
	if (n <= 0)
		return 2;
	text[n] = '\0';
	if (d->opened >= 0 && write(d->opened, "x", 1) != 1)
		return 3;
	if (d->hold >= 0 && read(d->hold, text + n, 1) < 0)
		return 4;
	text[n] = '\0';
	close(fd);
	if (d->seen_as && strcmp(text, d->seen_as) != 0) {
		fprintf(stderr, "# %s:%u: seen as '%s', want '%s'\n", d->addr, d->port, text, d->seen_as);
		return 5;
	}
	return 0;
}

static inline void expect_dial(pid_t from, const char *addr, uint16_t port, const char *seen_as)
{
	struct dial d = { addr, port, seen_as, -1, -1 };
	int rc = in_ns(from, dial, &d);
	if (rc)
		fail_msg("dial %s:%u: %d", addr, port, rc);
}
