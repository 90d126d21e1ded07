/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The resolver's process on loopback sockets: names, forwarding to an upstream server that this test plays, cache,
 * retries, forged answers, TCP, changes while it runs, and its end.
 */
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

/* ---- helpers ------------------------------------------------------------------------------------- */

static int bound(int type, struct sockaddr_in *at)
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
static void bound_pair(int *udp, int *tcp, struct sockaddr_in *at)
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

static struct dns_zone *make_zone(const char *vip, bool internal)
{
	struct dp_network net = { .name = (char *)"blue", .subnet = (char *)"10.0.1.0/24", .internal = internal };
	struct dp_service web = { .name = (char *)"web", .vip = (char *)vip };
	const struct dp_service *s[] = { &web };
	return dns_zone_new(&(struct dns_zone_in){ &net, s, 1 });
}

static void send_query(uint16_t id, const char *name)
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
static void read_reply(struct reply *r)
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

static struct reply ask(uint16_t id, const char *name)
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

static struct asked read_question(int server)
{
	struct asked a;
	socklen_t len = sizeof(a.from);
	ssize_t n = recvfrom(server, a.m, sizeof(a.m), 0, (struct sockaddr *)&a.from, &len);
	if (n < 0)
		fail_msg("the upstream was not asked");
	a.n = (size_t)n;
	return a;
}

static struct asked upstream_read(void)
{
	return read_question(w.up_udp);
}

static size_t upstream_answer(const struct asked *a, uint8_t *out, uint32_t ttl, uint8_t last)
{
	memcpy(out, a->m, a->n);
	out[2] |= 0x80;
	out[7] = 1;
	uint8_t rr[16] = { 0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 192, 0, 2, last };
	dns_put32(rr + 6, ttl);
	memcpy(out + a->n, rr, 16);
	return a->n + 16;
}

static void upstream_send(const struct asked *a, const uint8_t *m, size_t n)
{
	assert_int_equal(sendto(w.up_udp, m, n, 0, (struct sockaddr *)&a->from, sizeof(a->from)), n);
}

static bool upstream_silent(void)
{
	return !poll(&(struct pollfd){ w.up_udp, POLLIN }, 1, 0);
}

static struct dns_task task_on(const char *network, const struct str_list *nameservers)
{
	static char timeout[] = "timeout:2";
	static char *words[] = { timeout };
	static const struct str_list options = { words, 1 };
	struct dns_task t = { .id = { "task" }, .nameservers = nameservers, .options = &options, .n_networks = 1 };
	mesh_id_set(t.networks[0].s, network);
	return t;
}

static void serve(const char *nameserver, const char *network)
{
	char *v[] = { (char *)nameserver };
	const struct str_list l = { v, nameserver ? 1 : 0 };
	const struct dns_task t = task_on(network, &l);
	dns_server_set_task(w.s, &t, -1, -1);
}

static void on_lost(void *, const char *name, const char *reason)
{
	snprintf(w.reason, sizeof(w.reason), "%s: %s", name, reason);
	w.lost++;
}

static pid_t resolver_pid(void)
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

static pid_t stop_resolver(void)
{
	siginfo_t info;
	pid_t pid = resolver_pid();
	assert_int_equal(kill(pid, SIGSTOP), 0);
	assert_int_equal(waitid(P_PID, (id_t)pid, &info, WSTOPPED), 0);
	return pid;
}

/* ---- tests --------------------------------------------------------------------------------------- */

static int setup(void **)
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

static int teardown(void **)
{
	dns_server_stop(w.s);
	close(w.client);
	close(w.up_udp);
	close(w.up_tcp);
	unlink(w.conf);
	return 0;
}

static void test_name(void **)
{
	struct reply r = ask(7, "web");
	assert_int_equal(r.rcode, 0);
	assert_string_equal(r.ip, "10.0.1.2");
	assert_true(upstream_silent());
	/* A new zone is used as soon as dns_server_set_zone returns. */
	for (int i = 250; i >= 9; i--) {
		CLEAN_FREE char *vip = xasprintf("10.0.1.%d", i);
		dns_server_set_zone(w.s, "blue", make_zone(vip, false));
		assert_string_equal(ask(8, "WEB").ip, vip);
	}
}

