/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A swarm that goes on from one manager's copy: what the store says then, and the log it begins with. */
#include <unistd.h>
#include <stdio.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/manager/swarm/recovery.h"
#include "control/manager/raft/seed.h"
#include "control/manager/raft/wal.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "tests/support/commit.h"
#include "tests/support/test.h"

static struct mesh_rng rng;

static void add_node(struct store_tx *tx, const char *id, int role, uint64_t member)
{
	struct md_node *n = store_tx_create(tx, STORE_NODE, id);
	n->spec.role = role;
	if (!member)
		return;
	n->manager = XNEW(struct md_manager_status);
	n->manager->raft_id = member;
	n->manager->leader = member == 1;
}

static void the_others_become_workers(void **)
{
	struct store *s = store_new();
	struct store_tx *tx = store_tx_new(s, 1);
	(void)store_tx_create(tx, STORE_CLUSTER, "swarm");
	add_node(tx, "a", MD_ROLE_MANAGER, 1);
	add_node(tx, "b", MD_ROLE_MANAGER, 22);
	add_node(tx, "c", MD_ROLE_MANAGER, 0); /* promoted, and no member yet */
	add_node(tx, "d", MD_ROLE_WORKER, 0);
	commit_tx(s, tx);
	assert_false(alone_is(s, "b"));
	uint64_t before = ((const struct md_node *)store_get(s, STORE_NODE, "d"))->meta.rev;

	tx = store_tx_new(s, 2);
	alone_begin(tx, &(struct alone){ "b", 22, "10.0.0.2:2377" }, &rng);
	commit_tx(s, tx);
	assert_true(alone_is(s, "b"));
	const struct md_node *b = store_get(s, STORE_NODE, "b");
	assert_int_equal(b->spec.role, MD_ROLE_MANAGER);
	assert_true(b->manager->leader);
	assert_int_equal(b->manager->raft_id, 22);
	assert_string_equal(b->manager->addr, "10.0.0.2:2377");
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n != b) {
			assert_int_equal(n->spec.role, MD_ROLE_WORKER);
			assert_null(n->manager);
		}
	assert_int_equal(((const struct md_node *)store_get(s, STORE_NODE, "d"))->meta.rev, before);
	assert_int_equal(store_cluster(s)->epochs.n, 1);
	store_free(s);
}

static void demoting_changes_roles_only(void **)
{
	struct store *s = store_new();
	struct store_tx *tx = store_tx_new(s, 1);
	add_node(tx, "a", MD_ROLE_MANAGER, 1);
	add_node(tx, "b", MD_ROLE_MANAGER, 22);
	commit_tx(s, tx);
	tx = store_tx_new(s, 2);
	alone_demote(tx, "a");
	assert_int_equal(store_tx_changes(tx), 1);
	commit_tx(s, tx);
	assert_int_equal(((const struct md_node *)store_get(s, STORE_NODE, "b"))->spec.role, MD_ROLE_WORKER);
	assert_false(alone_is(s, "a")); /* until it is no member of Raft any more */
	store_free(s);
}

static void epochs_are_compared(void **)
{
	char texts[] = "x\0y\0z", *xs[] = { texts }, *ys[] = { texts, texts + 2 }, *zs[] = { texts, texts + 4 };
	struct str_list none = { 0 }, x = { xs, 1 }, xy = { ys, 2 }, xz = { zs, 2 };
	assert_int_equal(epoch_compare(&none, &none), EPOCH_SAME);
	assert_int_equal(epoch_compare(&xy, &xy), EPOCH_SAME);
	assert_int_equal(epoch_compare(&none, &x), EPOCH_LATER);
	assert_int_equal(epoch_compare(&xy, &x), EPOCH_FORMER);
	assert_int_equal(epoch_compare(&xy, &none), EPOCH_FORMER);
	assert_int_equal(epoch_compare(&xy, &xz), EPOCH_APART);
}

/* ---- the log ---- */

static char dir[64];
static struct seal_key *key;

static int begin(void **)
{
	log_set_level(LOG_ERROR_);
	key = seal_key_of(7);
	snprintf(dir, sizeof(dir), "/tmp/mesh-seed-XXXXXX");
	return mkdtemp(dir) ? 0 : -1;
}

static int end(void **)
{
	seal_key_free(key);
	fs_remove_tree(dir);
	return access(dir, F_OK) == 0 ? -1 : 0;
}

static struct wal *open_log(struct wal_content *c)
{
	struct mesh_err err = { 0 };
	struct wal *w = NULL;
	if (wal_open(dir, 42, key, &w, c, &err))
		fail_msg("%s", err.msg);
	return w;
}

