/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Bans in the store, and what a node makes of the lists that it gets. */
#include "control/features/policy/bans.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/raft/raft.h"
#include "control/model/objects/bans.h"
#include "dataplane/drivers/nft/rules.h"
#include "tests/support/orch_world.h"
#include "tests/support/test.h"

/* words: separated by spaces. */
static struct str_list list_of(const char *words)
{
	struct str_list l = { 0 };
	CLEAN_FREE char *copy = xstrdup(words);
	for (char *rest = copy, *word; (word = strsep(&rest, " "));)
		strs_add(&l, word);
	return l;
}

static int ban(struct world *w, const char *words, int64_t until, struct mesh_err *err)
{
	struct str_list l = list_of(words);
	struct store_tx *tx = store_tx_new(w->s, w->now);
	int rc = bans_add(tx, &l, until, err);
	strs_clear(&l);
	if (rc)
		store_tx_free(tx);
	return rc ? rc : world_commit(w, tx);
}

/* Returns how many of them were not banned. */
static size_t unban(struct world *w, const char *words)
{
	struct str_list l = list_of(words), missing = { 0 };
	struct store_tx *tx = store_tx_new(w->s, w->now);
	assert_int_equal(bans_remove(tx, &l, &missing, NULL), 0);
	assert_int_equal(world_commit(w, tx), 0);
	size_t n = missing.n;
	strs_clear(&l);
	strs_clear(&missing);
	return n;
}

static size_t banned(const struct world *w)
{
	size_t n = 0;
	STORE_EACH(w->s, STORE_BANS, struct md_bans, l)
		n += l->bans.n;
	return n;
}

static void each_ban_has_one_spelling(void **)
{
	static const char *const rows[][2] = {
		{ "192.0.2.7/32", "192.0.2.7" },
		{ "::ffff:192.0.2.7", "192.0.2.7" },
		{ "::ffff:10.0.0.0/104", "10.0.0.0/8" },
		{ "2001:DB8:0::0/64", "2001:db8::/64" },
		{ "0.0.0.0/0", "0.0.0.0/0" },
		{ "2000::/3", "2000::/3" },
	};
	static const char *const wrong[][2] = {
		{ "example.com", "no address" },       { "", "no address" },   { "192.0.2.0/33", "no address" },
		{ "192.0.2.7/24", "is 192.0.2.0/24" }, { "::/0", "2000::/3" },
	};
	struct ban b;
	char text[BAN_TEXT_MAX];
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_int_equal(ban_parse(rows[i][0], &b, NULL), 0);
		assert_string_equal(ban_format(&b, text), rows[i][1]);
	}
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		struct mesh_err err = { 0 };
		assert_int_equal(ban_parse(wrong[i][0], &b, &err), MESH_E_INVALID);
		assert_non_null(strstr(err.msg, wrong[i][1]));
	}
}

static void bans_end_in_time_under_any_leader(void **)
{
	struct world w;
	world_open(&w, 1);
	int64_t first = w.now + 60 * NS_PER_SEC, second = first + 60 * NS_PER_SEC;
	assert_int_equal(ban(&w, "192.0.2.1 192.0.2.2 192.0.2.3", first, NULL), 0);
	assert_int_equal(ban(&w, "192.0.2.2/32", second - 1, NULL), 0);
	assert_int_equal(ban(&w, "192.0.2.3", 0, NULL), 0);
	assert_int_equal(ban(&w, "192.0.2.4 nobody", 0, NULL), MESH_E_INVALID);
	world_settle(&w);
	assert_int_equal(banned(&w), 3);
	assert_int_equal(w.wake, first);
	w.now = first;
	world_settle(&w);
	assert_int_equal(banned(&w), 2);
	world_new_leader(&w);
	world_settle(&w);
	assert_int_equal(w.wake, second);
	w.now = second;
	world_settle(&w);
	assert_int_equal(w.wake, INT64_MAX);
	assert_int_equal(unban(&w, "192.0.2.2 192.0.2.3"), 1);
	assert_int_equal(banned(&w), 0);
	world_close(&w);
}

