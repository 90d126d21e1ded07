/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/meshd/shutdown_stage.h"
#include "tests/support/test.h"

static void each_stage_waits_within_its_limit(void **)
{
	static const struct {
		enum shutdown_stage stage;
		struct shutdown_facts facts;
		bool waits;
	} table[] = {
		{ SHUTDOWN_MOVE, { .moves = true, .in_service = 1, .stage_ms = 59000, .silent_ms = 2000 }, true },
		{ SHUTDOWN_MOVE, { .moves = true, .in_service = 1, .stage_ms = 60000 }, false },
		{ SHUTDOWN_MOVE, { .moves = true, .in_service = 1, .silent_ms = 3000 }, false },
		{ SHUTDOWN_MOVE, { .moves = true, .containers = 2 }, false }, /* their grace periods run together */
		{ SHUTDOWN_MOVE, { .in_service = 1 }, false },
		{ SHUTDOWN_STOP, { .containers = 1, .grace_ms = 300000, .stage_ms = 905000 }, true },
		{ SHUTDOWN_STOP, { .containers = 1, .grace_ms = 2000, .stage_ms = 21000 }, false },
		{ SHUTDOWN_STOP, { .grace_ms = 300000 }, false },
		{ SHUTDOWN_LAST_WORK, { .works = true, .total_ms = 400000 }, true },
		{ SHUTDOWN_LAST_WORK, { .containers = 1 }, false },
		{ SHUTDOWN_ADDRESSES, { .has_addresses = true, .total_ms = 59000 }, true },
		{ SHUTDOWN_ADDRESSES, { .has_addresses = true, .total_ms = 60000 }, false },
		{ SHUTDOWN_ADDRESSES, { .containers = 1, .in_service = 1 }, false }, /* only the daemon stops */
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (shutdown_waits(table[i].stage, &table[i].facts) != table[i].waits)
			fail_msg("row %zu", i);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_stage_waits_within_its_limit),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
