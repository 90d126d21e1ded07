/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Our rules in a real kernel, beside what nft(8) makes of the same text. Each test has a network namespace. */
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>

#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/drivers/nft/fast.h"
#include "dataplane/drivers/nft/rules.h"
#include "tests/support/ip.h"
#include "tests/support/test.h"

static void add(struct plan_table *t, struct item i)
{
	plan_table_add(t, xmemdup(&i, sizeof(i)));
}

static void add_ranges(struct item *svc)
{
	static const char *const all[] = { "10.0.0.0/8",  "11.0.0.0/8",    "192.0.2.7/32",
		                           "240.0.0.0/4", "2001:db8::/32", "fe80::/10" };
	for (size_t i = 0; i < 2 * ARRAY_SIZE(all); i++) {
		struct ebpf_range r = { .dialled = i % 2 };
		unsigned prefix;
		assert_int_equal(ip_addr_parse(all[i / 2], &r.net, &prefix), 0);
		r.prefix = prefix;
		vec_push(&svc->ranges, r);
	}
}

/* Service k has k tasks, half of them here. The services differ in all that changes their rules. */
static void add_service(struct plan_table *t, unsigned k)
{
	struct item svc = { .kind = ITEM_SERVICE,
		            .svc = { .key = 1 + k, .vni = 4096, .affinity_s = k == 3 ? 30 : 0, .wake = !k } };
	struct ip_addr vip = ip_of("10.0.0.100"), net6 = ip_of("fd00:7::");
	svc.svc.direct_return = k == 1;
	for (unsigned i = 0; i < k; i++) {
		struct ebpf_backend b = { .ip = ip_of("10.0.0.5"),
			                  .node = ip_of("192.0.2.2"),
			                  .local = i % 2 == 0,
			                  .weight = k == 4 ? 1 + i : 1,
			                  .state = DP_SERVING };
		b.ip.b[15] += i;
		vec_push(&svc.backends, b);
	}
	if (k == 2)
		add_ranges(&svc);
	if (k == 3)
		svc.svc.search = (struct ebpf_search){ ip_of("10.0.0.6"), 1 };
	add(t, svc);
	vip.b[15] += k;
	add(t, (struct item){ .kind = ITEM_VIP, .addr = vip, .addr6 = ip_addr_in6(&net6, &vip), .service = 1 + k });
	add(t, (struct item){ .kind = ITEM_PORT,
	                      .port = { .proto = k % 2 ? IPPROTO_TCP : IPPROTO_UDP,
	                                .published = 8080 + k,
	                                .target = 80,
	                                .service = 1 + k } });
}

struct node {
	struct plan_table have;
	struct rules_iface iface;
	struct rules_in in;
	struct rules rules;
};

/* The networks have subnets that touch. */
static void node_init(struct node *n, bool six, unsigned services, unsigned networks)
{
	*n = (struct node){
		.iface = { .host_name = "mesh1", .vni = 4096, .ip = ip_of(six ? "fd00:7::a00:5" : "10.0.0.5") }
	};
	n->iface.answer = n->iface.ip;
	add(&n->have, (struct item){ .kind = ITEM_HOST_ADDR, .addr = ip_of("192.0.2.1") });
	add(&n->have, (struct item){ .kind = ITEM_HOST_ADDR,
	                             .addr = ip_of(six ? "2001:db8::50" : "192.0.2.50"),
	                             .of_cluster = true });
	add(&n->have, (struct item){ .kind = ITEM_NODE, .addr = ip_of("192.0.2.2") });
	for (unsigned i = 0; i < networks; i++) {
		struct ebpf_network net = { .vni = 4096 + i,
			                    .subnet = ip_of("10.0.0.0"),
			                    .prefix = 24,
			                    .net6 = ip_of("fd00:7::"),
			                    .ingress = !i };
		net.subnet.b[13] = net.net6.b[10] = (uint8_t)(i >> 8);
		net.subnet.b[14] = net.net6.b[11] = (uint8_t)i;
		net.gateway = net.subnet;
		net.gateway.b[15] = 1;
		add(&n->have, (struct item){ .kind = ITEM_NETWORK, .network = net });
	}
	for (unsigned k = 0; k < services; k++)
		add_service(&n->have, k);
	add(&n->have, (struct item){ .kind = ITEM_PORT,
	                             .port = { .proto = IPPROTO_TCP,
	                                       .published = 22,
	                                       .target = 22,
	                                       .host_mode = true,
	                                       .vni = 4096,
	                                       .ip = ip_of("10.0.0.5") } });
	n->in = (struct rules_in){ .six = six,
		                   .fast = services > 2,
		                   .ruled = services != 1,
		                   .mark = "mesh",
		                   .vxlan = "lo",
		                   .hold = "lo",
		                   .vxlan_port = 4789,
		                   .self = ip_of("192.0.2.1"),
		                   .have = &n->have,
		                   .ifaces = &n->iface,
		                   .n_ifaces = 1,
		                   .conntrack_max = 262144 };
	rules_build(&n->in, &n->rules);
}

