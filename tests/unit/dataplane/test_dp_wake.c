/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A sleeping service is woken from every side, with both drivers: by a client outside, by the node itself, and by a
 * task. Each connects once and gets its answer as soon as a task serves.
 */
#include <bpf/bpf.h>
#include <netinet/tcp.h>

#include "tests/unit/dataplane/dp_inside.h"

#define NODE6 "fd77::1"
#define CLIENT6 "fd77::2"

static const struct {
	const char *who;
	int from; /* -1: the client, 0: this node, 1: task 0 */
	const char *addr;
	uint16_t port;
	const char *seen_as;
	unsigned repeats; /* of the SYN, which prove that the client is there */
} ways[] = {
	{ "outside", -1, NODE, 8080, CLIENT, 1 },
	{ "the node", 0, NODE, 8080, NULL, 0 },
	{ "the node", 0, "127.0.0.1", 8080, NULL, 0 },
	{ "a task", 1, "10.77.1.2", 80, "10.77.1.11", 0 },
	{ "a task", 1, NODE, 8080, NULL, 0 },
	{ "outside", -1, NODE6, 8080, CLIENT6, 1 },
	{ "the node", 0, NODE6, 8080, NULL, 0 },
	{ "the node", 0, "::1", 8080, NULL, 0 },
	{ "a task", 1, "fd00:1::a4d:102", 80, "fd00:1::a4d:10b", 0 },
};

static pid_t server;
static char patient[96]; /* the cgroup of the clients */

/*
 * Linux repeats a SYN after a second, and a busy machine needs longer to wake a service. Only a BPF program can change
 * that time. In this cgroup it is at least 30 s, so a client connects only by the packet that the node has held.
 */
static int make_patient_cgroup(void **)
{
	static const struct bpf_insn program[] = {
		{ BPF_LDX | BPF_MEM | BPF_W, BPF_REG_2, BPF_REG_1, offsetof(struct bpf_sock_ops, op), 0 },
		{ BPF_JMP | BPF_JNE | BPF_K, BPF_REG_2, 0, 2, BPF_SOCK_OPS_TIMEOUT_INIT },
		{ BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_2, 0, 0, 30000 }, /* ticks */
		{ BPF_STX | BPF_MEM | BPF_W, BPF_REG_1, BPF_REG_2, offsetof(struct bpf_sock_ops, reply), 0 },
		{ BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, 1 },
		{ BPF_JMP | BPF_EXIT, 0, 0, 0, 0 },
	};
	snprintf(patient, sizeof(patient), "%s-clients", w.cgroup);
	assert_int_equal(mkdir(patient, 0755), 0);
	CLEAN_CLOSE int cgroup = open(patient, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	CLEAN_CLOSE int fd =
		bpf_prog_load(BPF_PROG_TYPE_SOCK_OPS, "patient", "GPL", program, ARRAY_SIZE(program), NULL);
	return bpf_prog_attach(fd, cgroup, BPF_CGROUP_SOCK_OPS, BPF_F_ALLOW_MULTI);
}

static int remove_patient_cgroup(void **)
{
	return rmdir(patient);
}

static bool become_patient(void)
{
	CLEAN_FREE char *path = xasprintf("%s/cgroup.procs", patient);
	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);
	return write(fd, "0", 1) == 1;
}

static void put_services(struct dp_delta *d, int wake)
{
	add_service(d, NET_BLUE, "10.77.1.2")->wake = wake;
	struct dp_service *s = add_service(d, NET_ING, "10.77.0.2");
	*LIST_ADD(&s->ports) = (struct dp_port){ IPPROTO_TCP, 8080, 80 };
	s->wake = wake;
}

static void set_serving(bool serving)
{
	struct dp_delta *d = delta_new(false);
	add_endpoint(d, 1, NET_BLUE, "10.77.1.12", serving ? DP_SERVING : DP_STARTING);
	add_endpoint(d, 1, NET_ING, "10.77.0.12", serving ? DP_SERVING : DP_STARTING);
	dp_submit(w.dp, d);
	if (!serving)
		(void)wait_report(DP_APPLIED, NULL, w.version);
}

static void add_six(pid_t ns, const char *device, const char *addr)
{
	struct ip_addr ip = ip_of(addr);
	struct kern_link l;
	struct kern *k = kern_of(ns);
	assert_int_equal(kern_link_get(k, device, &l), 0);
	assert_int_equal(kern_addr_set(k, l.ifindex, &ip, 64), 0);
	kern_close(k);
}