static void the_most_bans_fit_one_entry_of_the_log(void **)
{
	struct world w;
	struct str_list l = { 0 };
	struct buf cmd = { 0 };
	world_open(&w, 1);
	l.v = xcalloc(BANS_MAX, sizeof(*l.v)); /* AddressSanitizer would copy the list for each strs_add */
	for (unsigned i = 0; i < BANS_MAX; i++)
		l.v[l.n++] = xasprintf("2001:1db8:1111:1111:1111:%x:%x:1110/127", 0x1000 + i / 256, 0x1000 + i % 256);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	assert_int_equal(bans_add(tx, &l, INT64_MAX / 2, NULL), 0);
	store_tx_encode(tx, &cmd);
	assert_in_range(cmd.len, 1, RAFT_ENTRY_BYTES_MAX);
	assert_int_equal(world_commit(&w, tx), 0);
	STORE_EACH(w.s, STORE_BANS, struct md_bans, list)
		assert_in_range(list->bans.n, 1, 2 * BANS_MAX / BAN_LISTS);
	assert_int_equal(ban(&w, "192.0.2.1", 0, NULL), MESH_E_EXHAUSTED);
	assert_int_equal(ban(&w, l.v[0], 0, NULL), 0);
	buf_fini(&cmd);
	strs_clear(&l);
	world_close(&w);
}

/* Sends all lists to a node, and compares the transaction of its table ip. */
static void sends(const struct world *w, struct desired *node, const char *want)
{
	struct dp_delta *delta = XNEW(struct dp_delta);
	struct buf text = { 0 };
	delta->snapshot = !node->whole;
	STORE_EACH(w->s, STORE_BANS, struct md_bans, l) {
		char key[WORLD_KEY_MAX];
		struct dp_change *c = LIST_ADD(&delta->changes);
		world_key(key, 'b', l->meta.id, NULL);
		if (!world_object(w->s, key, WORLD_NODE_UP, c))
			world_removal(key, c);
	}
	desired_apply(node, delta);
	rules_bans_text("t", false, &node->bans, node->bans.all, &text);
	bans_settled(&node->bans, true);
	char *chain = strstr(buf_str(&text), "add chain");
	if (chain)
		*chain = '\0';
	assert_string_equal(buf_str(&text), want);
	buf_fini(&text);
}

static void a_node_changes_only_what_differs(void **)
{
	struct world w;
	struct desired node = { 0 };
	world_open(&w, 1);
	assert_int_equal(ban(&w, "192.0.2.1 2001:db8::1 10.1.0.0/16", 0, NULL), 0);
	sends(&w, &node,
	      "flush set t banned_ranges\nadd element t banned_ranges { 10.1.0.0/16 }\n"
	      "flush set t banned\nadd element t banned { 192.0.2.1 }\n");
	sends(&w, &node, "");
	assert_int_equal(ban(&w, "192.0.2.1 192.0.2.2 2001:db8::2", 0, NULL), 0);
	sends(&w, &node, "add element t banned { 192.0.2.2 }\n");
	assert_int_equal(unban(&w, "192.0.2.1"), 0);
	sends(&w, &node, "delete element t banned { 192.0.2.1 }\n");
	assert_int_equal(ban(&w, "10.0.0.0/8 10.0.0.0/24 11.0.0.0/24", 0, NULL), 0);
	sends(&w, &node, "flush set t banned_ranges\nadd element t banned_ranges { 10.0.0.0/8, 11.0.0.0/24 }\n");
	assert_int_equal(unban(&w, "10.0.0.0/8 11.0.0.0/24"), 0);
	sends(&w, &node, "flush set t banned_ranges\nadd element t banned_ranges { 10.0.0.0/24, 10.1.0.0/16 }\n");
	desired_fini(&node);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_ban_has_one_spelling),
		cmocka_unit_test(bans_end_in_time_under_any_leader),
		cmocka_unit_test(the_most_bans_fit_one_entry_of_the_log),
		cmocka_unit_test(a_node_changes_only_what_differs),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