static void node_fini(struct node *n)
{
	rules_fini(&n->rules);
	plan_table_fini(&n->have);
}

/* ---- the kernel ---------------------------------------------------------------------------------- */

static struct compiler compiler;
static struct nfnl *nfnl;

static int leave(void **)
{
	compiler_fini(&compiler);
	nfnl_close(TAKE(nfnl));
	return 0;
}

static void enter(void)
{
	leave(NULL);
	if (getenv("MESH_EMULATED")) {
		print_message("needs netfilter's netlink, which qemu-user lacks\n");
		skip();
	}
	if (unshare(CLONE_NEWNET) < 0)
		skip(); /* needs root */
	compiler = (struct compiler){ if_nametoindex };
	assert_int_equal(nfnl_open(&nfnl, NULL), 0);
}

static void by_us(const char *text)
{
	struct mesh_err err = { 0 };
	if (compile_run(&compiler, nfnl, text, &err))
		fail_msg("%s", err.msg);
}

static void by_nft(const char *text)
{
	FILE *nft = popen("nft -f -", "w");
	assert_non_null(nft);
	fputs(text, nft);
	assert_int_equal(pclose(nft), 0);
}

/* Two forms of ours differ from nft's, so that a listing can be loaded (compile_rule.c). */
static char *listing(void)
{
	struct buf out = { 0 };
	FILE *nft = popen("all=$(nft list ruleset) && printf %s \"${all:+$all\n}\" | sed 's/@nh,104,24/ip saddr/g; "
	                  "s/@nh,136,24/ip daddr/g; s/numgen random mod 1 offset 1/\"lo\"/'",
	                  "r");
	assert_non_null(nft);
	for (size_t n; (n = fread(buf_reserve(&out, 4096), 1, 4096, nft));)
		out.len += n;
	assert_int_equal(pclose(nft), 0);
	return buf_take_str(&out);
}

static void assert_same_lines(const char *a, const char *b)
{
	for (size_t n; *a || *b; a += n, b += n) {
		n = strcspn(a, "\n") + 1;
		if (strncmp(a, b, n) != 0)
			fail_msg("nft: %.*swe:  %.*s", (int)n, a, (int)strcspn(b, "\n"), b);
	}
}

typedef void (*run_fn)(const char *text);

static void load(run_fn run, const struct node *n)
{
	struct buf text = { 0 };
	rules_load_text(&n->in, &n->rules, &text);
	run(buf_str(&text));
	buf_fini(&text);
}

static void change(run_fn run, const struct rules *from, struct node *to)
{
	struct rules_table table = rules_table("mesh", to->in.six);
	struct buf text = { 0 };
	rules_prepare_text(table.s, from, &to->rules, &text);
	run(buf_str(&text));
	buf_clear(&text);
	rules_change_text(table.s, from, &to->rules, &text);
	run(buf_str(&text));
	rules_changed(from, &to->rules);
	buf_fini(&text);
}

