/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The daemon's side against a resolver that breaks the rules. This program plays that resolver too: the service of a
 * task names what it does. All sockets are on the loopback of a network namespace of the test's own.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/os/confine.h"
#include "base/os/confined.h"
#include "dataplane/parts/dns/resolver/main.h"
#include "dataplane/parts/dns/server.h"
#include "tests/support/test.h"
#include "dataplane/parts/dns/opener/main.h"

#define UPSTREAM_PORT 5301
#define OTHER_PORT 5303

static struct sockaddr_in loopback(uint16_t port)
{
	return (struct sockaddr_in){ AF_INET, htons(port), { htonl(INADDR_LOOPBACK) } };
}

/* ---- the resolver -------------------------------------------------------------------------------- */

static struct dns_shared *shared;
static uint64_t nonce;

static void tell(const struct dns_request *r, size_t n)
{
	if (channel_send(CHANNEL_FD, r, n, NULL, 0))
		_exit(1);
}

static void tell_wake(const char *service)
{
	struct dns_request r = { .kind = DNS_REQUEST_WAKE };
	mesh_id_set(r.service.s, service);
	tell(&r, dns_request_size(&r));
}

static struct dns_order next_order(int *fds)
{
	struct dns_order o;
	if (channel_receive(CHANNEL_FD, &o, sizeof(o), fds) <= 0)
		_exit(0);
	if (o.kind == DNS_ORDER_ECHO)
		nonce = o.nonce;
	return o;
}

static void answer_echo(void)
{
	const struct dns_request echo = { DNS_REQUEST_ECHO, .nonce = nonce };
	if (nonce)
		tell(&echo, dns_request_size(&echo));
	nonce = 0;
}

static void tell_opener(const struct dns_ask *a, size_t n)
{
	if (channel_send(DNS_OPENER_FD, a, n, NULL, 0))
		_exit(1);
}

/* Returns the socket, or -1. */
static int ask(const char *task, uint8_t server, bool tcp)
{
	int fds[CHANNEL_FDS_MAX];
	uint32_t opened;
	struct dns_ask a = { .server = server, .tcp = tcp, .len = 2, .question = "hi" };
	mesh_id_set(a.task.s, task);
	tell_opener(&a, sizeof(a));
	if (channel_receive(DNS_OPENER_FD, &opened, sizeof(opened), fds) <= 0)
		_exit(0);
	return opened ? fds[0] : -1;
}

/* It answers the daemon meanwhile, because a busy machine needs longer for the sockets than the daemon waits. */
static void hoard(void)
{
	int fds[CHANNEL_FDS_MAX];
	for (;;) {
		ask("task", 0, false);
		if (poll(&(struct pollfd){ CHANNEL_FD, POLLIN }, 1, 0) == 1)
			next_order(fds);
		answer_echo();
	}
}

/* The first call after a refusal reports that, and only the second would connect. */
static void send_elsewhere(void)
{
	struct sockaddr_in other = loopback(OTHER_PORT);
	struct iovec byte = { (char *)"x", 1 };
	struct mmsghdr m = { { &other, sizeof(other), &byte, 1 } };
	const int fds[] = { ask("task", 0, false), ask("task", 1, true) };
	if (fds[0] < 0 || fds[1] < 0 || ask("stranger", 0, false) >= 0 ||
	    poll(&(struct pollfd){ fds[1], POLLIN }, 1, -1) != 1)
		_exit(2);
	for (int i = 0; i < 4; i++) {
		int flags = MSG_NOSIGNAL | (i < 2 ? 0 : MSG_FASTOPEN), fd = fds[i / 2];
		(void)sendto(fd, "x", 1, flags, (struct sockaddr *)&other, sizeof(other));
		(void)sendmsg(fd, &m.msg_hdr, flags);
		(void)sendmmsg(fd, &m, 1, flags);
	}
}

static void forge_names(void)
{
	struct dns_unknown *v = shared->unknown.v;
	memset(&shared->unknown, 'a', sizeof(shared->unknown));
	v[1] = (struct dns_unknown){ { "stranger" }, "db" };
	v[2] = (struct dns_unknown){ { "task" }, "\033[2J" };
	v[3] = (struct dns_unknown){ { "task" }, "db", .at = INT64_MAX };
}

static void tell_grant(const char *task, const char *name, uint16_t n)
{
	struct dns_request r = { .kind = DNS_REQUEST_GRANT, .grant.n = n };
	mesh_id_set(r.grant.task.s, task);
	snprintf(r.grant.name, sizeof(r.grant.name), "%s", name);
	tell(&r, dns_request_size(&r));
}

static void await_grant(const char *task)
{
	int fds[CHANNEL_FDS_MAX];
	tell_grant(task, "api.test", 1);
	while (next_order(fds).kind != DNS_ORDER_GRANTED)
		;
}

