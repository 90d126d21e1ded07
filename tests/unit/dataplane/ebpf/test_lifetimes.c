// SPDX-License-Identifier: GPL-2.0-or-later
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <netinet/in.h>

#include <cmocka.h>

#include "base/os/clock.h"
#include "dataplane/drivers/ebpf/tables/lifetimes.h"

#define SEEN 5000
#define SEEN_NS ((int64_t)SEEN << ABI_SEEN_SHIFT)
#define NEVER 100000

/* The first whole second after its last packet at which the entry has ended. */
static int ends_after(unsigned table, const void *key, const void *value)
{
	const struct lifetime_entry x = { table, key, value };
	int s = 0;

	while (s < NEVER && !lifetime_is_over(&x, SEEN_NS + s * NS_PER_SEC, SEEN_NS + 1000 * NS_PER_SEC))
		s++;
	assert_true(s == NEVER || lifetime_is_limited(table));
	return s;
}

/* Conntrack has 30 and 120 s. */
static void datagrams_last_as_long_as_in_conntrack(void **)
{
	const struct abi_flow single = { .seen_ns = SEEN_NS, .flags = FLOW_SINGLE }, session = { .seen_ns = SEEN_NS };

	assert_in_range(ends_after(TABLE_UDP_FLOWS, NULL, &single), 30, 35);
	assert_in_range(ends_after(ABI_OVERFLOW(TABLE_UDP_VIP_FLOWS), NULL, &single), 30, 35);
	assert_in_range(ends_after(TABLE_UDP_FLOWS, NULL, &session), 180, 185);
	assert_in_range(ends_after(TABLE_UDP_CHOICES, NULL, &(struct abi_choice){ .seen = SEEN }), 180, 185);
	assert_in_range(ends_after(TABLE_UDP_SOCKS, NULL, &(struct abi_sock){ .seen = SEEN }), 180, 185);
}

static void a_copied_exchange_lasts_as_an_answered_one(void **)
{
	struct abi_flow single = { .seen_ns = SEEN_NS, .flags = FLOW_SINGLE };
	struct abi_flow stream = { .seen_ns = SEEN_NS };
	struct abi_flow closing = { .flags = FLOW_FIN_CLIENT };

	lifetime_inherit(ABI_OVERFLOW(TABLE_UDP_FLOWS), &single);
	assert_in_range(ends_after(TABLE_UDP_FLOWS, NULL, &single), 180, 185);
	lifetime_inherit(TABLE_UDP_FLOWS, &stream);
	assert_false(abi_is_session(&stream));
	lifetime_inherit(TABLE_FLOWS, &closing);
	assert_int_equal(closing.flags, FLOW_FIN_CLIENT);
}

static void an_answered_exchange_is_a_session_while_its_table_has_room(void **)
{
	const struct abi_flow answered = { .seen_ns = SEEN_NS, .flags = FLOW_SINGLE | FLOW_ANSWERED };
	const struct abi_flow session = { .seen_ns = SEEN_NS };
	const int64_t later = SEEN_NS + 45 * NS_PER_SEC;

	assert_in_range(ends_after(TABLE_UDP_FLOWS, NULL, &answered), 180, 185);
	assert_true(lifetime_is_over(&(struct lifetime_entry){ TABLE_UDP_FLOWS, NULL, &answered, true }, later, 0));
	assert_false(lifetime_is_over(&(struct lifetime_entry){ TABLE_UDP_FLOWS, NULL, &session, true }, later, 0));
	assert_false(lifetime_is_crowded(TABLE_UDP_FLOWS, 600, 1024));
	assert_true(lifetime_is_crowded(ABI_OVERFLOW(TABLE_UDP_VIP_FLOWS), 800, 1024));
}

static void connections_do_not_end_by_time(void **)
{
	const struct abi_flow open = { .seen_ns = SEEN_NS, .state = FLOW_OPEN, .flags = FLOW_HALF };
	const struct abi_admitted admitted = { SEEN_NS };

	assert_int_equal(ends_after(TABLE_FLOWS, NULL, &open), NEVER);
	assert_int_equal(ends_after(TABLE_SYNS, NULL, &open), NEVER);
	assert_int_equal(ends_after(TABLE_VIP_FLOWS, NULL, &open), NEVER);
	assert_int_equal(ends_after(TABLE_CHOICES, NULL, &(struct abi_choice){ .seen = SEEN }), NEVER);
	assert_int_equal(ends_after(TABLE_UDP_SOCKS, NULL, &(struct abi_sock){ .seen = ABI_SEEN_ALWAYS }), NEVER);
	assert_int_equal(ends_after(TABLE_ADMITTED, &(struct abi_choice_key){ .proto = IPPROTO_TCP }, &admitted),
	                 NEVER);
	assert_in_range(ends_after(TABLE_ADMITTED, &(struct abi_choice_key){ .proto = IPPROTO_UDP }, &admitted), 10,
	                15);
}

static void a_client_ends_with_its_affinity(void **)
{
	assert_in_range(
		ends_after(TABLE_AFFINITY, NULL, &(struct abi_affinity){ .seen_ns = SEEN_NS, .lasts_s = 10800 }), 10800,
		10805);
}

static void entries_of_an_older_layout_lose_nothing(void **)
{
	assert_in_range(ends_after(TABLE_UDP_VIP_FLOWS, NULL, &(struct abi_flow){ 0 }), 1180, 1185);
	assert_int_equal(ends_after(TABLE_AFFINITY, NULL, &(struct abi_affinity){ .seen_ns = SEEN_NS }), NEVER);
}

static void the_entries_of_a_socket_find_each_other(void **)
{
	const struct abi_sock_key forward = { 7, { { 1 } }, 53, SOCK_FORWARD },
				  reverse = { 7, { { 2 } }, 53, SOCK_REVERSE };
	union lifetime_key other;

	assert_true(lifetime_other_direction(
		&(struct lifetime_entry){ TABLE_UDP_SOCKS, &forward, &(struct abi_sock){ reverse.addr } }, &other));
	assert_memory_equal(&other.sock, &reverse, sizeof(reverse));
	assert_true(lifetime_other_direction(
		&(struct lifetime_entry){ TABLE_UDP_SOCKS, &reverse, &(struct abi_sock){ forward.addr } }, &other));
	assert_memory_equal(&other.sock, &forward, sizeof(forward));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(datagrams_last_as_long_as_in_conntrack),
		cmocka_unit_test(a_copied_exchange_lasts_as_an_answered_one),
		cmocka_unit_test(an_answered_exchange_is_a_session_while_its_table_has_room),
		cmocka_unit_test(connections_do_not_end_by_time),
		cmocka_unit_test(a_client_ends_with_its_affinity),
		cmocka_unit_test(entries_of_an_older_layout_lose_nothing),
		cmocka_unit_test(the_entries_of_a_socket_find_each_other),
	};

	return cmocka_run_group_tests_name("lifetimes", tests, NULL, NULL);
}