/* The kernel has the elements of n, and its other table too. */
static void assert_found(const struct node *n)
{
	struct rules found = { 0 };
	struct nft_found netdev = { 0 };
	const char *set;
	size_t wanted = 0;
	for (size_t i = 0; (set = rules_listed(i)); i++) {
		const struct set_type *type = map_get(&compiler.sets, set + 4);
		assert_int_equal(nft_read_listed(nfnl, n->in.six, "mesh_lb", set + 4, type, &found.elems), 0);
		MAP_FOREACH(&n->rules.elems, e) {
			if (strncmp(e->key, set + 4, strlen(set + 4)) != 0 || e->key[strlen(set + 4)] != '\n')
				continue;
			if (!map_has(&found.elems, e->key))
				fail_msg("not found: %s", e->key);
			assert_string_equal(map_get(&found.elems, e->key), e->value);
			wanted++;
		}
	}
	assert_int_equal(found.elems.count, wanted);
	assert_false(rules_frames_stand(&n->in, &netdev));
	assert_int_equal(nft_read_netdev(nfnl, n->in.six ? "mesh_lb6" : "mesh_lb", &netdev), 0);
	assert_true(rules_frames_stand(&n->in, &netdev));
	nft_found_fini(&netdev);
	rules_fini(&found);
}

/* ---- tests --------------------------------------------------------------------------------------- */

/* Loads, shrinks and grows again, so that stale chains are deleted too. */
static char *history(run_fn run, bool six)
{
	static const unsigned sizes[][2] = { { 5, 3 }, { 2, 1 }, { 1, 2 }, { 5, 3 } };
	struct node n[ARRAY_SIZE(sizes)];
	struct buf all = { 0 };
	enter();
	for (size_t i = 0; i < ARRAY_SIZE(n); i++) {
		node_init(&n[i], six, sizes[i][0], sizes[i][1]);
		if (i)
			change(run, &n[i - 1].rules, &n[i]);
		else
			load(run, &n[i]);
		CLEAN_FREE char *now = listing();
		buf_puts(&all, now);
	}
	for (size_t i = 0; i < ARRAY_SIZE(n); i++)
		node_fini(&n[i]);
	return buf_take_str(&all);
}

static void test_the_kernel_gets_what_nft_would_give_it(void **)
{
	for (int six = 0; six < 2; six++) {
		CLEAN_FREE char *theirs = history(by_nft, six);
		CLEAN_FREE char *ours = history(by_us, six);
		assert_non_null(strstr(ours, "@affine"));
		assert_same_lines(theirs, ours);
	}
}

static char *fast_history(run_fn run)
{
	static const enum fast_level levels[] = { FAST_LEARN, FAST_ON, FAST_ON, FAST_OFF };
	const struct wire wire = { .mark = "mesh", .vxlan_name = "lo", .fast_name = "lo" };
	struct wire_iface task = { "lo",        .ifindex = 1,       .ip = ip_of("10.0.1.5"), .prefix = 23,
		                   .mtu = 1450, .widest_mtu = 1450, .mac = { 2, 7 } };
	struct hop routes[] = { { 0, UINT32_MAX, 0xc0000201, 1, 1500, .link = "lo" },
		                { 0xc0000200, 0xc00002ff, 0, 1, 1500, .link = "lo" } };
	struct fast_table now = { 0 };
	struct buf all = { 0 };
	struct node n;
	enter();
	node_init(&n, false, 2, 2);
	add(&n.have,
	    (struct item){ .kind = ITEM_ENDPOINT, .endpoint = { 4097, ip_of("10.0.1.6"), ip_of("192.0.2.2") } });

	for (size_t i = 0; i < ARRAY_SIZE(levels); i++, task.mtu--, routes[0].via++) {
		const struct fast_in in = { levels[i],
			                    &wire,
			                    4789,
			                    &n.have,
			                    NULL,
			                    &(struct hops){ routes, 2 },
			                    { &(struct fast_iface){ &task, 4097 }, 1 } };
		struct fast_table want = { 0 };
		CLEAN_BUF struct buf text = { 0 };
		fast_build(&in, &now, &want);
		fast_change_text(&now, &want, &text);
		run(buf_str(&text));
		fast_table_fini(&now);
		now = want;
		CLEAN_FREE char *listed = listing();
		assert_int_equal(strstr(listed, "fwd") != NULL, levels[i] == FAST_ON);
		assert_non_null(strstr(listed, "counter in_0a000105"));
		assert_int_equal(system("(echo flush ruleset; nft list ruleset) | nft -c -f -"), 0);
		buf_puts(&all, listed);
	}
	fast_table_fini(&now);
	node_fini(&n);
	return buf_take_str(&all);
}