static void put(struct wal *w, uint64_t index, uint64_t term, enum raft_entry_type type, const char *text)
{
	struct wal_batch b = { 0 };
	struct raft_entry *e = raft_entry_new(index, term, type, text, strlen(text));
	wal_batch_state(&b, term, 0);
	wal_batch_entry(&b, e);
	raft_entry_unref(e);
	assert_int_equal(wal_write(w, &b, NULL), 0);
	wal_batch_fini(&b);
}

static int take_snapshot(void *arg, const void *p, size_t n, struct mesh_err *)
{
	buf_clear(arg);
	buf_put(arg, p, n);
	return 0;
}

static int take_command(void *arg, uint64_t, const void *p, size_t n, struct mesh_err *err)
{
	buf_put(arg, p, n);
	return n == 3 ? mesh_fail(err, MESH_E_CONFLICT, "refused") : 0;
}

static struct raft_seed *open_seed(struct buf *text)
{
	struct raft_seed_config c = {
		.dir = dir, .cluster = 42, .key = key, .restore = take_snapshot, .apply = take_command, .arg = text
	};
	struct mesh_err err = { 0 };
	struct raft_seed *s = NULL;
	if (raft_seed_open(&c, &s, &err))
		fail_msg("%s", err.msg);
	return s;
}

static void a_log_begins_anew(void **)
{
	struct wal_content c;
	struct buf text = { 0 }, data = { 0 };
	struct wal *w = open_log(&c);
	put(w, 1, 1, RAFT_NOOP, "");
	put(w, 2, 3, RAFT_COMMAND, "a");
	put(w, 3, 3, RAFT_COMMAND, "bad"); /* refused as it was then, and no error */
	put(w, 4, 3, RAFT_COMMAND, "c");
	wal_close(w);
	struct raft_seed *s = open_seed(&text);
	assert_string_equal(buf_str(&text), "abadc");
	assert_int_equal(raft_seed_index(s), 4);
	buf_puts(&data, "all");
	assert_int_equal(raft_seed_write(s, 22, 0, 0, &data, NULL), 0);
	raft_seed_close(s);

	w = open_log(&c);
	assert_int_equal(c.snap.index, 4);
	assert_int_equal(c.snap.term, 4);
	assert_int_equal(c.snap.conf.n, 1);
	assert_int_equal(c.snap.conf.m[0].id, 22);
	assert_true(c.snap.conf.m[0].voter);
	assert_int_equal(c.entries.len, 0);
	wal_content_fini(&c);
	put(w, 5, 5, RAFT_COMMAND, "d");
	wal_close(w);
	s = open_seed(&text);
	assert_string_equal(buf_str(&text), "alld");
	raft_seed_close(s);
	buf_fini(&text);
}

/* The power goes between the snapshot and the log's reset: what follows is read all the same. */
static void a_crash_leaves_a_log_that_goes_on(void **)
{
	struct wal_content c;
	struct buf text = { 0 };
	struct wal *w = open_log(&c);
	put(w, 1, 1, RAFT_COMMAND, "a");
	put(w, 2, 1, RAFT_COMMAND, "b");
	struct wal_snapshot snap = { .index = 2, .term = 2, .conf = { .n = 1, .m = { { 22, true } } } };
	buf_puts(&snap.data, "all");
	assert_int_equal(wal_snapshot_write(w, &snap, NULL), 0);
	buf_fini(&snap.data);
	wal_close(w);
	w = open_log(&c);
	assert_int_equal(c.entries.len, 0);
	wal_content_fini(&c);
	put(w, 3, 3, RAFT_COMMAND, "d");
	wal_close(w);
	struct raft_seed *s = open_seed(&text);
	assert_string_equal(buf_str(&text), "alld");
	raft_seed_close(s);
	buf_fini(&text);
}

static void an_empty_directory_gets_a_log(void **)
{
	struct wal_content c;
	struct buf text = { 0 }, data = { 0 };
	struct raft_seed *s = open_seed(&text);
	assert_int_equal(raft_seed_index(s), 0);
	buf_puts(&data, "all");
	assert_int_equal(raft_seed_write(s, 22, 1000, 8, &data, NULL), 0);
	raft_seed_close(s);
	struct wal *w = open_log(&c);
	assert_int_equal(c.snap.index, 1000);
	assert_int_equal(c.snap.term, 9);
	assert_int_equal(c.term, 9);
	wal_content_fini(&c);
	wal_close(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_others_become_workers),
		cmocka_unit_test(demoting_changes_roles_only),
		cmocka_unit_test(epochs_are_compared),
		cmocka_unit_test_setup_teardown(a_log_begins_anew, begin, end),
		cmocka_unit_test_setup_teardown(a_crash_leaves_a_log_that_goes_on, begin, end),
		cmocka_unit_test_setup_teardown(an_empty_directory_gets_a_log, begin, end),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