static void test_links(void **)
{
	struct str_pair pairs[] = { { (char *)"db", (char *)"web" }, { (char *)"cache", (char *)"web" } };
	struct dns_task t = task_on("blue", NULL);
	t.links = &(struct str_map){ pairs, 2 };
	dns_server_set_task(w.s, &t, -1, -1);
	assert_string_equal(ask(9, "db").ip, "10.0.1.9");
	assert_string_equal(ask(10, "cache").ip, "10.0.1.9");
	serve(w.up, "blue");
}

static void test_forward_and_cache(void **)
{
	uint8_t m[600];
	struct reply r;
	send_query(21, "www.example.org");
	struct asked a = upstream_read();
	size_t n = upstream_answer(&a, m, 600, 1);
	/* Answers with a wrong id, another question, or half a message are ignored. */
	m[0] ^= 0xff;
	upstream_send(&a, m, n);
	m[0] ^= 0xff;
	m[14] ^= 1;
	upstream_send(&a, m, n);
	m[14] ^= 1;
	upstream_send(&a, m, n - 3);
	upstream_send(&a, m, n);
	read_reply(&r);
	assert_int_equal(r.id, 21);
	assert_string_equal(r.ip, "192.0.2.1");
	/* The second time the answer comes from the cache. */
	r = ask(22, "WWW.example.org");
	assert_string_equal(r.ip, "192.0.2.1");
	assert_true(upstream_silent());
	/* Each question has its own source port and id. */
	send_query(23, "a.example.org");
	struct asked b = upstream_read();
	assert_true(b.from.sin_port != a.from.sin_port || dns_get16(a.m) != dns_get16(b.m));
	n = upstream_answer(&b, m, 0, 3); /* a time to live of 0: not cached */
	upstream_send(&b, m, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.3");
	send_query(24, "a.example.org");
	b = upstream_read();
	n = upstream_answer(&b, m, 0, 4);
	upstream_send(&b, m, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.4");
}

/* Appends an OPT record with a cookie (RFC 7873). c-ares sends one and checks that the answer has the same. */
static size_t put_cookie(uint8_t *m, size_t n, uint8_t cookie)
{
	static const uint8_t opt[] = { 0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 12, 0, 10, 0, 8 };
	memcpy(m + n, opt, sizeof(opt));
	memset(m + n + sizeof(opt), cookie, 8);
	m[11]++;
	return n + sizeof(opt) + 8;
}

static bool ends_with_own_opt(const uint8_t *m, size_t n)
{
	static const uint8_t own[] = { 0, 0, 41, 1232 >> 8, 1232 & 255, 0, 0, 0, 0, 0, 0 };
	return m[11] == 1 && memcmp(m + n - sizeof(own), own, sizeof(own)) == 0;
}

static void test_options_stay_between_two_ends(void **)
{
	uint8_t m[600], up[600];
	struct reply r;
	size_t q = make_query(m, 25, "Opt.Example.org", DNS_A), n = put_cookie(m, q, 0xc1);
	assert_int_equal(send(w.client, m, n, 0), n);
	struct asked a = upstream_read();
	assert_int_equal(a.n, q + 11);
	assert_true(ends_with_own_opt(a.m, a.n));
	/* The upstream's answer has an OPT record with a cookie of its own. */
	a.n = q;
	a.m[11] = 0;
	n = put_cookie(up, upstream_answer(&a, up, 600, 8), 0x5e);
	upstream_send(&a, up, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.8");
	assert_int_equal(r.n, q + 16 + 11);
	assert_true(ends_with_own_opt(r.m, r.n));
	/* From the cache: without OPT for a client that sent none, and with the name spelled as in the question. */
	make_query(m, 26, "oPT.eXAMPLE.ORG", DNS_A);
	r = ask(26, "oPT.eXAMPLE.ORG");
	assert_int_equal(r.n, q + 16);
	assert_int_equal(r.m[11], 0);
	assert_memory_equal(r.m + 12, m + 12, q - 12);
	assert_true(upstream_silent());
}

/* After a refusal or failure the next server is asked. One that does not know OPT records is asked again without. */
static void test_refusals_are_followed_by_the_next(void **)
{
	static const int refusals[] = { DNS_REFUSED, DNS_SERVFAIL, DNS_NOTIMP };
	char *v[] = { w.up, w.up };
	struct str_list two = { v, 2 };
	uint8_t m[600];
	struct reply r;
	int64_t start = clock_mono_ns();
	const struct dns_task t = task_on("blue", &two);
	dns_server_set_task(w.s, &t, -1, -1);
	for (size_t i = 0; i < ARRAY_SIZE(refusals); i++) {
		send_query(27, "refused.example.org");
		for (int server = 0; server < 2; server++) {
			struct asked a = upstream_read();
			size_t n = upstream_answer(&a, m, 0, 9);
			if (server == 0) {
				m[3] |= (uint8_t)refusals[i];
				m[7] = 0;
				n = a.n;
			}
			upstream_send(&a, m, n);
		}
		read_reply(&r);
		assert_string_equal(r.ip, "192.0.2.9");
	}
	/* When all servers refuse, the client gets the refusal. */
	send_query(28, "refused.example.org");
	for (int server = 0; server < 2; server++) {
		struct asked a = upstream_read();
		a.m[2] |= 0x80;
		a.m[3] |= DNS_REFUSED;
		upstream_send(&a, a.m, a.n);
	}
	read_reply(&r);
	assert_int_equal(r.rcode, DNS_REFUSED);
	serve(w.up, "blue");
	size_t q = make_query(m, 29, "old.example.org", DNS_A), n = put_cookie(m, q, 1);
	assert_int_equal(send(w.client, m, n, 0), n);
	struct asked a = upstream_read();
	a.m[2] |= 0x80;
	a.m[3] |= DNS_FORMERR;
	memset(a.m + 4, 0, 8);
	upstream_send(&a, a.m, 12); /* only a header */
	a = upstream_read();
	assert_int_equal(a.n, q);
	n = upstream_answer(&a, m, 0, 10);
	upstream_send(&a, m, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.10");
	assert_in_range((clock_mono_ns() - start) / NS_PER_MS, 0, 1700); /* no timeout was waited for */
}

static void test_many_at_once_in_any_order(void **)
{
	struct asked a[20];
	uint8_t m[600];
	struct reply r;
	bool seen[20] = { 0 };
	for (unsigned i = 0; i < 20; i++) {
		char name[32];
		snprintf(name, sizeof(name), "n%u.example.net", i);
		send_query((uint16_t)(100 + i), name);
	}
	for (unsigned i = 0; i < 20; i++)
		a[i] = upstream_read();
	for (unsigned i = 20; i-- > 0;) {
		char digits[4] = { (char)a[i].m[14], (char)a[i].m[15], 0 };
		size_t n = upstream_answer(&a[i], m, 60, (uint8_t)atoi(digits));
		upstream_send(&a[i], m, n);
	}
	for (unsigned i = 0; i < 20; i++) {
		char want[32];
		read_reply(&r);
		assert_in_range(r.id, 100, 119);
		snprintf(want, sizeof(want), "192.0.2.%u", r.id - 100u);
		assert_string_equal(r.ip, want);
		seen[r.id - 100] = true;
	}
	for (unsigned i = 0; i < 20; i++)
		assert_true(seen[i]);
}

static void test_retry_then_answer(void **)
{
	uint8_t m[600];
	struct reply r;
	send_query(31, "slow.example.org");
	struct asked a = upstream_read(); /* gets no answer */
	struct asked b = upstream_read();
	assert_memory_equal(a.m + 2, b.m + 2, a.n - 2);
	size_t n = upstream_answer(&b, m, 60, 5);
	upstream_send(&b, m, n);
	read_reply(&r);
	assert_int_equal(r.id, 31);
	assert_string_equal(r.ip, "192.0.2.5");
}

static void test_nobody_answers(void **)
{
	uint64_t before = dns_server_count(w.s, DNS_N_TIMEOUTS);
	int64_t start = clock_mono_ns();
	struct reply r = ask(41, "dead.example.org");
	assert_int_equal(r.rcode, DNS_SERVFAIL);
	assert_in_range((clock_mono_ns() - start) / NS_PER_MS, 3500, 8000);
	(void)upstream_read();
	(void)upstream_read();
	assert_int_equal(dns_server_count(w.s, DNS_N_TIMEOUTS) - before, 2);
	/* A server without a listener fails at once. */
	serve("127.0.0.1#1", "blue");
	start = clock_mono_ns();
	r = ask(42, "dead.example.org");
	assert_int_equal(r.rcode, DNS_SERVFAIL);
	assert_in_range((clock_mono_ns() - start) / NS_PER_MS, 0, 1500);
	serve(w.up, "blue");
}

static void write_conf(const char *nameserver, int64_t mtime)
{
	FILE *f = fopen(w.conf, "we");
	assert_non_null(f);
	fprintf(f, "nameserver %s\n", nameserver);
	fclose(f);
	struct timespec ts[2] = { { .tv_sec = mtime }, { .tv_sec = mtime } };
	assert_int_equal(utimensat(AT_FDCWD, w.conf, ts, 0), 0);
}

static void test_host_resolv_conf(void **)
{
	uint8_t m[600];
	struct reply r;
	write_conf(w.up, 1000);
	serve(NULL, "blue");
	send_query(51, "conf.example.org");
	struct asked a = upstream_read();
	size_t n = upstream_answer(&a, m, 0, 6);
	upstream_send(&a, m, n);
	read_reply(&r);
	assert_string_equal(r.ip, "192.0.2.6");
	/* After a change of the file, the old server is no longer asked. */
	write_conf("127.0.0.1#1", 2000);
	int64_t until = clock_mono_ns() + 10 * NS_PER_SEC;
	do {
		assert_true(upstream_silent());
		send_query(52, "conf.example.org");
		struct pollfd p[2] = { { w.up_udp, POLLIN, 0 }, { w.client, POLLIN, 0 } };
		assert_true(poll(p, 2, 5000) > 0);
		if (p[0].revents) {
			a = upstream_read();
			n = upstream_answer(&a, m, 0, 6);
			upstream_send(&a, m, n);
		}
		read_reply(&r);
	} while (r.rcode == 0 && clock_mono_ns() < until);
	assert_int_equal(r.rcode, DNS_SERVFAIL);
	serve(w.up, "blue");
}

static void test_internal_only(void **)
{
	write_conf(w.up, 3000);
	serve(NULL, "inner");
	dns_server_set_zone(w.s, "inner", make_zone("10.0.1.3", true));
	struct reply r = ask(61, "www.example.com");
	assert_int_equal(r.rcode, DNS_NXDOMAIN);
	assert_true(upstream_silent());
	r = ask(62, "web");
	assert_string_equal(r.ip, "10.0.1.3");
	serve(w.up, "blue");
	dns_server_set_zone(w.s, "inner", NULL);
}

static int dial_tcp(void)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct timeval tv = { .tv_sec = 10 };
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	assert_int_equal(connect(fd, (struct sockaddr *)&w.at, sizeof(w.at)), 0);
	return fd;
}

static void recv_all(int fd, void *p, size_t n)
{
	assert_int_equal(recv(fd, p, n, MSG_WAITALL), n);
}

static void test_tcp(void **)
{
	uint8_t m[1100], head[2];
	int fd = dial_tcp();
	/* Two questions at once; the second arrives in two parts. */
	size_t n = make_query(m + 2, 71, "web", DNS_A);
	dns_put16(m, (unsigned)n);
	size_t n2 = make_query(m + n + 4, 72, "web", DNS_A);
	dns_put16(m + n + 2, (unsigned)n2);
	assert_int_equal(send(fd, m, n + 10, 0), n + 10);
	recv_all(fd, head, 2);
	uint8_t out[600];
	recv_all(fd, out, dns_get16(head));
	assert_int_equal(dns_get16(out), 71);
	assert_int_equal(send(fd, m + n + 10, n2 + 4 - 10, 0), n2 + 4 - 10);
	recv_all(fd, head, 2);
	recv_all(fd, out, dns_get16(head));
	assert_int_equal(dns_get16(out), 72);
	/* A question by TCP is forwarded by TCP. The answer is larger than a UDP message can be. */
	n = make_query(m + 2, 73, "big.example.org", DNS_A);
	dns_put16(m, (unsigned)n);
	assert_int_equal(send(fd, m, n + 2, 0), n + 2);
	int up = accept4(w.up_tcp, NULL, NULL, SOCK_CLOEXEC);
	assert_true(up >= 0);
	recv_all(up, head, 2);
	size_t qn = dns_get16(head);
	static uint8_t big[2 + 40000];
	recv_all(up, big + 2, qn);
	big[4] |= 0x80;
	unsigned rrs = 2000;
	dns_put16(big + 2 + 6, rrs);
	for (unsigned i = 0; i < rrs; i++)
		memcpy(big + 2 + qn + i * 16, (uint8_t[]){ 0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 192, 0, 2, 7 },
		       16);
	size_t total = qn + rrs * 16;
	dns_put16(big, (unsigned)total);
	assert_int_equal(send(up, big, total + 2, MSG_NOSIGNAL), total + 2);
	static uint8_t got[40000];
	recv_all(fd, head, 2);
	assert_int_equal(dns_get16(head), total);
	recv_all(fd, got, total);
	assert_int_equal(dns_get16(got), 73);
	assert_memory_equal(got + 2, big + 4, total - 2);
	close(up);
	close(fd);
}

/* There are more of them than the resolver asks sockets for at once. */
static void test_burst_of_forwards(void **)
{
	uint8_t m[600];
	struct reply r;
	static bool ports[65536];
	pid_t pid = stop_resolver();
	struct asked a[100];
	for (unsigned i = 0; i < ARRAY_SIZE(a); i++)
		send_query((uint16_t)i, "burst.example.org");
	assert_int_equal(kill(pid, SIGCONT), 0);
	for (unsigned i = 0; i < ARRAY_SIZE(a); i++) {
		a[i] = upstream_read();
		assert_false(ports[a[i].from.sin_port]);
		ports[a[i].from.sin_port] = true;
	}
	for (unsigned i = 0; i < ARRAY_SIZE(a); i++) {
		upstream_send(&a[i], m, upstream_answer(&a[i], m, 0, 1));
		read_reply(&r);
		assert_int_equal(r.id, i);
		assert_string_equal(r.ip, "192.0.2.1");
	}
	assert_int_equal(w.lost, 0);
}

static void expect_answers(unsigned n, const char *ip)
{
	struct reply r;
	for (unsigned i = 0; i < n; i++) {
		read_reply(&r);
		assert_int_equal(r.id, i);
		assert_string_equal(r.ip, ip);
	}
}

static void test_killed_resolver_loses_no_queued_question(void **)
{
	CLEAN_FREE struct dns_unknowns *unknown = XNEW(struct dns_unknowns);
	serve("127.0.0.1#1", "blue");
	assert_int_equal(ask(1, "nobody").rcode, DNS_SERVFAIL);
	uint64_t before = dns_server_count(w.s, DNS_N_QUERIES);
	pid_t pid = stop_resolver();
	for (uint16_t i = 0; i < 100; i++)
		send_query(i, "web");
	assert_int_equal(kill(pid, SIGKILL), 0);
	expect_answers(100, "10.0.1.9");
	assert_int_equal(w.lost, 1);
	assert_string_equal(w.reason, "mesh-dns: it was ended by signal 9");
	/* Counters and unknown names outlast it. */
	assert_int_equal(dns_server_count(w.s, DNS_N_QUERIES), before + 100);
	dns_server_unknown(w.s, unknown);
	bool kept = false;
	for (size_t i = 0; i < unknown->n; i++)
		kept |= streq(unknown->v[i].name, "nobody");
	assert_true(kept);
	serve(w.up, "blue");
}

/* More changes come than the channel has room for. */
static void change_much(const char *vip)
{
	for (int i = 0; i < 1000; i++) {
		CLEAN_FREE char *network = xasprintf("n%d", i);
		dns_server_set_zone(w.s, network, make_zone("10.0.1.1", false));
	}
	dns_server_set_zone(w.s, "blue", make_zone(vip, false));
	send_query(0, "web");
}

static void test_slow_resolver_answers_with_the_newest_names(void **)
{
	pid_t pid = stop_resolver();
	change_much("10.0.1.10");
	assert_int_equal(kill(pid, SIGCONT), 0);
	expect_answers(1, "10.0.1.10");
	assert_int_equal(resolver_pid(), pid);
}

static void test_hung_resolver_is_replaced(void **)
{
	stop_resolver();
	change_much("10.0.1.11");
	assert_int_equal(w.lost, 1); /* no change has waited for its end */
	expect_answers(1, "10.0.1.11");
	assert_int_equal(w.lost, 2);
	assert_string_equal(w.reason, "mesh-dns: it did not answer for 5 seconds");
}

static void test_udp_answer_too_big(void **)
{
	uint8_t m[2000];
	struct reply r;
	send_query(81, "wide.example.org");
	struct asked a = upstream_read();
	memcpy(m, a.m, a.n);
	m[2] |= 0x80;
	dns_put16(m + 6, 60);
	for (unsigned i = 0; i < 60; i++)
		memcpy(m + a.n + i * 16, (uint8_t[]){ 0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 192, 0, 2, 7 }, 16);
	upstream_send(&a, m, a.n + 960);
	read_reply(&r);
	assert_true(r.tc);
	assert_true(r.n <= 512);
	r = ask(82, "wide.example.org"); /* truncated also when it comes from the cache */
	assert_true(r.tc);
	assert_true(r.n <= 512);
	assert_string_equal(r.ip, "192.0.2.7");
}

/* The server has room for 1232 bytes over UDP, and the client for 4096. */
static void test_a_client_with_room_gets_a_large_answer(void **)
{
	uint8_t m[DNS_UDP_MAX], head[2];
	struct reply r;
	size_t q = make_query(m, 83, "large.example.org", DNS_A), n = put_cookie(m, q, 1);
	dns_put16(m + q + 3, DNS_UDP_MAX);
	assert_int_equal(send(w.client, m, n, 0), n);
	struct asked a = upstream_read();
	a.m[2] |= 0x82;
	upstream_send(&a, a.m, a.n);

	CLEAN_CLOSE int up = accept4(w.up_tcp, NULL, NULL, SOCK_CLOEXEC);
	recv_all(up, head, 2);
	recv_all(up, m + 2, dns_get16(head));
	m[4] |= 0x80;
	dns_put16(m + 2 + 6, 150);
	dns_put16(m + 2 + 10, 0);
	for (n = q; n < q + 150 * 16; n += 16)
		memcpy(m + 2 + n, (uint8_t[]){ 0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 192, 0, 2, 7 }, 16);
	dns_put16(m, (unsigned)n);
	assert_int_equal(send(up, m, n + 2, MSG_NOSIGNAL), n + 2);

	read_reply(&r);
	assert_false(r.tc);
	assert_int_equal(r.answers, 150);
}

/* The first server of a task knows private names, and the second is the upstream of the other tests. */
static int serve_two(const char *timeout)
{
	struct sockaddr_in at = { 0 };
	int first = bound(SOCK_DGRAM, &at);
	CLEAN_FREE char *address = xasprintf("127.0.0.1#%u", ntohs(at.sin_port));
	CLEAN_STRS struct str_list options = { 0 };
	strs_add(&options, timeout);

	struct dns_task t = task_on("blue", &(struct str_list){ (char *[]){ address, w.up }, 2 });
	t.options = &options;
	dns_server_set_task(w.s, &t, -1, -1);
	return first;
}

static void answer_from(int server, const struct asked *a, uint8_t last)
{
	uint8_t m[600];
	size_t n = upstream_answer(a, m, 60, last);
	assert_int_equal(sendto(server, m, n, 0, (struct sockaddr *)&a->from, sizeof(a->from)), n);
}

static void expect_address(const char *ip)
{
	struct reply r;
	read_reply(&r);
	assert_string_equal(r.ip, ip);
}

/* Returns the question that the first server has left open. */
static struct asked second_stands_in(int first, const char *name)
{
	send_query(84, name);
	struct asked open = read_question(first);
	struct asked a = upstream_read();
	answer_from(w.up_udp, &a, 2);
	expect_address("192.0.2.2");
	return open;
}

static void first_answers(int first, const char *name, unsigned after_ms)
{
	send_query(85, name);
	struct asked a = read_question(first);
	usleep(after_ms * 1000);
	answer_from(first, &a, 1);
	expect_address("192.0.2.1");
	assert_true(upstream_silent());
}

static void test_a_slow_first_server_is_waited_for(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:5");
	first_answers(first, "git.corp.example", 2100);
	serve(w.up, "blue");
}

static void test_a_server_that_is_down_is_still_asked_first(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:3");
	first_answers(first, "wiki.corp.example", 1000);
	(void)second_stands_in(first, "git.corp.example");

	/* The answer of the second server was not cached, and the first has twice the time of its slowest answer. */
	first_answers(first, "git.corp.example", 400);
	serve(w.up, "blue");
}

static void test_a_late_answer_gives_a_server_its_whole_time_back(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:3");
	(void)second_stands_in(first, "one.example.org");

	struct asked open = second_stands_in(first, "two.example.org");
	answer_from(first, &open, 1);
	first_answers(first, "git.corp.example", 600);
	serve(w.up, "blue");
}

static void test_a_lame_answer_is_followed_by_the_next_server(void **)
{
	CLEAN_CLOSE int first = serve_two("timeout:5");
	struct reply r;

	for (int recursive = 0; recursive < 2; recursive++) {
		send_query(86, recursive ? "empty.example.org" : "lame.example.org");
		struct asked a = read_question(first);
		a.m[2] |= 0x80;
		a.m[3] = recursive ? 0x80 : 0;
		assert_int_equal(sendto(first, a.m, a.n, 0, (struct sockaddr *)&a.from, sizeof(a.from)), a.n);
		if (!recursive) {
			a = upstream_read();
			answer_from(w.up_udp, &a, 2);
		}

		read_reply(&r);
		assert_string_equal(r.ip, recursive ? "" : "192.0.2.2");
	}
	assert_true(upstream_silent());
	serve(w.up, "blue");
}

static void test_garbage(void **)
{
	uint8_t m[64];
	memset(m, 0xff, sizeof(m));
	assert_int_equal(send(w.client, m, 5, 0), 5);
	assert_int_equal(send(w.client, m, sizeof(m), 0), sizeof(m)); /* has the flag of an answer */
	memset(m, 0, sizeof(m));
	m[1] = 9;
	assert_int_equal(send(w.client, m, 12, 0), 12); /* without a question */
	struct reply r;
	read_reply(&r);
	assert_int_equal(r.id, 9);
	assert_int_equal(r.rcode, DNS_FORMERR);
	r = ask(91, "web");
	assert_int_equal(r.rcode, 0);
	/* A TCP client that sends garbage is disconnected. */
	int fd = dial_tcp();
	assert_int_equal(send(fd, "\0\5abcde", 7, 0), 7);
	assert_int_equal(recv(fd, m, sizeof(m), 0), 0);
	close(fd);
}

static void test_del_closes(void **)
{
	int fd = dial_tcp();
	send_query(95, "pending.example.org"); /* open when the task ends */
	(void)upstream_read();
	dns_server_del_task(w.s, "task");
	dns_server_settle(w.s);
	struct sockaddr_in at = w.at;
	int udp = bound(SOCK_DGRAM, &at);
	assert_true(udp >= 0);
	close(udp);
	char c;
	assert_true(recv(fd, &c, 1, 0) <= 0);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_name),
		cmocka_unit_test(test_links),
		cmocka_unit_test(test_forward_and_cache),
		cmocka_unit_test(test_options_stay_between_two_ends),
		cmocka_unit_test(test_refusals_are_followed_by_the_next),
		cmocka_unit_test(test_many_at_once_in_any_order),
		cmocka_unit_test(test_retry_then_answer),
		cmocka_unit_test(test_nobody_answers),
		cmocka_unit_test(test_host_resolv_conf),
		cmocka_unit_test(test_internal_only),
		cmocka_unit_test(test_tcp),
		cmocka_unit_test(test_burst_of_forwards),
		cmocka_unit_test(test_killed_resolver_loses_no_queued_question),
		cmocka_unit_test(test_slow_resolver_answers_with_the_newest_names),
		cmocka_unit_test(test_hung_resolver_is_replaced),
		cmocka_unit_test(test_udp_answer_too_big),
		cmocka_unit_test(test_a_client_with_room_gets_a_large_answer),
		cmocka_unit_test(test_a_slow_first_server_is_waited_for),
		cmocka_unit_test(test_a_server_that_is_down_is_still_asked_first),
		cmocka_unit_test(test_a_late_answer_gives_a_server_its_whole_time_back),
		cmocka_unit_test(test_a_lame_answer_is_followed_by_the_next_server),
		cmocka_unit_test(test_garbage),
		cmocka_unit_test(test_del_closes),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