/* Task 0 is a client, task 1 the service's only one. */
static void test_open(void **)
{
	add_six(0, "up0", NODE6);
	add_six(w.client, "cl0", CLIENT6);
	open_or_fail();
	struct dp_delta *d = delta_new(true);
	struct dp_node *n = change(d, DP_NODE)->node = XNEW(struct dp_node);
	mesh_id_set(n->id.s, "nodenodenodenodenodenode1");
	n->hostname = xstrdup("n1");
	n->addr = xstrdup(NODE);
	add_network(d, NET_BLUE, "blue", 4097, "10.77.1.0/24", "10.77.1.1", false);
	d->changes.v[d->changes.n - 1].network->subnet6 = xstrdup("fd00:1::/64");
	add_network(d, NET_ING, "ingress", 4096, "10.77.0.0/24", "10.77.0.1", true);
	d->changes.v[d->changes.n - 1].network->subnet6 = xstrdup("fd00::/64");
	put_services(d, DP_WAKE_HANDSHAKE);
	for (int i = 0; i < 2; i++) {
		add_endpoint(d, 0, i ? NET_ING : NET_BLUE, i ? "10.77.0.11" : "10.77.1.11", DP_SERVING);
		d->changes.v[d->changes.n - 1].endpoint->service = (service_id){ 0 };
	}
	dp_submit(w.dp, d);
	attach_ok(attach_of(0));
	attach_ok(attach_of(1));
	dp_attach_done(w.dp);
	set_serving(false);
	server = listen_in(w.task[1]);
}

/* Exits with 0 if it got an answer, and the SYN was sent so often as it should. */
static int dial_once(void *arg)
{
	size_t way = *(size_t *)arg;
	struct sockaddr_in sa = { .sin_family = AF_INET, .sin_port = htons(ways[way].port) };
	struct sockaddr_in6 six = { .sin6_family = AF_INET6, .sin6_port = htons(ways[way].port) };
	bool is_six = inet_pton(AF_INET6, ways[way].addr, &six.sin6_addr) == 1;
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);
	char text[IP_ADDR_TEXT_MAX] = "";
	int fd = socket(is_six ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	inet_pton(AF_INET, ways[way].addr, &sa.sin_addr);
	if (connect(fd, is_six ? (struct sockaddr *)&six : (struct sockaddr *)&sa, is_six ? sizeof(six) : sizeof(sa)) <
	    0)
		return 1;
	if (recv(fd, text, sizeof(text) - 1, 0) <= 0 || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0)
		return 2;
	if (ways[way].seen_as && strcmp(text, ways[way].seen_as) != 0)
		return 3;
	return info.tcpi_total_retrans == ways[way].repeats ? 0 : 10 + info.tcpi_total_retrans;
}

static int wake(size_t way)
{
	pid_t from = ways[way].from < 0 ? w.client : ways[way].from ? w.task[0] : 0, child = fork();
	assert_true(child >= 0);
	if (!child) {
		alarm(20);
		int ns = from ? netns_open(from, NULL) : -1;
		_exit(!become_patient() || (from && setns(ns, CLONE_NEWNET) < 0) ? 101 : dial_once(&way));
	}
	struct dp_report r = wait_report(DP_CALLED, NULL, 0);
	assert_string_equal(r.service.s, "webwebwebwebwebwebwebwebw");
	set_serving(true);
	int status;
	assert_int_equal(waitpid(child, &status, 0), child);
	set_serving(false);
	forget_reports();
	return WIFEXITED(status) ? WEXITSTATUS(status) : 102;
}

static void test_woken(void **)
{
	for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
		int rc = wake(i);
		if (rc)
			fail_msg("%s to %s:%u: %d", ways[i].who, ways[i].addr, ways[i].port, rc);
	}
}

static void test_a_lookup_wakes(void **)
{
	static const int how[] = { DP_WAKE_HANDSHAKE, DP_WAKE_LOOKUP };
	for (size_t i = 0; i < ARRAY_SIZE(how); i++) {
		struct dp_delta *d = delta_new(false);
		put_services(d, how[i]);
		dp_submit(w.dp, d);
		(void)wait_report(DP_APPLIED, NULL, w.version);
		expect_dns(0, "www.blue", DNS_A, false, 0, "10.77.1.2");
		if (how[i] == DP_WAKE_LOOKUP)
			(void)wait_report(DP_CALLED, NULL, 0); /* it may come after the answer */
		else
			assert_false(has_report(DP_CALLED));
	}
}

static void test_close(void **)
{
	kill_ns(&server);
	dp_destroy(TAKE(w.dp));
	assert_int_equal(own_links(false, NULL), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_open),
		cmocka_unit_test_setup_teardown(test_woken, make_patient_cgroup, remove_patient_cgroup),
		cmocka_unit_test(test_a_lookup_wakes),
		cmocka_unit_test(test_close),
	};
	return run_with_drivers(tests, ARRAY_SIZE(tests));
}
