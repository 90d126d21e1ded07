/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl doctor": findings from reports, the sizes of its probes, and whether a ruleset drops a packet. */
#include <string.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/doctor/findings.h"
#include "control/doctor/firewall.h"
#include "control/doctor/mtu.h"
#include "tests/support/test.h"

/* ---- findings ---- */

static struct doctor_node nodes[3];

static struct doctor_peer *way(size_t from, size_t to)
{
	struct doctor_report *r = &nodes[from].report;
	for (size_t i = 0; i < r->peers.n; i++)
		if (ID_EQ(r->peers.v[i].node, nodes[to].id))
			return &r->peers.v[i];
	return NULL;
}

static int setup(void **)
{
	static const char *const names[] = { "n1", "n2", "n3" };
	memset(nodes, 0, sizeof(nodes));
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		struct doctor_report *r = &nodes[i].report;
		memset(nodes[i].id.s, 'a' + (int)i, MESH_ID_LEN);
		nodes[i].hostname = names[i];
		nodes[i].error_ns = NS_PER_MS;
		r->version = xstrdup("1.0");
		r->kernel = xstrdup("6.1");
		r->driver = xstrdup("ebpf: all is there");
		r->cgroup = xstrdup("v2");
		r->device = xstrdup("eth0");
		r->mtu = 1500;
	}
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++)
		for (size_t k = 0; k < ARRAY_SIZE(nodes); k++) {
			if (i == k)
				continue;
			struct doctor_peer *p = LIST_ADD(&nodes[i].report.peers);
			*p = (struct doctor_peer){ .node = nodes[k].id, .size_max = 1500, .size_tried = 1500 };
			str_set(&p->tunnel, "ok");
			str_set(&p->control, k ? "" : "ok");
		}
	return 0;
}

static int teardown(void **)
{
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		sch_clear(&doctor_report_schema, &nodes[i].report);
		strs_clear(&nodes[i].shadowed);
		strs_clear(&nodes[i].silent);
		strs_clear(&nodes[i].pathless);
		sch_clear(&dp_pairs_schema, &nodes[i].pairs);
	}
	return 0;
}

/* Findings above "ok", as lines "severity check node peer". all gets their texts. */
static char *found(char **all)
{
	struct findings f = { 0 };
	struct buf b = { 0 }, text = { 0 };
	doctor_find(nodes, ARRAY_SIZE(nodes), 4789, &f);
	for (size_t i = 0; i < f.n; i++) {
		const struct finding *x = &f.v[i];
		static const char *const names[] = { "ok", "info", "warning", "error" };
		if (x->severity != FINDING_OK)
			buf_printf(&b, "%s %s %s %s\n", names[x->severity], x->cause, x->name, x->peer ? x->peer : "-");
		buf_printf(&text, "%s | %s\n", x->text, x->mend);
	}
	findings_fini(&f);
	if (all)
		*all = buf_take_str(&text);
	buf_fini(&text);
	return buf_take_str(&b);
}

#define EXPECT(want)                                                                                                   \
	do {                                                                                                           \
		CLEAN_FREE char *got_ = found(NULL);                                                                   \
		assert_string_equal(got_, want);                                                                       \
	} while (0)

static void all_is_well(void **)
{
	EXPECT("");
}

static void a_node_that_reconnects_is_not_at_fault(void **)
{
	nodes[1].error = "the node's connection ended";
	nodes[1].reconnects = true;
	EXPECT("error node n2 -\n");
	str_set(&way(2, 1)->images, "ok");
	EXPECT("warning node n2 -\n");
	nodes[1].reconnects = false;
	EXPECT("error node n2 -\n");
}

/* The manager's first record has only its time. */
static void a_manager_without_a_report_has_no_version(void **)
{
	nodes[0].error = "the node's connection ended";
	nodes[0].reconnects = true;
	str_set(&nodes[0].report.version, "");
	EXPECT("warning node n1 -\n");
}

