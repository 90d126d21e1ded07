// SPDX-License-Identifier: GPL-2.0-or-later
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/os/clock.h"
#include "bpf/abi.h"
#include "dataplane/drivers/ebpf/tables/sizes.h"
#include "dataplane/node/room.h"

static void the_first_size_follows_the_cpus(void **)
{
	assert_int_equal(sizes_first(4096, 2, 65536), 4096);
	assert_int_equal(sizes_first(4096, 12, 65536), 16384);
	assert_int_equal(sizes_first(4096, 256, 65536), 65536);
	assert_int_equal(sizes_first(4096, 1, 1000), 1000);
}

static void sizes_end_at_the_limit(void **)
{
	assert_int_equal(sizes_for(3072, 8192, 50000), 8192);
	assert_int_equal(sizes_for(3073, 8192, 50000), 32768);
	assert_int_equal(sizes_for(20000, 8192, 50000), 50000);
	assert_int_equal(sizes_for(UINT64_MAX, 8192, UINT32_MAX), UINT32_MAX);

	struct lru_size full = { .size = 16384, .limit = 16384, .brief = true };
	assert_int_equal(sizes_step(&full, 2), 0);
	assert_false(sizes_is_due(&full, 1000000));
}

/* Every CPU may have made all but one entry of its step, and may keep 128 free entries to itself. */
static void a_table_is_reviewed_with_a_quarter_free(void **)
{
	for (unsigned cpus = 1; cpus <= 512; cpus++) {
		struct lru_size s = { .size = sizes_first(2048, cpus, 1 << 24), .limit = 1 << 24, .used = 100 };
		uint32_t step = sizes_step(&s, cpus);
		uint64_t inserted = 0;
		while (!sizes_is_due(&s, inserted))
			inserted += 4;
		assert_true(step && !(step & (step - 1)));
		assert_true(s.used + inserted + (uint64_t)cpus * (step + 128) <= s.size / 4 * 3);
	}
}

static void a_brief_table_grows_by_the_rate(void **)
{
	struct lru_size s = { .size = 2048, .limit = 16384, .brief = true, .inserted = 5000, .at_ns = NS_PER_SEC };

	assert_false(sizes_is_due(&s, 5511));
	assert_true(sizes_is_due(&s, 5512));
	assert_int_equal(sizes_next(&s, 0, 2 * NS_PER_SEC), 8192);
	assert_int_equal(sizes_next(&s, 2048, 60 * NS_PER_SEC), 2048);
}

static void the_default_follows_the_memory(void **)
{
	assert_int_equal(flows_for_memory(256ull << 20), 65536);
	assert_int_equal(flows_for_memory(2000ull << 20), 1 << 18);
	assert_int_equal(flows_for_memory(7400ull << 20), 1 << 20);
	assert_int_equal(flows_for_memory(8192ull << 20), 1 << 20);
	assert_int_equal(flows_for_memory(4ull << 40), 1 << 24);
}

static void all_handshakes_find_room_in_a_full_table(void **)
{
	for (uint32_t flows = 1024; flows <= 1 << 24; flows += flows / 3) {
		uint32_t size = sizes_limit(TABLE_FLOWS, flows, flows), limit = sizes_flows_limit(size, flows);
		assert_int_equal(limit, flows + sizes_closed(flows));
		assert_true(size >= limit + sizes_limit(TABLE_SYNS, flows, flows) +
		                            sizes_limit(ABI_OVERFLOW(TABLE_SYNS), flows, flows));
	}
}

static void only_connections_and_overflows_have_the_whole_limit(void **)
{
	assert_int_equal(sizes_limit(TABLE_SOCKS, 1 << 20, 65536), 65536);
	assert_int_equal(sizes_limit(TABLE_UDP_FLOWS, 1 << 20, 65536), 65536);
	assert_int_equal(sizes_limit(ABI_OVERFLOW(TABLE_UDP_FLOWS), 1 << 20, 65536), 1 << 20);
	assert_int_equal(sizes_limit(TABLE_CHOICES, 1 << 20, 65536), 1 << 20);
}

static void a_table_that_has_shrunk_does_not_grow_at_once(void **)
{
	const struct lru_size s = { .size = 1 << 20, .limit = 1 << 20 };

	assert_int_equal(sizes_enough(&s, 0, 4096), 4096);
	for (uint64_t used = 1; used < s.size; used += used / 7 + 1) {
		uint32_t size = sizes_enough(&s, used, 4096);
		assert_int_equal(sizes_for(2 * used, size, s.limit), size);
	}
}

static void a_lower_limit_evicts_no_entry(void **)
{
	const struct lru_size s = { .size = 1 << 20, .limit = 65536 };

	assert_int_equal(sizes_enough(&s, 100000, 4096), 1 << 20);
	assert_int_equal(sizes_enough(&s, 20000, 4096), 65536);
}

static void tables_stay_within_the_memory_limit(void **)
{
	const uint64_t limit = 128 << 20;
	const uint32_t bytes = sizes_entry_bytes(sizeof(struct abi_flow_key), sizeof(struct abi_flow));

	assert_int_equal(sizes_flows_within(1 << 21, limit), 1 << 18);
	assert_int_equal(sizes_flows_within(1 << 21, UINT64_MAX), 1 << 21);
	assert_int_equal(sizes_within(1 << 20, 65536, bytes, sizes_lru_bytes(limit)), 1 << 17);
	assert_int_equal(sizes_within(1 << 20, 65536, bytes, 0), 65536);
	assert_int_equal(sizes_within(1 << 20, 65536, bytes, sizes_lru_bytes(UINT64_MAX)), 1 << 20);
}

static void a_hand_over_takes_little_memory_under_a_limit(void **)
{
	const uint32_t bytes = sizes_entry_bytes(sizeof(struct abi_flow_key), sizeof(struct abi_flow));
	const unsigned flooded = ABI_OVERFLOW(TABLE_UDP_FLOWS);

	assert_int_equal(sizes_hand_over(flooded, 1 << 20, 4096, bytes, UINT64_MAX), 1 << 20);
	assert_int_equal(sizes_hand_over(flooded, 4096, 4096, bytes, UINT64_MAX), 65536);
	assert_int_equal(sizes_hand_over(flooded, 1 << 18, 4096, bytes, 128 << 20), 32768);
	assert_int_equal(sizes_hand_over(flooded, 256, 4096, bytes, 128 << 20), 4096);
	assert_int_equal(sizes_hand_over(TABLE_VIP_FLOWS, 1 << 17, 4096, bytes, 128 << 20), 1 << 17);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_size_follows_the_cpus),
		cmocka_unit_test(sizes_end_at_the_limit),
		cmocka_unit_test(a_table_is_reviewed_with_a_quarter_free),
		cmocka_unit_test(a_brief_table_grows_by_the_rate),
		cmocka_unit_test(the_default_follows_the_memory),
		cmocka_unit_test(all_handshakes_find_room_in_a_full_table),
		cmocka_unit_test(only_connections_and_overflows_have_the_whole_limit),
		cmocka_unit_test(a_table_that_has_shrunk_does_not_grow_at_once),
		cmocka_unit_test(a_lower_limit_evicts_no_entry),
		cmocka_unit_test(tables_stay_within_the_memory_limit),
		cmocka_unit_test(a_hand_over_takes_little_memory_under_a_limit),
	};

	return cmocka_run_group_tests_name("sizes", tests, NULL, NULL);
}