static void test_the_fast_path_is_what_nft_would_make(void **)
{
	CLEAN_FREE char *theirs = fast_history(by_nft);
	CLEAN_FREE char *ours = fast_history(by_us);
	assert_same_lines(theirs, ours);
}

/* Only nodes with five services search. An unused chain stays for one change. */
static void test_the_search_has_a_hook_only_while_needed(void **)
{
	static const struct {
		unsigned services;
		bool hooked;
	} steps[] = { { 2, false }, { 5, true }, { 2, true }, { 5, true }, { 2, true }, { 1, false } };
	for (int six = 0; six < 2; six++) {
		struct node n[ARRAY_SIZE(steps)];
		enter();
		for (size_t i = 0; i < ARRAY_SIZE(n); i++) {
			node_init(&n[i], six, steps[i].services, 1);
			if (i)
				change(by_us, &n[i - 1].rules, &n[i]);
			else
				load(by_us, &n[i]);
			CLEAN_FREE char *now = listing();
			assert_int_equal(strstr(now, "chain search {\n\t\ttype filter hook prerouting") != NULL,
			                 steps[i].hooked);
			assert_int_equal(strstr(now, "vmap @searched") != NULL, steps[i].hooked);
		}
		for (size_t i = 0; i < ARRAY_SIZE(n); i++)
			node_fini(&n[i]);
	}
}

/* Earlier releases wrote their rules with nft's library. */
static void test_tables_that_nft_wrote_are_taken_over(void **)
{
	for (int six = 0; six < 2; six++) {
		struct node before, now;
		struct nft_found none = { 0 };
		struct buf text = { 0 };
		struct compiled unsent = { 0 };
		enter();
		node_init(&before, six, 5, 3);
		node_init(&now, six, 2, 2);
		load(by_nft, &before);
		rules_adopt_text(&now.in, &now.rules, &none, &text);
		assert_int_equal(compile(&compiler, buf_str(&text), &unsent, NULL), 0);
		assert_found(&before);
		change(by_us, &before.rules, &now);
		assert_found(&now);
		/* The kernel takes the declaration of a set that exists only if both agree. */
		by_us(buf_str(&text));
		assert_found(&now);
		compiled_fini(&unsent);
		buf_fini(&text);
		node_fini(&before);
		node_fini(&now);
	}
}

/* nft before 1.0.6 cuts keys by their types. The kernel takes the declaration of a set that exists only if both agree. */
static void test_keys_of_offsets_have_types_with_a_length(void **)
{
	for (int six = 0; six < 2; six++) {
		struct node n;
		enter();
		node_init(&n, six, 1, 1);
		load(by_us, &n);
		CLEAN_FREE char *text = xasprintf("add map %s flows { type ipv4_addr . inet_service . ipv4_addr . "
		                                  "inet_service : mark; flags dynamic,timeout; size 65536; }\n",
		                                  rules_table("mesh", six).s);
		by_nft(text);
		node_fini(&n);
	}
}

/* The transaction is larger than a socket's buffer, and the socket's descriptor is beyond what select() takes. */
static void test_many_elements_on_a_high_descriptor(void **)
{
	struct node n;
	struct rlimit limit;
	struct VEC(int) held = { 0 };
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
	limit.rlim_cur = limit.rlim_max;
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
	while (held.len < FD_SETSIZE)
		vec_push(&held, open("/dev/null", O_RDONLY | O_CLOEXEC));
	enter();
	node_init(&n, true, 1, 2000);
	load(by_us, &n);
	assert_found(&n);
	node_fini(&n);
	for (size_t i = 0; i < held.len; i++)
		close(held.data[i]);
	vec_fini(&held);
}