static void an_encrypted_pair_needs_one_port(void **)
{
	CLEAN_FREE char *all = NULL;
	for (size_t i = 1; i <= 2; i++) {
		struct doctor_peer *p = way(i, 3 - i);
		nodes[i].setting = DP_ENCRYPT_ALWAYS;
		p->size_max = 0;
		str_set(&p->tunnel, DOCTOR_WAY_SILENT);
		str_set(&p->encryption, DOCTOR_WAY_SILENT);
	}
	EXPECT("error encrypt n2 n3\n");
	free(found(&all));
	assert_true(strstr(all, "UDP port 4790") && !strstr(all, "4789"));

	/* pairs_find tells of the reported states. A pair in clear has sent its probes to the tunnel's port. */
	*LIST_ADD(&nodes[2].pairs.listed) = (struct dp_pair_status){ nodes[1].id, DP_PAIR_SILENT };
	EXPECT("");
	nodes[2].pairs.listed.v[0].state = DP_PAIR_IN_CLEAR;
	EXPECT("error tunnel n2 n3\n");
}

static void clocks(void **)
{
	nodes[1].offset_ns = 400 * NS_PER_MS;
	EXPECT("");
	nodes[1].offset_ns = -700 * NS_PER_MS;
	EXPECT("warning clock n2 -\n");
	/* An offset that a slow answer can explain is not reported. */
	nodes[1].error_ns = 300 * NS_PER_MS;
	EXPECT("");
	nodes[1].offset_ns = 3600 * NS_PER_SEC;
	CLEAN_FREE char *all = NULL;
	CLEAN_FREE char *got = found(&all);
	assert_string_equal(got, "error clock n2 -\n");
	assert_non_null(strstr(all, "its clock is 3600.0 s ahead of the manager's"));
}

static void versions_and_drivers(void **)
{
	str_set(&nodes[2].report.version, "1.1");
	str_set(&nodes[1].report.driver, "nft: this kernel lacks bpf_redirect_peer");
	nodes[1].report.driver_cause = CAUSE_BPF_LACKING;
	str_set(&way(0, 1)->tunnel, "the tunnel was not tried");
	strs_add(&nodes[0].shadowed, "80/tcp of service web is listened on by nginx");
	EXPECT("warning port n1 -\ninfo tunnel n1 n2\nwarning driver n2 -\nwarning version n3 -\n");
	nodes[2].error = "the node is not connected";
	str_set(&nodes[1].report.driver, "");
	nodes[1].report.driver_cause = CAUSE_NONE;
	EXPECT("warning port n1 -\ninfo tunnel n1 n2\nwarning driver n2 -\nerror node n3 -\n"); /* n3 starts */
	str_set(&nodes[1].report.driver, "none: no permission");
	EXPECT("warning port n1 -\ninfo tunnel n1 n2\nerror driver n2 -\nerror node n3 -\n");
}

static void a_tls_library_without_fixes(void **)
{
	str_set(&nodes[0].report.wolfssl, "5.7.2");
	EXPECT("");
	str_set(&nodes[1].report.wolfssl, "5.5.4");
	str_set(&nodes[2].report.wolfssl, "5.5.4");
	CLEAN_FREE char *text = NULL;
	free(found(&text));
	assert_non_null(strstr(text, "no security fixes since 2026-06-12; it runs on n2, n3 | upgrade to Debian 13"));
}

static void silent_ports(void **)
{
	strs_add(&nodes[1].silent, "service logs: nothing listens on 1514/tcp");
	CLEAN_FREE char *text = NULL;
	CLEAN_FREE char *got = found(&text);
	assert_string_equal(got, "warning port n2 -\n");
	assert_non_null(strstr(text, "published port of service logs: nothing listens on 1514/tcp"));
}