static void play_grants(const char *part)
{
	if (streq(part, "addresses"))
		tell_grant("task", "api.test", DNS_GRANT_MAX + 1);
	if (streq(part, "blank"))
		tell_grant("task", "api test", 1);
	for (int i = 0; i < 2 && streq(part, "hasty"); i++)
		tell_grant("task", "api.test", 1);
	if (!streq(part, "grant") && !streq(part, "late"))
		return;

	service_id service;
	mesh_id_set(service.s, part);
	dns_asked_note(&shared->memory.asked, &service, &(struct ip_addr){ { 0x20, 1 } }, "api.test", clock_mono_ns());
	if (streq(part, "grant")) {
		await_grant("stranger");
		tell_wake("asleep");
	}
	await_grant("task");
}

static void play(const char *part, const int *fds)
{
	struct dns_ask a = { .task = { "task" }, .len = streq(part, "long") ? DNS_ASK_MAX + 1 : 0 };
	const struct dns_request echo = { DNS_REQUEST_ECHO, .nonce = 7 };
	if (streq(part, "endless"))
		memset(&a.task, 'a', sizeof(task_id));
	if (streq(part, "long") || streq(part, "endless") || streq(part, "short"))
		tell_opener(&a, sizeof(a) - streq(part, "short"));
	if (streq(part, "kind"))
		tell(&(struct dns_request){ .kind = 9 }, dns_request_size(&echo));
	if (streq(part, "echo"))
		tell(&echo, dns_request_size(&echo));
	if (streq(part, "long") || streq(part, "endless") || streq(part, "short"))
		return;
	if (streq(part, "hoard"))
		hoard();
	if (streq(part, "elsewhere"))
		send_elsewhere();
	play_grants(part);
	if (streq(part, "names"))
		forge_names();
	if (streq(part, "wake")) {
		tell_wake("awake");
		tell_wake("stranger");
	}
	if (streq(part, "map") && mmap(NULL, 4096, PROT_READ, MAP_SHARED, fds[1], 0) == MAP_FAILED)
		_exit(2);
	if (!streq(part, "keep")) {
		close(fds[0]);
		close(fds[1]);
	}
	tell_wake("asleep"); /* the test waits for this */
}

static void be_the_resolver(void)
{
	int fds[CHANNEL_FDS_MAX];
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED, DNS_SHARED_FD, 0);
	confine(&(struct confine){ .name = DNS_PROGRAM, .user = CONFINE_DNS, .calls = "sendmmsg" });
	for (;;) {
		struct dns_order o = next_order(fds);
		if (o.kind == DNS_ORDER_TASK && o.task.serial)
			play(o.task.service.s, fds);
		answer_echo();
	}
}

/* ---- the daemon ---------------------------------------------------------------------------------- */

static struct dns_server *server;
static int heard[2]; /* a message for each service that is woken, and for each resolver that is lost */

static void on_wake(void *, const service_id *service)
{
	(void)send(heard[1], service->s, strlen(service->s), 0);
}

static void on_lost(void *, const char *, const char *reason)
{
	(void)send(heard[1], reason, strlen(reason), 0);
}

static void expect(const char *text)
{
	char got[100] = "";
	assert_int_equal(poll(&(struct pollfd){ heard[0], POLLIN }, 1, 30000), 1);
	assert_true(recv(heard[0], got, sizeof(got) - 1, 0) > 0);
	assert_string_equal(got, text);
}

static void end(void)
{
	dns_server_stop(TAKE(server));
	close(heard[0]);
	close(heard[1]);
}

/* Starts a resolver with one task, whose sockets are in a namespace of their own. */
static void begin(const char *part)
{
	const struct dp_network net = { .name = (char *)"blue", .subnet = (char *)"10.0.1.0/24" };
	const struct dp_service asleep = { .id = { "asleep" }, .name = (char *)"a", .wake = DP_WAKE_LOOKUP },
				awake = { .id = { "awake" }, .name = (char *)"b" };
	char *nameservers[] = { (char *)"127.0.0.1#5301", (char *)"127.0.0.1#5302" }; /* the second refuses */
	struct dns_task task = { .id = { "task" }, .nameservers = &(struct str_list){ nameservers, 2 } };
	mesh_id_set(task.service.s, part);
	CLEAN_CLOSE int home = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
	assert_int_equal(unshare(CLONE_NEWNET), 0);
	assert_int_equal(system("ip link set lo up"), 0);
	int udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), tcp = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(setns(home, CLONE_NEWNET), 0);

	assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, heard), 0);
	assert_int_equal(dns_server_start(&(struct dns_server_config){ "/dev/null", on_wake }, &server, NULL), 0);
	dns_server_set_zone(
		server, "blue",
		dns_zone_new(&(struct dns_zone_in){ &net, (const struct dp_service *[]){ &asleep, &awake }, 2 }));

	struct map held = { 0 };
	map_put(&held, part, &held);
	dns_server_set_rules(server, &held, &(struct map){ 0 });
	dns_server_set_task(server, &task, udp, tcp);
}

