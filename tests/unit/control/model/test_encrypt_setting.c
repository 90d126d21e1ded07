/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What requests and upgrades make of the cluster's setting for encryption. */
#include "base/core/mem.h"
#include "control/migrate/encryption.h"
#include "control/model/network/encryption.h"
#include "tests/support/test.h"

#define UNSET DP_ENCRYPT_UNKNOWN
#define AUTO DP_ENCRYPT_AUTO
#define ALWAYS DP_ENCRYPT_ALWAYS
#define NEVER DP_ENCRYPT_NEVER

static void a_request_changes_only_what_it_names(void **)
{
	static const struct {
		enum dp_encrypt present, mode; /* present is UNSET for a new cluster */
		bool networks;
		enum dp_encrypt stored; /* UNSET: it is refused */
	} rows[] = {
		{ UNSET, UNSET, false, AUTO },    { UNSET, UNSET, true, ALWAYS },  { UNSET, NEVER, false, NEVER },
		{ UNSET, ALWAYS, true, ALWAYS },  { UNSET, NEVER, true, UNSET },   { NEVER, UNSET, false, NEVER },
		{ ALWAYS, UNSET, false, ALWAYS }, { ALWAYS, NEVER, false, NEVER }, { AUTO, AUTO, true, ALWAYS },
		{ NEVER, UNSET, true, ALWAYS },   { AUTO, NEVER, true, UNSET },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const struct md_cluster c = { .level = MD_LEVEL_WITH_PAIRS, .spec.encryption.mode = rows[i].present };
		struct md_encryption_config want = { .mode = rows[i].mode, .networks = rows[i].networks };
		int rc = md_encrypt_resolve(&want, rows[i].present ? &c : NULL, NULL);
		assert_int_equal(rc, rows[i].stored ? 0 : MESH_E_INVALID);
		assert_true(rc || (want.mode == rows[i].stored && !want.networks));
	}
}

static void nothing_changes_while_a_manager_is_old(void **)
{
	const struct md_cluster c = { .level = MD_LEVEL_WITH_PAIRS - 1, .spec.encryption.networks = true };
	struct md_encryption_config want = { 0 };
	assert_int_equal(md_encrypt_resolve(&want, &c, NULL), 0);
	assert_true(want.networks && !want.mode);

	want.mode = NEVER;
	assert_int_equal(md_encrypt_resolve(&want, &c, NULL), MESH_E_VERSION);
}

static void the_old_flag_becomes_always_with_the_level(void **)
{
	struct md_cluster c = { .level = MD_LEVEL_WITH_PAIRS - 1, .spec.encryption.networks = true };
	migrate_encryption(&c);
	assert_true(c.spec.encryption.networks && !c.spec.encryption.mode);

	c.level++;
	migrate_encryption(&c);
	assert_true(!c.spec.encryption.networks && md_encrypt_setting(&c) == ALWAYS);
	migrate_encryption(&c);
	assert_int_equal(md_encrypt_setting(&c), ALWAYS);

	c.spec.encryption.mode = UNSET;
	migrate_encryption(&c);
	assert_int_equal(c.spec.encryption.mode, AUTO);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_changes_only_what_it_names),
		cmocka_unit_test(nothing_changes_while_a_manager_is_old),
		cmocka_unit_test(the_old_flag_becomes_always_with_the_level),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