/* The advice depends on why the nft driver is used. */
static void mends_of_nft(void **)
{
	static const struct {
		enum cause cause;
		const char *mend;
	} all[] = {
		{ CAUSE_NFT_CONFIGURED, "meshd --data-plane auto" },
		{ CAUSE_BPF_REFUSED, "the kernel refuses the programs" },
		{ CAUSE_BPF_RIGHTS, "start meshd as root" },
		{ CAUSE_BPF_LACKING, "a kernel that has it" },
	};

	str_set(&nodes[1].report.driver, "nft: some words");
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		CLEAN_FREE char *text = nullptr;
		nodes[1].report.driver_cause = all[i].cause;
		CLEAN_FREE char *got = found(&text);
		assert_string_equal(got, "warning driver n2 -\n");
		assert_non_null(strstr(text, all[i].mend));
	}
}

static void lost(size_t a, size_t b)
{
	str_set(&way(a, b)->tunnel, "no answer");
	way(a, b)->size_max = 0;
}

/* A problem between two nodes is reported once, with the firewall rule that causes it. */
static void firewalls(void **)
{
	lost(0, 1);
	EXPECT("error tunnel n1 n2\n");
	lost(1, 0);
	EXPECT("error tunnel n1 n2\n");
	lost(2, 1);
	struct doctor_rule *r = LIST_ADD(&nodes[1].report.rules);
	*r = (struct doctor_rule){ xstrdup("UDP port 4789 in"), xstrdup("table inet filter, chain input"),
		                   xstrdup("udp dport 4789 drop"), false };
	CLEAN_FREE char *all = NULL;
	CLEAN_FREE char *got = found(&all);
	assert_string_equal(got, "error tunnel n1 n2\nerror tunnel n3 n2\n");
	assert_non_null(strstr(all, "on n2 table inet filter, chain input drops it: udp dport 4789 drop"));
	assert_null(strstr(all, "no rule that drops it was found"));
	/* A node that is down gets no findings about its connections. */
	nodes[1].down = true;
	nodes[1].error = "not connected";
	EXPECT("error node n2 -\n");
	str_set(&way(2, 0)->control, "connection refused");
	EXPECT("error node n2 -\nerror control n3 n1\n");
	str_set(&way(2, 0)->images, "timed out"); /* the pair is reported already */
	EXPECT("error node n2 -\nerror control n3 n1\n");
	str_set(&way(2, 0)->control, "ok");
	EXPECT("error node n2 -\nwarning images n3 n1\n");
}

static void expect_text(const char *want, const char *words)
{
	CLEAN_FREE char *text = NULL;
	CLEAN_FREE char *got = found(&text);
	assert_string_equal(got, want);
	if (!strstr(text, words))
		fail_msg("\"%s\" is not in \"%s\"", words, text);
}

static void routers_that_translate(void **)
{
	nodes[1].seen_at = "198.51.100.7";
	EXPECT("");
	lost(0, 1);
	lost(1, 0);
	expect_text("error tunnel n1 n2\n", "n2 comes from 198.51.100.7, which it neither has nor advertises");
	nodes[1].seen_at = NULL;
	strs_add(&nodes[1].pathless, nodes[0].id.s);
	expect_text("error tunnel n2 n1\n", "n2 is behind NAT, and gets no answer at UDP port 4792 from n1");
}

/* A refusal is an answer, so a rule that drops is not its cause. Nor is a rule about another port. */
static void control_rules(void **)
{
	static const struct {
		const char *error, *what, *rule;
		bool named;
	} all[] = {
		{ "connection timed out", "TCP port 2377 in", "policy drop", true },
		{ "connection timed out", "TCP port 2377 out", "policy drop", false },
		{ "connection timed out", "TCP port 4000 in", "policy drop", false },
		{ "connection refused", "TCP port 2377 in", "policy drop", false },
		{ "connection refused", "TCP port 2377 in", "tcp dport 2377 reject", true },
	};
	struct doctor_rule *r = LIST_ADD(&nodes[0].report.rules);
	r->where = xstrdup("chain x");
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		CLEAN_FREE char *text = NULL;
		str_set(&way(2, 0)->control, all[i].error);
		str_set(&r->what, all[i].what);
		str_set(&r->text, all[i].rule);
		CLEAN_FREE char *got = found(&text);
		assert_string_equal(got, "error control n3 n1\n");
		assert_int_equal(strstr(text, "chain x") != NULL, all[i].named);
	}
}