static void test_each_change_by_others_is_noticed(void **)
{
	static const char *const changes[] = {
		"nft flush ruleset",
		"(echo flush ruleset; nft list ruleset) | nft -f -",
		"nft flush chain $T shield",
		"nft insert rule $T shield accept",
		"nft add chain $T shield '{ policy drop; }'",
		"nft add chain $T other",
		"nft flush set $T overlay",
		"nft add element $T open '{ tcp . 1 }'",
		"nft \"delete element $T published { tcp . 8081 }; add element $T published { tcp . 8081 : drop }\"",
		"nft add table $T '{ flags dormant; }'",
	};
	for (int six = 0; six < 2; six++) {
		struct node n;
		CLEAN_BUF struct buf text = { 0 };
		enter();
		node_init(&n, six, 5, 3);
		rules_load_text(&n.in, &n.rules, &text);
		setenv("T", rules_table("mesh", six).s, 1);
		for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
			by_us(buf_str(&text));
			assert_true(nft_text_stands(nfnl, buf_str(&text)));
			if (system(changes[i]) || nft_text_stands(nfnl, buf_str(&text)))
				fail_msg("%s", changes[i]);
		}
		by_us(buf_str(&text));
		assert_true(nft_text_stands(nfnl, buf_str(&text)));
		node_fini(&n);
	}
}

static void test_ranges_that_overlap_are_joined(void **)
{
	enter();
	by_us("add table ip t\nadd chain ip t c\n"
	      "add rule ip t c ip saddr != { 10.1.0.0/16, 10.0.0.9/8, 10.0.0.0/8, 192.0.2.0/24 } drop\n"
	      "add rule ip t c ip daddr != { 0.0.0.0/0, 255.0.0.0/8 } drop\n");
	CLEAN_FREE char *text = listing();
	assert_non_null(strstr(text, "ip saddr != { 10.0.0.0/8, 192.0.2.0/24 } drop"));
	assert_non_null(strstr(text, "ip daddr != { 0.0.0.0/0 } drop"));
}

static void test_an_error_has_its_line_and_changes_nothing(void **)
{
	struct mesh_err err = { 0 };
	struct buf text = { 0 };
	enter();
	assert_int_equal(compile_run(&compiler, nfnl, "add table ip t\nadd rule ip t c ip sadr 1.2.3.4\n", &err),
	                 MESH_E_INVALID);
	assert_string_equal(err.msg, "nftables: a statement expected in 'add rule ip t c ip sadr 1.2.3.4'");
	assert_int_equal(compile_run(&compiler, nfnl, "add rule ip t c dup to 1.2.3.4 device \"gone\"\n", &err),
	                 -ENODEV);
	/* The socket has no room for so many errors. */
	buf_puts(&text, "add table ip t\n");
	for (unsigned i = 0; i < 5000; i++)
		buf_printf(&text, "delete chain ip t c%u\n", i);
	assert_int_equal(compile_run(&compiler, nfnl, buf_str(&text), &err), -ENOENT);
	assert_non_null(strstr(err.msg, "nftables refuses delete chain ip t c0: "));
	CLEAN_FREE char *left = listing();
	assert_string_equal(left, "");
	by_us("add table ip t\n");
	buf_fini(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_kernel_gets_what_nft_would_give_it),
		cmocka_unit_test(test_the_fast_path_is_what_nft_would_make),
		cmocka_unit_test(test_the_search_has_a_hook_only_while_needed),
		cmocka_unit_test(test_tables_that_nft_wrote_are_taken_over),
		cmocka_unit_test(test_keys_of_offsets_have_types_with_a_length),
		cmocka_unit_test(test_many_elements_on_a_high_descriptor),
		cmocka_unit_test(test_each_change_by_others_is_noticed),
		cmocka_unit_test(test_ranges_that_overlap_are_joined),
		cmocka_unit_test(test_an_error_has_its_line_and_changes_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, leave);
}
