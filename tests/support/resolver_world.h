/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The resolver's process on loopback sockets, with one task as its client, and an upstream server that the test plays. */
#pragma once

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "dataplane/parts/dns/server.h"
#include "tests/support/built_shim.h"
#include "tests/support/dns_query.h"
#include "tests/support/test.h"

static struct {
	struct dns_server *s;
	atomic_int lost; /* resolvers */
	char reason[100];
	int client; /* UDP socket, connected to the task's resolver */
	struct sockaddr_in at;
	int up_udp, up_tcp; /* sockets of the upstream server */
	char up[32];        /* its address, as in a list of nameservers */
	char conf[64];
} w;

static inline int bound(int type, struct sockaddr_in *at)
{
	struct sockaddr_in sa = { .sin_family = AF_INET,
		                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
		                  .sin_port = at->sin_port };
	socklen_t len = sizeof(sa);
	int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
	struct timeval tv = { .tv_sec = 10 };
	if (fd < 0 || bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0) {
		close(fd);
		return -1;
	}
	if (type == SOCK_STREAM)
		assert_int_equal(listen(fd, 8), 0);
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	assert_int_equal(getsockname(fd, (struct sockaddr *)at, &len), 0);
	return fd;
}

/* Opens a UDP and a TCP socket on the same port. */
static inline void bound_pair(int *udp, int *tcp, struct sockaddr_in *at)
{
	for (int i = 0; i < 100; i++) {
		*at = (struct sockaddr_in){ 0 };
		*udp = bound(SOCK_DGRAM, at);
		*tcp = bound(SOCK_STREAM, at);
		if (*tcp >= 0)
			return;
		close(*udp);
	}
	fail_msg("no port is free for both");
}

static inline struct dns_zone *make_zone(const char *vip, bool internal)
{
	struct dp_network net = { .name = (char *)"blue", .subnet = (char *)"10.0.1.0/24", .internal = internal };
	struct dp_service web = { .name = (char *)"web", .vip = (char *)vip };
	const struct dp_service *s[] = { &web };
	return dns_zone_new(&(struct dns_zone_in){ &net, s, 1 });
}

static inline void send_query(uint16_t id, const char *name)
{
	uint8_t m[512];
	size_t n = make_query(m, id, name, DNS_A);
	assert_int_equal(send(w.client, m, n, 0), n);
}

struct reply {
	uint8_t m[4096];
	size_t n;
	uint16_t id;
	int rcode;
	unsigned answers;
	bool tc;
	char ip[IP_ADDR_TEXT_MAX]; /* address in the first answer */
};
static inline void read_reply(struct reply *r)
{
	memset(r, 0, sizeof(*r));
	r->n = r->n ? r->n : 0;
	ssize_t n = recv(w.client, r->m, sizeof(r->m), 0);
	if (n < 12)
		fail_msg("no answer: %s", strerror(errno));
	r->n = (size_t)n;
	r->id = dns_get16(r->m);
	r->rcode = r->m[3] & 15;
	r->tc = r->m[2] & 2;
	r->answers = dns_get16(r->m + 6);
	size_t at = 12;
	while (at < r->n && r->m[at])
		at += 1u + r->m[at];
	at += 5;
	if (r->answers && at + 16 <= r->n)
		inet_ntop(AF_INET, r->m + at + 12, r->ip, sizeof(r->ip));
}

static inline struct reply ask(uint16_t id, const char *name)
{
	struct reply r;
	send_query(id, name);
	read_reply(&r);
	assert_int_equal(r.id, id);
	return r;
}

/* A question that the upstream server got, and its sender. */
struct asked {
	uint8_t m[512];
	size_t n;
	struct sockaddr_in from;
};

/* Probes, which ask for the root, get no answer. */
static inline struct asked read_question(int server)
{
	struct asked a;
	do {
		socklen_t len = sizeof(a.from);
		ssize_t n = recvfrom(server, a.m, sizeof(a.m), 0, (struct sockaddr *)&a.from, &len);
		if (n < 0)
			fail_msg("the upstream was not asked");
		a.n = (size_t)n;
	} while (!a.m[12]);
	return a;
}

static inline struct asked upstream_read(void)
{
	return read_question(w.up_udp);
}

