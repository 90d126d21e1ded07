/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder_digest.h"

#include <fcntl.h>
#include <fts.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/os/io.h"
#include "control/agent/volume/folder.h"

#define ENTRIES_MAX 20000
#define FILE_BYTES_MAX (64 << 10)
#define TREE_BYTES_MAX (16 << 20)

struct digest {
	uint64_t value;
	size_t bytes_left;
};

static void add_bytes(struct digest *d, const void *p, size_t n)
{
	const uint64_t pair[] = { d->value, hash64(p, n) };
	d->value = hash64(pair, sizeof(pair));
}

static void add_file(struct digest *d, const FTSENT *e, const char *name)
{
	int64_t size = e->fts_statp->st_size;
	add_bytes(d, name, strlen(name));
	add_bytes(d, &size, sizeof(size));
	if (!d->bytes_left)
		return;

	CLEAN_CLOSE int fd = open(e->fts_path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	CLEAN_FREE char *bytes = xcalloc(1, FILE_BYTES_MAX);
	ssize_t n = fd < 0 ? 0 : read(fd, bytes, MIN(d->bytes_left, FILE_BYTES_MAX));
	if (n <= 0)
		return;

	add_bytes(d, bytes, (size_t)n);
	d->bytes_left -= (size_t)n;
}

static int by_name(const FTSENT **a, const FTSENT **b)
{
	return strcmp((*a)->fts_name, (*b)->fts_name);
}

uint64_t folder_digest(const char *path)
{
	struct digest d = { .bytes_left = TREE_BYTES_MAX };
	CLEAN_FREE char *top = realpath(path, NULL); /* The path may be a symbolic link. */
	char *paths[] = { top, NULL };
	FTS *tree = top ? fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, by_name) : NULL;
	if (!tree)
		return 1;

	FTSENT *e;
	for (size_t n = 0; n < ENTRIES_MAX && (e = fts_read(tree)); n++) {
		bool is_left_out = streq(e->fts_name, ".git") || folder_entry_is_no_data(e->fts_name);
		bool is_cache = e->fts_info == FTS_D && folder_is_cache(e->fts_path);
		if (is_cache || (e->fts_level > 0 && is_left_out))
			(void)fts_set(tree, e, FTS_SKIP); /* It fails only for an unknown instruction. */
		else if (e->fts_info == FTS_F)
			add_file(&d, e, e->fts_path + strlen(top));
	}

	(void)fts_close(tree);    /* It was only read. */
	return d.value >> 11 | 1; /* A number in JSON has 53 bits. */
}
