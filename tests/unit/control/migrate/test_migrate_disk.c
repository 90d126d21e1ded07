/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table of a node's disk: its swarm file, and logs in clear. */
#include <errno.h>

#include "control/meshd/node/state.h"
#include "control/migrate/disk.h"
#include "tests/support/wal_files.h"

static char state_dir[32], keys[48], key_file[64];

/* The fixture's log moves into a state directory. */
static int setup_node(void **state)
{
	setup(state);
	struct fix *f = *state;
	snprintf(state_dir, sizeof(state_dir), "%s", f->dir);
	snprintf(f->dir, sizeof(f->dir), "%s/raft", state_dir);
	snprintf(keys, sizeof(keys), "%s/identity", state_dir);
	snprintf(key_file, sizeof(key_file), "%s/data.key", keys);
	return mkdir(f->dir, 0700) || mkdir(keys, 0700);
}

static int teardown_node(void **state)
{
	teardown(state);
	fs_remove_tree(state_dir);
	return 0;
}

/* ---- the swarm file ---- */

static void a_node_outside_a_swarm_gets_no_files(void **)
{
	SCH_LOCAL(node_state, st);
	assert_int_equal(migrate_disk(state_dir, NULL), 0);
	assert_int_equal(state_load(state_dir, &st, NULL), MESH_E_NOT_FOUND);
	assert_int_equal(access(key_file, F_OK), -1);
}

static void assert_announces(const char *manager, const char *announced)
{
	SCH_LOCAL(node_state, old);
	SCH_LOCAL(node_state, first);
	SCH_LOCAL(node_state, second);
	mesh_id_set(old.node.s, "self");
	old.advertise_addr = xstrdup("192.0.2.1");
	struct wire_manager *m = LIST_ADD(&old.managers);
	mesh_id_set(m->node.s, manager);
	m->addr = xstrdup("192.0.2.9:3000");
	assert_int_equal(state_save(state_dir, &old, NULL), 0);

	assert_false(migrate_disk(state_dir, NULL) || state_load(state_dir, &first, NULL));
	assert_string_equal(first.announced, announced);
	assert_true(first.hello_key.n);
	assert_false(migrate_disk(state_dir, NULL) || state_load(state_dir, &second, NULL));
	assert_true(sch_equal(&node_state_schema, &first, &second));
}

static void a_swarm_file_gets_an_address_and_a_key_once(void **)
{
	assert_announces("self", "192.0.2.9:3000");
	assert_announces("other", "192.0.2.1:2377");
}

/* ---- logs in clear ---- */

/* Converts the disk and loads the key, as a daemon does. */
static void start(struct fix *f)
{
	struct mesh_err err = { 0 };
	shut(f);
	seal_key_free(TAKE(f->key));
	if (migrate_disk(state_dir, &err) || seal_key_load(keys, &(struct bytes){ 0 }, &f->key, &err))
		fail_msg("%s", err.msg);
}

static void clear_log(struct buf *one, struct buf *two)
{
	clear_header(one, CLUSTER, 1, 0);
	clear_record(one, 0, WAL_STATE, 0, 3, 9, 1, false, NULL, 0);
	clear_record(one, 0, WAL_ENTRY, RAFT_COMMAND, 1, 1, 1, true, "clear one", 9);
	clear_record(one, 0, WAL_ENTRY, RAFT_COMMAND, 1, 2, 2, true, "clear two", 9);
	clear_header(two, CLUSTER, 2, 2);
	clear_record(two, 0, WAL_STATE, 0, 4, 7, 3, false, NULL, 0);
	clear_record(two, 0, WAL_ENTRY, RAFT_COMMAND, 4, 3, 3, true, "clear three", 11);
	clear_record(two, 0, WAL_ENTRY, RAFT_COMMAND, 4, 4, 4, true, "clear four", 10);
}

static void spit_log(struct fix *f, const struct buf *one, const struct buf *two, size_t n)
{
	char name[128];
	file_name(f, 1, name);
	spit(name, one->data, one->len);
	file_name(f, 2, name);
	spit(name, two->data, n);
}

static void assert_no_clear(struct fix *f)
{
	char name[256];
	DIR *d = opendir(f->dir);
	for (struct dirent *e; (e = readdir(d));) {
		if (e->d_name[0] == '.')
			continue;
		snprintf(name, sizeof(name), "%s/%s", f->dir, e->d_name);
		struct buf b = slurp(name);
		assert_null(b.len ? memmem(b.data, b.len, "clear", 5) : NULL);
		buf_fini(&b);
	}
	closedir(d);
}

