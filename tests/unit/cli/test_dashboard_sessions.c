/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Links and sessions of the dashboard over time, and the tickets of a cluster's users. */
#include "tests/support/test.h"
#include "cli/dashboard/sessions.c"
#include "control/api/access/ticket.h"
#include "control/model/objects/cluster.h"

static void a_browsers_link_is_for_its_user_and_for_a_while(void **)
{
	struct sessions *s = sessions_new();
	char own[SECRET_TEXT], late[SECRET_TEXT], printed[SECRET_TEXT];
	sessions_invite(s, 1000, 0, own);
	sessions_invite(s, 1000, 0, late);
	sessions_invite(s, ANY_UID, 0, printed);
	assert_false(sessions_use_code(s, own, 1001, 1));
	assert_false(sessions_use_code(s, own, ANY_UID, 1));
	assert_true(sessions_use_code(s, own, 1000, 1));
	assert_false(sessions_use_code(s, own, 1000, 1));
	assert_false(sessions_use_code(s, late, 1000, LINK_NS + 1));
	assert_false(sessions_use_code(s, "", 0, 1));
	assert_true(sessions_use_code(s, printed, 1001, 100 * LINK_NS));
	sessions_free(s);
}

static bool not_bob(void *, const char *ticket)
{
	return !streq(ticket, "of bob");
}

static void sessions_end_with_their_user_or_their_time(void **)
{
	struct session anna = { .user = "anna", .ticket = "of anna" }, bob = { .user = "bob", .ticket = "of bob" };
	struct session first = bob, local = { 0 }, found;
	struct sessions *s = sessions_new();
	sessions_open(s, &local, 0);
	sessions_open(s, &anna, 0);
	sessions_open(s, &first, 0);
	for (int i = 0; i < SESSIONS_OF_USER; i++)
		sessions_open(s, &bob, 0);
	assert_false(sessions_alive(s, &first));
	assert_true(sessions_alive(s, &anna) && sessions_alive(s, &bob));
	assert_false(sessions_find(s, anna.cookie, bob.token, &found));
	for (int i = 0; i < SESSION_STREAMS; i++)
		assert_true(sessions_stream_begin(s, &bob));
	assert_false(sessions_stream_begin(s, &bob));
	sessions_stream_end(s, &bob);
	assert_true(sessions_stream_begin(s, &bob) && sessions_stream_begin(s, &anna));
	sessions_review(s, SESSION_NS, not_bob, NULL);
	assert_true(sessions_alive(s, &anna) && !sessions_alive(s, &bob));
	sessions_review(s, SESSION_NS + 1, not_bob, NULL);
	assert_true(sessions_alive(s, &local) && !sessions_alive(s, &anna));
	sessions_free(s);
}

static int check(const struct md_cluster *c, const char *text, int64_t now)
{
	struct ticket t = { 0 };
	int rc = ticket_check(c, text, now, &t, NULL), read_only = t.read_only;
	ticket_clear(&t);
	return rc ? rc : read_only;
}

static void a_ticket_lasts_as_long_as_its_users_certificate(void **)
{
	char name[] = "guest", address[] = "https://a:1";
	uint8_t root[] = "root", key[] = "key";
	struct md_user guest = { .name = name, .read_only = true, .expires_at = 100, .key = { key, 3 } };
	struct md_cluster c = { .root_key = { root, 4 }, .users = { &guest, 1 } };
	CLEAN_FREE char *text = NULL;
	assert_int_equal(ticket_sign(&c, &(struct ticket){ .dashboard = address, .user = name }, &text, NULL), 0);
	assert_int_equal(check(&c, text, 99), true);
	assert_int_equal(check(&c, text, 100), MESH_E_UNAUTHORIZED);
	for (char *p = text; *p; p++) {
		*p ^= 1;
		assert_int_equal(check(&c, text, 0), MESH_E_UNAUTHORIZED);
		*p ^= 1;
	}
	uint8_t *const changed[] = { root, key, (uint8_t *)name, (uint8_t *)&guest.read_only,
		                     (uint8_t *)&guest.old_root };
	for (size_t i = 0; i < ARRAY_SIZE(changed); i++) {
		*changed[i] ^= 1;
		assert_int_equal(check(&c, text, 0), MESH_E_UNAUTHORIZED);
		*changed[i] ^= 1;
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_browsers_link_is_for_its_user_and_for_a_while),
		cmocka_unit_test(sessions_end_with_their_user_or_their_time),
		cmocka_unit_test(a_ticket_lasts_as_long_as_its_users_certificate),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
