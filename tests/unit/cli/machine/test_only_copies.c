/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which volumes keep `machine rm` from deleting a disk. */
#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/http.c"
#include "cli/core/units.c"
#include "cli/machine/created/only_copies.c"
#include "tests/support/no_daemon.h"

#define SILENT (-2)

static void copies(void **state)
{
	static const struct {
		const char *state, *flag; /* of the copy on the machine; state NULL: managers know none */
		const char *other_node;   /* the state of a node with the current copy */
		int size;                 /* that the machine reports */
		bool service, drains, lost;
	} cases[] = {
		{ "unused", "", NULL, 5, .drains = true, .lost = true },
		{ "unused", "", "ready", 5, .lost = true },
		{ "unused", "Empty", NULL, 0 },
		{ "unused", "Empty", NULL, 5, .lost = true },
		{ "in use", "Empty", NULL, SILENT, .lost = true },
		{ "in use", "", NULL, 5, .service = true, .drains = true },
		{ "in use", "", NULL, 5, .service = true, .lost = true },
		{ "in use", "", NULL, 5, .drains = true, .lost = true },
		{ "in use", "Shared", NULL, -1 },
		{ "old", "", "ready", 5 },
		{ "old", "Diverged", "ready", 5, .lost = true },
		{ "standby", "", "ready", SILENT },
		{ "standby", "", "down", SILENT, .lost = true },
		{ NULL, "", NULL, -1, .lost = true },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_STRS struct str_list lost = { 0 };
		json_t *here = json_pack("{s:s,s:s,s:b,s:[s*]}", "NodeID", "a", "State", cases[i].state, cases[i].flag,
		                         true, "Services", cases[i].service ? "db" : NULL);
		json_t *other =
			json_pack("{s:s,s:s,s:s}", "NodeID", "b", "State", "in use", "NodeState", cases[i].other_node);
		JSON_CLEAN volumes = json_pack("{s:[{s:s,s:[o*o*]}]}", "Volumes", "Name", "v", "Copies", here, other);
		JSON_CLEAN usage =
			json_pack("{s:[{s:s,s:{s:i}}]}", "Volumes", "Name", "v", "UsageData", "Size", cases[i].size);
		only_copies(volumes, cases[i].size == SILENT ? NULL : usage, "a", cases[i].drains, &lost);
		if (lost.n != cases[i].lost)
			fail_msg("case %zu: %zu volumes are lost", i, lost.n);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(copies) };

	return cmocka_run_group_tests_name("cli_only_copies", tests, NULL, NULL);
}