/*
 * An unsealed log whose last segment ends anywhere: all entries that the earlier version would read are there, sealed,
 * and writing continues.
 */
static void test_clear_log_is_sealed(void **state)
{
	static const char *const kept[] = { "1.1:clear one 2.1:clear two",
		                            "1.1:clear one 2.1:clear two 3.4:clear three",
		                            "1.1:clear one 2.1:clear two 3.4:clear three 4.4:clear four" };
	struct fix *f = *state;
	struct buf one = { 0 }, two = { 0 };
	clear_log(&one, &two);
	size_t third = WAL_CLEAR_HEADER_BYTES + 2 * WAL_RECORD_BYTES + 16;
	for (size_t n = 0; n <= two.len; n += n + 8 < two.len ? 8 : 1) {
		assert_true(!unlink(key_file) || errno == ENOENT);
		spit_log(f, &one, &two, n);
		for (int again = 0; again < 2; again++) {
			start(f);
			reopen(f);
			assert_string_equal(text_of(&f->c), kept[(n >= third) + (n == two.len)]);
			assert_int_equal(f->c.term, n >= third ? 4 : 3);
			assert_int_equal(f->c.vote, n >= third ? 7 : 9);
			assert_no_clear(f);
		}
		uint64_t next = f->c.entries.len + 1;
		put(f, next, 4, "more");
		state_put(f, 5, 1);
		reopen(f);
		assert_int_equal(f->c.entries.len, next);
		assert_int_equal(f->c.term, 5);
		shut(f);
	}
	buf_fini(&one);
	buf_fini(&two);
}

/* A directory in the place of a temporary file makes the write fail, at each file in turn. */
static void test_sealing_is_interrupted(void **state)
{
	struct fix *f = *state;
	CLEAN_BUF struct buf one = { 0 }, two = { 0 }, snap = { 0 };
	struct wal_snapshot s = snap_of(2, 1, "clear state");
	char names[3][128];
	clear_log(&one, &two);
	clear_snapshot(&snap, &s, CLUSTER);
	buf_fini(&s.data);
	file_name(f, 1, names[0]);
	file_name(f, 2, names[1]);
	snprintf(names[2], sizeof(names[2]), "%s/snap-%016x.snap", f->dir, 2);

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEAN_FREE char *obstacle = xasprintf("%s.tmp", names[i]);
		assert_true(!unlink(key_file) || errno == ENOENT);
		spit_log(f, &one, &two, two.len);
		spit(names[2], snap.data, snap.len);
		assert_int_equal(mkdir(obstacle, 0700), 0);
		assert_int_not_equal(migrate_disk(state_dir, NULL), 0);
		assert_int_equal(rmdir(obstacle), 0);

		start(f);
		reopen(f);
		assert_no_clear(f);
		assert_string_equal(buf_str(&f->c.snap.data), "clear state");
		assert_string_equal(text_of(&f->c), "3.4:clear three 4.4:clear four");
	}
}

/* Once the log is sealed, a file in clear is refused, even with correct checksums. */
static void test_clear_after_sealed(void **state)
{
	struct fix *f = *state;
	CLEAN_BUF struct buf one = { 0 }, two = { 0 };
	struct mesh_err err = { 0 };
	clear_log(&one, &two);
	spit_log(f, &one, &two, two.len);
	start(f);

	spit_log(f, &one, &two, two.len);
	start(f);
	assert_int_equal(try_open(f, &err), MESH_E_CORRUPT);
	assert_non_null(strstr(err.msg, "in clear"));
}

static void test_damage_is_left_to_the_log(void **state)
{
	struct fix *f = *state;
	CLEAN_BUF struct buf one = { 0 }, two = { 0 };
	struct mesh_err err = { 0 };
	clear_log(&one, &two);
	one.data[one.len - 12] ^= 1;
	spit_log(f, &one, &two, two.len);
	start(f);
	assert_int_equal(try_open(f, &err), MESH_E_CORRUPT);
}

int main(void)
{
#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup_node, teardown_node)
	const struct CMUnitTest tests[] = {
		TEST(a_node_outside_a_swarm_gets_no_files),
		TEST(a_swarm_file_gets_an_address_and_a_key_once),
		TEST(test_clear_log_is_sealed),
		TEST(test_sealing_is_interrupted),
		TEST(test_clear_after_sealed),
		TEST(test_damage_is_left_to_the_log),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
