/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of the log: one in a directory of its own, and its files. All functions are static. */
#pragma once

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/manager/raft/crc32c.h"
#include "control/manager/raft/wal_impl.h"
#include "tests/support/test.h"
#include "tests/support/wal_clear.h"

#define WAL_UNUSED __attribute__((unused))
#define CLUSTER 42
#define BOX(n) (((n) + SEAL_BYTES + 7) / 8 * 8) /* bytes that a payload of n bytes takes */

struct fix {
	char dir[64];
	struct wal *w;
	struct wal_content c;
	struct seal_key *key;
};

WAL_UNUSED static int setup(void **state)
{
	struct fix *f = XNEW(struct fix);
	log_set_level((enum log_level)(LOG_ERROR_ + 1));
	snprintf(f->dir, sizeof(f->dir), "/tmp/mesh-wal-XXXXXX");
	assert_non_null(mkdtemp(f->dir));
	f->key = seal_key_of(1);
	*state = f;
	return 0;
}

WAL_UNUSED static void shut(struct fix *f)
{
	wal_close(f->w);
	f->w = NULL;
	wal_content_fini(&f->c);
	f->c = (struct wal_content){ 0 };
}

WAL_UNUSED static int teardown(void **state)
{
	struct fix *f = *state;
	wal_test_space = -1;
	shut(f);
	fs_remove_tree(f->dir);
	seal_key_free(f->key);
	free(f);
	return 0;
}

WAL_UNUSED static int try_open(struct fix *f, struct mesh_err *err)
{
	shut(f);
	return wal_open(f->dir, CLUSTER, f->key, &f->w, &f->c, err);
}

WAL_UNUSED static void reopen(struct fix *f)
{
	struct mesh_err err = { 0 };
	if (try_open(f, &err))
		fail_msg("%s", err.msg);
}

WAL_UNUSED static void add(struct wal_batch *b, uint64_t index, uint64_t term, const char *text)
{
	struct raft_entry *e = raft_entry_new(index, term, RAFT_COMMAND, text, strlen(text));
	wal_batch_entry(b, e);
	raft_entry_unref(e);
}

WAL_UNUSED static void write_batch(struct fix *f, struct wal_batch *b)
{
	struct mesh_err err = { 0 };
	int rc = wal_write(f->w, b, &err);
	wal_batch_fini(b);
	if (rc)
		fail_msg("%s", err.msg);
}

WAL_UNUSED static void put(struct fix *f, uint64_t index, uint64_t term, const char *text)
{
	struct wal_batch b = { 0 };
	add(&b, index, term, text);
	write_batch(f, &b);
}

WAL_UNUSED static void state_put(struct fix *f, uint64_t term, uint64_t vote)
{
	struct wal_batch b = { 0 };
	wal_batch_state(&b, term, vote);
	write_batch(f, &b);
}

/* The entries as text: "1.1:a 2.1:b" (index, term, data). */
WAL_UNUSED static const char *text_of(const struct wal_content *c)
{
	static char out[4096];
	size_t at = 0;
	out[0] = 0;
	for (size_t i = 0; i < c->entries.len; i++) {
		const struct raft_entry *e = c->entries.data[i];
		at += (size_t)snprintf(out + at, sizeof(out) - at, "%s%llu.%llu:%.*s", i ? " " : "",
		                       (unsigned long long)e->index, (unsigned long long)e->term, (int)e->n, e->p);
	}
	return out;
}

WAL_UNUSED static void file_name(struct fix *f, unsigned number, char out[128])
{
	snprintf(out, 128, "%s/wal-%016x.log", f->dir, number);
}

WAL_UNUSED static struct buf slurp(const char *path)
{
	struct buf b = { 0 };
	FILE *in = fopen(path, "re");
	assert_non_null(in);
	for (size_t n; (n = fread(buf_reserve(&b, 65536), 1, 65536, in)) > 0;)
		b.len += n;
	fclose(in);
	return b;
}

WAL_UNUSED static void spit(const char *path, const void *p, size_t n)
{
	FILE *out = fopen(path, "we");
	assert_non_null(out);
	assert_int_equal(fwrite(p, 1, n, out), n);
	assert_int_equal(fclose(out), 0);
}

WAL_UNUSED static unsigned count_files(struct fix *f, const char *suffix)
{
	DIR *d = opendir(f->dir);
	unsigned n = 0;
	for (struct dirent *e; (e = readdir(d));)
		n += strlen(e->d_name) > strlen(suffix) &&
		     strcmp(e->d_name + strlen(e->d_name) - strlen(suffix), suffix) == 0;
	closedir(d);
	return n;
}

/* A log of four batches, without the unused end of the file. bounds: the end of each batch. */
WAL_UNUSED static struct buf four_batches(struct fix *f, size_t bounds[4])
{
	char name[128];
	reopen(f);
	state_put(f, 5, 1);
	bounds[0] = WAL_HEADER_BYTES + 2 * (WAL_RECORD_BYTES + BOX(0));
	put(f, 1, 1, "first");
	bounds[1] = bounds[0] + WAL_RECORD_BYTES + BOX(5);
	struct wal_batch b = { 0 };
	add(&b, 2, 1, "second");
	add(&b, 3, 1, "2b");
	write_batch(f, &b);
	bounds[2] = bounds[1] + 2 * (WAL_RECORD_BYTES + BOX(6));
	add(&b, 4, 1, "third");
	add(&b, 5, 1, "3b");
	add(&b, 6, 1, "3c");
	write_batch(f, &b);
	bounds[3] = bounds[2] + 3 * (WAL_RECORD_BYTES + BOX(5));
	shut(f);
	file_name(f, 1, name);
	return slurp(name);
}

WAL_UNUSED static struct wal_snapshot snap_of(uint64_t index, uint64_t term, const char *text)
{
	struct wal_snapshot s = { .index = index, .term = term, .conf = { .n = 1, .m = { { 7, true } } } };
	buf_puts(&s.data, text);
	return s;
}

WAL_UNUSED static void snap_put(struct fix *f, uint64_t index, uint64_t term, const char *text)
{
	struct mesh_err err = { 0 };
	struct wal_snapshot s = snap_of(index, term, text);
	if (wal_snapshot_write(f->w, &s, &err))
		fail_msg("%s", err.msg);
	buf_fini(&s.data);
}

WAL_UNUSED static const struct wal_file *file_of(struct fix *f, const struct buf *b, size_t n)
{
	static struct wal_file file;
	file = (struct wal_file){ "s", b->data, n, CLUSTER, f->key };
	return &file;
}

#define T(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)
