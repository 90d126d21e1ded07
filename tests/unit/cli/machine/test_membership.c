/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a machine is of the cluster that `machine rm` asks. */
#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/http.c"
#include "cli/core/units.c"
#include "cli/machine/membership.c"
#include "tests/support/no_daemon.h"

static json_t *info(const char *state, const char *epoch, const char *manager)
{
	return json_pack("{s:s*,s:{s:s,s:{s:s},s:[o*]}}", "MeshdEpoch", epoch, "Swarm", "LocalNodeState", state,
	                 "Cluster", "ID", "first", "RemoteManagers",
	                 manager ? json_pack("{s:s}", "Addr", manager) : NULL);
}

static void machines(void **state)
{
	static const struct {
		const char *ours;                   /* the epoch of the cluster, whose manager is at a */
		const char *state, *theirs, *knows; /* of the machine; state NULL: it cannot be asked */
		enum membership is;
	} cases[] = {
		{ "first", "active", "first", "a", MEMBER_HERE },
		{ "second", "active", "second", "b", MEMBER_HERE },
		{ "second", "active", "first", "a", MEMBER_ELSEWHERE },
		{ "first", "active", "second", "b", MEMBER_ELSEWHERE },
		{ "second", "inactive", NULL, NULL, MEMBER_HERE },
		{ "second", "active", NULL, "a", MEMBER_UNPROVEN },
		{ "second", NULL, NULL, NULL, MEMBER_UNPROVEN },
		{ "first", NULL, NULL, NULL, MEMBER_HERE },
		{ "first", "error", NULL, "a", MEMBER_HERE },
		{ NULL, "active", NULL, "a", MEMBER_HERE },
		{ NULL, "active", NULL, "b", MEMBER_UNPROVEN },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		JSON_CLEAN manager = info("active", cases[i].ours, "a");
		JSON_CLEAN machine = cases[i].state ? info(cases[i].state, cases[i].theirs, cases[i].knows) : NULL;
		if (membership_of(machine, manager) != cases[i].is)
			fail_msg("case %zu: %d", i, membership_of(machine, manager));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(machines) };

	return cmocka_run_group_tests_name("cli_membership", tests, NULL, NULL);
}
