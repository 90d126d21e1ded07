/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The decisions of dataplane/parts/segments/. tests/netns/network/test_in_tasks.py shows their effects. */
#include <netinet/in.h>

#include "dataplane/plan/subnets.h"
#include "dataplane/plan/gone.h"
#include "dataplane/parts/segments/senders.h"
#include "tests/support/ip.h"
#include "tests/support/test.h"

/* ---- senders ------------------------------------------------------------------------------------- */

static void add_sender(struct senders *s, const char *ip, uint16_t port, uint16_t published, int state)
{
	vec_push(s, ((struct sender){ .ip = ip_of(ip), .port = port, .published = published, .state = state }));
}

static void test_one_task_gets_a_port_that_differs_from_its_own(void **)
{
	struct senders s = { 0 };
	struct buf text = { 0 };
	add_sender(&s, "10.0.1.3", 53, 5353, DP_DRAINING);
	add_sender(&s, "10.0.1.4", 53, 5353, DP_STARTING);
	add_sender(&s, "10.0.1.5", 53, 5353, DP_SERVING);
	add_sender(&s, "10.0.1.6", 53, 5353, DP_SERVING);
	add_sender(&s, "fd00::5", 53, 5353, DP_SERVING);
	add_sender(&s, "10.0.1.8", 99, 98, DP_SERVING);
	add_sender(&s, "10.0.1.8", 99, 99, DP_SERVING);
	add_sender(&s, "10.0.1.7", 99, 99, DP_STARTING);
	senders_choose(&s);
	assert_int_equal(s.len, 4);
	senders_text(&s, "mesh", false, &text);
	assert_non_null(strstr(buf_str(&text), "keeps { 10.0.1.7 . 99, 10.0.1.8 . 99 }\n"));
	assert_non_null(strstr(buf_str(&text), "moves { 10.0.1.5 . 53 : 5353 }\n"));
	buf_fini(&text);
	vec_fini(&s);
}

static void test_only_flows_in_a_sender_s_way_are_deleted(void **)
{
	static const struct {
		const char *src;
		struct ct_flow f;
		bool hinders;
	} rows[] = {
		{ "10.0.1.5", { .sport = 53, .masqueraded = true, .outer_port = 5353 }, false },
		{ "10.0.1.5", { .sport = 53, .masqueraded = true, .outer_port = 40000 }, true },
		{ "10.0.1.5", { .sport = 54, .masqueraded = true, .outer_port = 54 }, false },
		{ "10.0.1.4", { .sport = 53, .masqueraded = true, .outer_port = 5353 }, true },
		{ "10.0.1.7",
		  { .sport = 99, .masqueraded = true, .outer_port = 40001 },
		  false }, /* its port is unchanged */
		{ "203.0.113.9", { .dport = 5353 }, true },
		{ "203.0.113.9", { .dport = 5353, .answered = true }, false },
		{ "203.0.113.9", { .dport = 5353, .translated = true }, false },
	};
	struct senders was = { 0 }, is = { 0 };
	struct port_set changed = { 0 };
	add_sender(&was, "10.0.1.4", 53, 5353, 0);
	add_sender(&was, "10.0.1.7", 99, 99, 0);
	add_sender(&is, "10.0.1.5", 53, 5353, 0);
	add_sender(&is, "10.0.1.7", 99, 99, 0);
	assert_false(senders_differ(&is, &is, &changed));
	assert_true(senders_differ(&was, &is, &changed));
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct ct_flow f = rows[i].f;
		f.src = ip_of(rows[i].src);
		if (senders_hindered_by(&is, &changed, &f) != rows[i].hinders)
			fail_msg("row %zu", i);
	}
	vec_fini(&was);
	vec_fini(&is);
}

/* ---- addresses that tasks have left -------------------------------------------------------------- */

static void count(void *arg, const struct ip_addr *, bool on)
{
	*(int *)arg += on ? 1 : -1;
}

static void test_addresses_refuse_until_they_are_used_again(void **)
{
	struct item net = { .kind = ITEM_NETWORK,
		            .network = { 7, ip_of("10.1.0.0"), .prefix = 16, .net6 = ip_of("fd00:1::") } };
	struct item ep = { .kind = ITEM_ENDPOINT, .endpoint = { 7, ip_of("10.1.0.5") } };
	struct item vip = { .kind = ITEM_VIP, .addr = ep.endpoint.ip };
	const struct item *owners[] = { &ep, &vip };
	struct plan_table have = { 0 };
	struct gone g = { 0 };
	int refusing = 0;
	struct gone_sink to = { count, &refusing };
	plan_table_put(&have, item_dup(&net));
	for (size_t i = 0; i < ARRAY_SIZE(owners); i++) {
		gone_note(&g, &have, &(struct plan_op){ .del = true, .item = &ep }, &to);
		assert_int_equal(refusing, 2);
		gone_note(&g, &have, &(struct plan_op){ .item = owners[i] }, &to);
		assert_int_equal(refusing, 0);
	}
	/* A former address refuses when its minute is over, unless a task has got it. */
	struct item former = { .kind = ITEM_FORMER, .addr = ep.endpoint.ip, .former.vni = 7 };
	plan_table_put(&have, item_dup(&former));
	plan_table_put(&have, item_dup(&ep));
	gone_note(&g, &have, &(struct plan_op){ .del = true, .item = &former }, &to);
	gone_note(&g, &have, &(struct plan_op){ .del = true, .item = &ep }, &to);
	assert_int_equal(refusing, 0);
	plan_table_del(&have, &ep);
	gone_note(&g, &have, &(struct plan_op){ .del = true, .item = &former }, &to);
	assert_int_equal(refusing, 2);
	gone_note(&g, &have, &(struct plan_op){ .item = &former }, &to);
	assert_int_equal(refusing, 0);
	plan_table_del(&have, &former);
	for (unsigned i = 0; i < GONE_MAX + 10; i++) {
		ep.endpoint.ip.b[14] = (uint8_t)(i >> 8);
		ep.endpoint.ip.b[15] = (uint8_t)i;
		gone_note(&g, &have, &(struct plan_op){ .del = true, .item = &ep }, &to);
	}
	assert_int_equal(refusing, 2 * GONE_MAX);
	assert_int_equal(g.data[0].ip.b[15], 10);
	gone_note(&g, &have, &(struct plan_op){ .del = true, .item = &net }, &to);
	assert_int_equal(refusing, 0);
	vec_fini(&g);
	plan_table_fini(&have);
}

/* ---- gateways ------------------------------------------------------------------------------------ */

static void test_a_bridge_network_s_subnets_lack_only_its_gateway(void **)
{
	struct ebpf_network n = { 0x1000000, ip_of("10.1.2.0"), ip_of("10.1.2.77"), 24 };
	struct subnets all = { 0 };
	subnets_of(&n, &all);
	for (unsigned last = 0; last < 256; last++) {
		struct ip_addr ip = n.subnet;
		int in = 0;
		ip.b[15] = (uint8_t)last;
		for (size_t i = 0; i < all.len; i++)
			in += ip_addr_same_prefix(&all.data[i].ip, &ip, 96 + all.data[i].prefix);
		assert_int_equal(in, last != 77);
	}
	vec_fini(&all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_task_gets_a_port_that_differs_from_its_own),
		cmocka_unit_test(test_only_flows_in_a_sender_s_way_are_deleted),
		cmocka_unit_test(test_addresses_refuse_until_they_are_used_again),
		cmocka_unit_test(test_a_bridge_network_s_subnets_lack_only_its_gateway),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