/* Nodes that do not encrypt for each other need no key. A closed port is reported once, with the rule that closes it. */
static void keys(void **)
{
	str_set(&way(0, 1)->encryption, "no answer");
	EXPECT("");
	str_set(&way(1, 0)->encryption, "no answer");
	str_set(&way(2, 0)->encryption, "ok");
	str_set(&way(0, 2)->encryption, "no answer"); /* it looked before n3 did */
	struct doctor_rule *r = LIST_ADD(&nodes[1].report.rules), *other = LIST_ADD(&nodes[0].report.rules);
	*r = (struct doctor_rule){ xstrdup("UDP port 4790 in"), xstrdup("table inet filter, chain input"),
		                   xstrdup("policy drop"), false };
	*other = (struct doctor_rule){ xstrdup("UDP port 4789 in"), xstrdup("chain x"), xstrdup("drop"), false };
	CLEAN_FREE char *all = NULL;
	CLEAN_FREE char *got = found(&all);
	assert_string_equal(got, "error encrypt n1 n2\n");
	assert_non_null(strstr(all, "no packet to UDP port 4790 gets there and back"));
	assert_non_null(strstr(all, "on n2 table inet filter, chain input drops it: policy drop"));
	assert_null(strstr(all, "chain x"));
	nodes[2].clear_why = "this kernel has no WireGuard";
	EXPECT("error encrypt n1 n2\nwarning encrypt n3 -\n");
	nodes[2].clear_why = NULL;
	nodes[1].keys_wait = nodes[2].keys_wait = true;
	EXPECT("error encrypt n1 n2\nwarning encrypt n2 -\n");
}

static void black_hole(void **)
{
	CLEAN_FREE char *all = NULL;
	way(0, 2)->size_max = 1404;
	CLEAN_FREE char *got = found(&all);
	assert_string_equal(got, "error mtu n1 n3\n");
	assert_non_null(strstr(all, "says 1500 bytes, but packets of more than 1404 do not arrive"));
	assert_non_null(strstr(all, "ip link set dev eth0 mtu 1404 on n1"));
}

/* Problems that a node reports about itself are findings without changes. */
static void own_problems(void **)
{
	CLEAN_FREE char *all = NULL;
	*LIST_ADD(&nodes[1].report.problems) =
		(struct finding){ FINDING_ERROR, xstrdup("way_out"), .text = xstrdup("tasks have no outbound access"),
		                  .mend = xstrdup("let them") };
	CLEAN_FREE char *got = found(&all);
	assert_string_equal(got, "error way_out n2 -\n");
	assert_non_null(strstr(all, "tasks have no outbound access | let them"));
}

static void covered_subnets(void **)
{
	struct doctor_overlap o[] = { { (char *)"10.0.0.0/24", (char *)"ingress", (char *)"10.0.0.0/20", true },
		                      { (char *)"10.0.16.0/24", (char *)"blue", (char *)"10.0.16.0/24", false } };
	CLEAN_FREE char *all = NULL;
	nodes[1].overlaps.v = o;
	nodes[1].overlaps.n = ARRAY_SIZE(o);
	CLEAN_FREE char *got = found(&all);
	assert_string_equal(got, "error subnet n2 -\nerror subnet n2 -\n");
	assert_non_null(strstr(all, "its own 10.0.0.0/24 overlaps 10.0.0.0/20 of network 'ingress': published ports do "
	                            "not answer there"));
	assert_non_null(strstr(all, "docker network rm ingress; docker network create -d overlay --ingress ingress"));
}