static void expect_end(const char *part, const char *reason)
{
	begin(part);
	expect(reason);
	end();
}

static void test_malformed_messages_end_it(void **)
{
	static const char *const parts[] = { "long", "endless", "kind", "short", "addresses", "blank" };
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
		expect_end(parts[i], "it sent a malformed message");
	expect_end("echo", "it answered a question that the daemon has not asked");
	expect_end("hasty", "it did not wait for the daemon's reply");
}

static bool on_grant(void *arg, const service_id *service, const struct dns_grant *, uint32_t)
{
	on_wake(arg, service);
	return true;
}

/* A task that the daemon does not know gets its reply without a granter. */
static void test_a_grant_is_for_the_service_that_the_daemon_knows(void **)
{
	begin("grant");
	expect("asleep");
	dns_server_set_granter(server, on_grant, NULL);
	expect("grant");
	end();
}

/* In an upgrade, the verifier delays the granter for seconds. */
static void test_an_answer_leaves_before_a_late_granter_and_is_granted_then(void **)
{
	begin("late");
	expect("asleep");
	dns_server_set_granter(server, on_grant, NULL);
	expect("late");
	end();
}

static void test_it_cannot_hoard_ports(void **)
{
	struct rlimit files;
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
	files.rlim_cur = files.rlim_max;
	if (files.rlim_max < 3 * DNS_FORWARDS_MAX || setrlimit(RLIMIT_NOFILE, &files))
		skip(); /* the limit of files is the lower bound */
	expect_end("hoard", "it kept too many sockets");
}

static void test_it_wakes_only_what_sleeps(void **)
{
	begin("wake");
	expect("asleep");
	end();
}

static void remove_task(const char *part)
{
	begin(part);
	expect("asleep");
	dns_server_del_task(server, "task");
	dns_server_settle(server);
}

static void test_it_cannot_keep_a_namespace(void **)
{
	static const char *const parts[] = { "keep", "map" };
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		remove_task(parts[i]);
		expect("it kept a socket of a task that has gone");
		end();
	}
	remove_task("honest");
	dns_server_stop(TAKE(server));
	assert_int_equal(poll(&(struct pollfd){ heard[0], POLLIN }, 1, 0), 0);
	end();
}

static int bound(int type, uint16_t port)
{
	const struct sockaddr_in at = loopback(port);
	int fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
	assert_true(type == SOCK_DGRAM || !listen(fd, 8));
	return fd;
}

static void test_it_reaches_only_upstream_resolvers(void **)
{
	char got[8];
	CLEAN_CLOSE int upstream = bound(SOCK_DGRAM, UPSTREAM_PORT);
	CLEAN_CLOSE int udp = bound(SOCK_DGRAM, OTHER_PORT);
	CLEAN_CLOSE int tcp = bound(SOCK_STREAM, OTHER_PORT);
	begin("elsewhere");
	expect("asleep");
	assert_int_equal(recv(upstream, got, sizeof(got), 0), 2);
	assert_int_equal(poll((struct pollfd[]){ { upstream, POLLIN }, { udp, POLLIN }, { tcp, POLLIN } }, 3, 0), 0);
	end();
}

static void test_its_unknown_names_are_checked(void **)
{
	CLEAN_FREE struct dns_unknowns *names = XNEW(struct dns_unknowns);
	remove_task("names");
	dns_server_unknown(server, names);
	end();
	assert_int_equal(names->n, 1);
	assert_string_equal(names->v[0].task.s, "task");
	assert_string_equal(names->v[0].name, "db");
	assert_true(names->v[0].at < INT64_MAX);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_malformed_messages_end_it),
		cmocka_unit_test(test_a_grant_is_for_the_service_that_the_daemon_knows),
		cmocka_unit_test(test_an_answer_leaves_before_a_late_granter_and_is_granted_then),
		cmocka_unit_test(test_it_cannot_hoard_ports),
		cmocka_unit_test(test_it_wakes_only_what_sleeps),
		cmocka_unit_test(test_it_cannot_keep_a_namespace),
		cmocka_unit_test(test_it_reaches_only_upstream_resolvers),
		cmocka_unit_test(test_its_unknown_names_are_checked),
	};
	if (argc && streq(argv[0], DNS_PROGRAM))
		be_the_resolver();
	if (argc && streq(argv[0], DNS_OPENER_PROGRAM))
		return dns_opener_main();
	if (unshare(CLONE_NEWNET)) {
		printf("SKIP: no network namespace (%s)\n", strerror(errno));
		return 77;
	}
	confined_on_lost(on_lost, NULL);
	if (system("ip link set lo up") || confined_use(CONFINED_SHIM, "/proc/self/exe", NULL))
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
