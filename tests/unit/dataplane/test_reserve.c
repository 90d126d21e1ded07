/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <sched.h>
#include <string.h>

#include "base/core/mem.h"
#include "dataplane/plan/local.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/sources.h"
#include "dataplane/netlink/reserve.h"
#include "tests/support/test.h"

static void test_text(void **)
{
	static const char *const same[] = { "", "1", "65535", "8080,9000-9010", "0-65535", "1,3,5-7" };
	static const char *const bad[] = { "x", "1,x", "70000", "9-8", "-5", "5-", "1;2", " 1" };
	struct port_set s;
	for (size_t i = 0; i < ARRAY_SIZE(same); i++) {
		struct buf b = { 0 };
		assert_int_equal(port_set_parse(same[i], &s), 0);
		port_set_format(&s, &b);
		assert_string_equal(buf_str(&b), same[i]);
		buf_fini(&b);
	}
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_int_not_equal(port_set_parse(bad[i], &s), 0);
}

static void expect(const char *want)
{
	char text[256];
	assert_int_equal(sysctl_get("net/ipv4/ip_local_reserved_ports", text, sizeof(text)), 0);
	assert_string_equal(text, want);
}

static void test_apply_keeps_what_others_reserved(void **)
{
	struct port_set ours = { 0 }, want = { 0 };
	if (unshare(CLONE_NEWNET) < 0)
		skip(); /* needs root */
	assert_int_equal(sysctl_set("net/ipv4/ip_local_reserved_ports", "40000,50000\n"), 0);
	port_set_add(&want, 40000);
	port_set_add(&want, 40001);
	port_set_add(&want, 41000);
	assert_int_equal(reserve_apply(&ours, &want), 0);
	expect("40000-40001,41000,50000");
	memset(&want, 0, sizeof(want));
	port_set_add(&want, 42000);
	assert_int_equal(reserve_apply(&ours, &want), 0);
	expect("40000,42000,50000");
	memset(&want, 0, sizeof(want));
	assert_int_equal(reserve_apply(&ours, &want), 0);
	expect("40000,50000");
	assert_int_equal(sysctl_set("net/ipv4/ip_local_reserved_ports", "\n"), 0);
	port_set_add(&want, 42000);
	assert_int_equal(reserve_apply(&ours, &want), 0);
	memset(&want, 0, sizeof(want));
	assert_int_equal(reserve_apply(&ours, &want), 0);
	expect("");
}

/* The kernel writes one page at a time. */
static void test_more_than_a_page(void **)
{
	struct port_set ours = { 0 }, want = { 0 }, have;
	CLEAN_FREE char *text = xcalloc(1, PORT_SET_TEXT_MAX);
	if (unshare(CLONE_NEWNET) < 0)
		skip(); /* needs root */
	for (unsigned p = 1; p < 65536; p += 2)
		port_set_add(&want, p);
	assert_int_equal(reserve_apply(&ours, &want), 0);
	assert_int_equal(sysctl_get("net/ipv4/ip_local_reserved_ports", text, PORT_SET_TEXT_MAX), 0);
	assert_int_equal(port_set_parse(text, &have), 0);
	assert_memory_equal(&have, &want, sizeof(want));
	memset(&want, 0, sizeof(want));
	assert_int_equal(reserve_apply(&ours, &want), 0);
	expect("");
}

/* ---- source ports for masquerading ---- */

static void check_sources(const struct port_set *published, size_t n)
{
	struct source_ranges r = { 0 };
	unsigned next = 1;
	sources_plan(published, &r);
	assert_int_equal(r.len, n);
	for (size_t i = 0; i < r.len; i++) {
		const struct source_range *s = &r.data[i];
		assert_int_equal(s->first, next);
		assert_true(s->low >= 1024 && s->low <= s->high && s->first <= s->last);
		for (unsigned p = s->low; p <= s->high; p++)
			assert_false(port_set_has(published, p));
		next = s->last + 1u;
	}
	if (n)
		assert_int_equal(next, 65536);
	vec_fini(&r);
}

static void test_sources(void **)
{
	struct port_set s = { 0 };
	check_sources(&s, 0); /* no published ports */
	port_set_add(&s, 53);
	check_sources(&s, 1);
	port_set_add(&s, 40000);
	check_sources(&s, 2);
	port_set_add(&s, 40010); /* nine ports in a row are too few for a range of their own */
	check_sources(&s, 2);
	port_set_add(&s, 65535);
	check_sources(&s, 2);
	memset(&s, 0, sizeof(s));
	for (unsigned p = 1024; p < 65536; p += 64)
		port_set_add(&s, p);
	check_sources(&s, 1008);
	memset(&s, 0xff, sizeof(s));
	check_sources(&s, 0);
	port_set_put(&s, 5000, false);
	check_sources(&s, 1);
}

/* ---- addresses of tasks without a network ---- */

static void add_routes(struct kern_routes *all, const char *routes, uint8_t protocol)
{
	CLEAN_FREE char *copy = xstrdup(routes);
	for (char *rest = copy, *one; (one = strsep(&rest, " ")) && *one;) {
		struct kern_route r = { .protocol = protocol };
		assert_int_equal(ip_addr_parse(one, &r.dst, &r.prefix), 0);
		vec_push(all, r);
	}
}

static const char *chosen(const char *theirs, const char *ours, char out[IP_ADDR_TEXT_MAX])
{
	struct kern_routes all = { 0 };
	struct ebpf_network n = { .vni = 9 };
	assert_int_equal(local_parse("172.18.0.0/16", &n, NULL), 0);
	add_routes(&all, theirs, 3);
	add_routes(&all, ours, 77);
	local_choose(&all, 77, &n);
	assert_int_equal(n.vni, 9); /* its other fields stay */
	vec_fini(&all);
	return ip_addr_format(&n.gateway, out);
}

static void test_local_addresses(void **)
{
	char text[IP_ADDR_TEXT_MAX];
	assert_string_equal(chosen("0.0.0.0/0 172.17.0.0/16", "", text), "172.18.0.1");
	assert_string_equal(chosen("172.18.0.0/16", "", text), "172.16.240.1"); /* a bridge of dockerd */
	assert_string_equal(chosen("172.18.7.0/24", "", text), "172.16.240.1");
	assert_string_equal(chosen("172.16.0.0/12", "", text), "192.168.248.1");
	assert_string_equal(chosen("172.16.0.0/12 192.168.0.0/16", "", text), "100.126.0.1");

	/* Tasks from before a restart or an upgrade keep their subnet. */
	assert_string_equal(chosen("172.18.0.0/16", "172.18.0.2/32", text), "172.18.0.1");
	assert_string_equal(chosen("172.18.0.0/16", "100.126.0.2/32", text), "100.126.0.1");
	assert_string_equal(chosen("", "100.125.0.9/32", text), "100.125.0.1");
	assert_string_equal(chosen("", "192.168.248.0/32 192.168.248.2/32", text), "192.168.248.1");
	assert_string_equal(chosen("172.18.0.0/16", "100.126.0.0/32", text), "172.16.240.1"); /* none is left */

	/* These are tasks of an overlay. */
	assert_string_equal(chosen("", "172.16.241.5/32", text), "172.18.0.1");
	assert_string_equal(chosen("172.18.0.0/16", "172.16.241.5/32", text), "192.168.248.1");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_text),
		cmocka_unit_test(test_apply_keeps_what_others_reserved),
		cmocka_unit_test(test_more_than_a_page),
		cmocka_unit_test(test_sources),
		cmocka_unit_test(test_local_addresses),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