static void announced_ports(void **)
{
	CLEAN_FREE char *all = NULL;
	nodes[0].announced = "10.0.0.1:2377";
	str_set(&nodes[0].report.listen, "0.0.0.0:2377");
	EXPECT("");
	str_set(&nodes[0].report.listen, "0.0.0.0:4000");
	EXPECT("warning control n1 -\n"); /* a warning only, because a node is connected */
	str_set(&way(1, 0)->control, "");
	str_set(&way(2, 0)->control, "");
	CLEAN_FREE char *got = found(&all);
	assert_string_equal(got, "error control n1 -\n");
	assert_non_null(strstr(all, "it announces 10.0.0.1:2377 to the others, but listens on port 4000"));
	assert_non_null(strstr(all, "--listen-addr 0.0.0.0:4000 --advertise-addr 10.0.0.1:4000"));
}

/* ---- sizes ---- */

/* Searches for the largest size that a link passes, if it passes sizes up to real. Returns it and counts tries. */
static unsigned search(unsigned most, unsigned real, unsigned *tries)
{
	struct mtu_search s;
	mtu_begin(&s, 128, most);
	for (*tries = 0; mtu_next(&s); ++*tries) {
		assert_in_range(mtu_next(&s), 128, most);
		assert_true(*tries < 60);
		mtu_result(&s, mtu_next(&s) <= real);
	}
	return s.passed;
}

static void sizes(void **)
{
	unsigned tries;
	assert_int_equal(search(1500, 1500, &tries), 1500);
	assert_int_equal(tries, 2);
	assert_int_equal(search(1500, 0, &tries), 0);
	assert_int_equal(tries, MTU_FIRST_TRIES);
	assert_int_equal(search(128, 9000, &tries), 128);
	for (unsigned real = 128; real < 9000; real += 7)
		assert_int_equal(search(9000, real, &tries), real);
	/* A single lost probe is repeated. */
	struct mtu_search s;
	mtu_begin(&s, 128, 1500);
	mtu_result(&s, false);
	assert_int_equal(mtu_next(&s), 128);
	mtu_result(&s, true);
	mtu_result(&s, false);
	assert_int_equal(mtu_next(&s), 1500);
	mtu_result(&s, true);
	assert_int_equal(mtu_next(&s), 0);
	assert_int_equal(s.passed, 1500);
}

/* Handles repeat from table to table, and tables have their own. */
static void rulesets(void **)
{
	static const char listing[] =
		"table ip filter2 { # handle 1\n\tchain a { # handle 1\n\t\taccept # handle 4\n\t}\n}\n"
		"table ip filter { # handle 4\n\tchain a { # handle 1\n\t\treject # handle 44\n"
		"\t\tudp dport 4789 counter packets 3 bytes 90 drop # handle 4\n\t}\n}\n";
	CLEAN_FREE char *rule = firewall_rule_text(listing, "ip filter", 4);
	assert_string_equal(rule, "udp dport 4789 drop");
	assert_null(firewall_rule_text(listing, "ip filter2", 44));
	assert_null(firewall_rule_text(listing, "ip6 filter", 4));
}

int main(void)
{
#define FINDS(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		FINDS(all_is_well),
		FINDS(a_node_that_reconnects_is_not_at_fault),
		FINDS(a_manager_without_a_report_has_no_version),
		FINDS(clocks),
		FINDS(versions_and_drivers),
		FINDS(a_tls_library_without_fixes),
		FINDS(silent_ports),
		FINDS(mends_of_nft),
		FINDS(firewalls),
		FINDS(black_hole),
		FINDS(keys),
		FINDS(an_encrypted_pair_needs_one_port),
		FINDS(routers_that_translate),
		FINDS(control_rules),
		FINDS(own_problems),
		FINDS(covered_subnets),
		FINDS(announced_ports),
		cmocka_unit_test(sizes),
		cmocka_unit_test(rulesets),
	};
	return cmocka_run_group_tests_name("doctor", tests, NULL, NULL);
}