static inline size_t upstream_answer(const struct asked *a, uint8_t *out, uint32_t ttl, uint8_t last)
{
	memcpy(out, a->m, a->n);
	out[2] |= 0x80;
	out[7] = 1;
	uint8_t rr[16] = { 0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 192, 0, 2, last };
	dns_put32(rr + 6, ttl);
	memcpy(out + a->n, rr, 16);
	return a->n + 16;
}

static inline void upstream_send(const struct asked *a, const uint8_t *m, size_t n)
{
	assert_int_equal(sendto(w.up_udp, m, n, 0, (struct sockaddr *)&a->from, sizeof(a->from)), n);
}

static inline bool upstream_silent(void)
{
	uint8_t m[512];
	while (recv(w.up_udp, m, sizeof(m), MSG_DONTWAIT) > 12)
		if (m[12])
			return false;
	return true;
}

static inline struct dns_task task_on(const char *network, const struct str_list *nameservers)
{
	static char timeout[] = "timeout:2";
	static char *words[] = { timeout };
	static const struct str_list options = { words, 1 };
	struct dns_task t = { .id = { "task" }, .nameservers = nameservers, .options = &options, .n_networks = 1 };
	mesh_id_set(t.networks[0].s, network);
	return t;
}

static inline void serve(const char *nameserver, const char *network)
{
	char *v[] = { (char *)nameserver };
	const struct str_list l = { v, nameserver ? 1 : 0 };
	const struct dns_task t = task_on(network, &l);
	dns_server_set_task(w.s, &t, -1, -1);
}

static inline void on_lost(void *, const char *name, const char *reason)
{
	snprintf(w.reason, sizeof(w.reason), "%s: %s", name, reason);
	w.lost++;
}

static inline pid_t resolver_pid(void)
{
	glob_t g;
	pid_t found = 0;
	assert_int_equal(glob("/proc/[0-9]*/stat", 0, NULL, &g), 0);
	for (size_t i = 0; i < g.gl_pathc; i++) {
		FILE *f = fopen(g.gl_pathv[i], "re");
		pid_t pid, parent;
		if (f && fscanf(f, "%d (mesh-dns) %*c %d", &pid, &parent) == 2 && parent == getpid())
			found = pid;
		if (f)
			fclose(f);
	}
	globfree(&g);
	assert_true(found > 0);
	return found;
}

static inline pid_t stop_resolver(void)
{
	siginfo_t info;
	pid_t pid = resolver_pid();
	assert_int_equal(kill(pid, SIGSTOP), 0);
	assert_int_equal(waitid(P_PID, (id_t)pid, &info, WSTOPPED), 0);
	return pid;
}

static inline int setup(void **)
{
	struct sockaddr_in up;
	int udp, tcp;
	bound_pair(&udp, &tcp, &w.at);
	bound_pair(&w.up_udp, &w.up_tcp, &up);
	snprintf(w.up, sizeof(w.up), "127.0.0.1#%u", ntohs(up.sin_port));
	snprintf(w.conf, sizeof(w.conf), "/tmp/mesh-dns-XXXXXX");
	int fd = mkstemp(w.conf);
	if (fd < 0)
		return -1;
	close(fd);
	sigset_t child;
	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	sigprocmask(SIG_BLOCK, &child, NULL); /* it would interrupt a recv with a timeout */
	confined_on_lost(on_lost, NULL);
	if (use_built_shim("../..") || dns_server_start(&(struct dns_server_config){ w.conf }, &w.s, NULL))
		return -1;
	dns_server_set_zone(w.s, "blue", make_zone("10.0.1.2", false));
	w.client = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct timeval tv = { .tv_sec = 15 };
	setsockopt(w.client, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	if (connect(w.client, (struct sockaddr *)&w.at, sizeof(w.at)) < 0)
		return -1;
	char *v[] = { w.up };
	struct str_list l = { v, 1 };
	const struct dns_task t = task_on("blue", &l);
	dns_server_set_task(w.s, &t, udp, tcp);
	return 0;
}

static inline int teardown(void **)
{
	dns_server_stop(w.s);
	close(w.client);
	close(w.up_udp);
	close(w.up_tcp);
	unlink(w.conf);
	return 0;
}
