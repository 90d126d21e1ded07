/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/manifest.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/io.h"

#define MANIFEST_MAX (16 << 20)

void manifest_parse(const char *text, size_t n, struct map *out)
{
	for (const char *end; (end = memchr(text, '\0', n)); n -= (size_t)(end + 1 - text), text = end + 1) {
		struct manifest_entry e;
		int used = 0;
		if (sscanf(text, "%16" SCNx64 " %18" SCNd64 " %18" SCNd64 "%n", &e.hash, &e.size, &e.mtime, &used) != 3)
			continue;
		if (text[used] == ' ')
			free(map_put(out, text + used + 1, xmemdup(&e, sizeof(e))));
	}
}

/* A task may have put a FIFO or a device there, so the file is opened only after a look at it. */
void manifest_read_at(int folder, const char *name, struct map *out)
{
	struct stat st;
	if (fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISREG(st.st_mode) || st.st_size > MANIFEST_MAX)
		return;

	CLEAN_CLOSE int fd = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	CLEAN_FREE char *text = xcalloc((size_t)st.st_size + 1, 1);
	ssize_t n = fd < 0 ? -1 : pread(fd, text, (size_t)st.st_size, 0);
	if (n > 0)
		manifest_parse(text, (size_t)n, out);
}

void manifest_read(int folder, struct map *out)
{
	manifest_read_at(folder, MANIFEST_NAME, out);
}

char *manifest_beside(const char *file)
{
	const char *name = basename(file);
	return xasprintf("%.*s" MANIFEST_NAME ".%s", (int)(name - file), file, name);
}

void manifest_put(struct buf *list, const char *path, const struct manifest_entry *e)
{
	buf_printf(list, "%016" PRIx64 " %" PRId64 " %" PRId64 " %s", e->hash, e->size, e->mtime, path);
	buf_put_u8(list, 0);
}

/* A release's files have whole seconds, so the nanoseconds show a write in the second of the release. */
bool manifest_matches(const struct manifest_entry *e, const struct stat *st)
{
	if (!e || S_ISDIR(st->st_mode))
		return false;
	return st->st_size == e->size && st->st_mtim.tv_sec == e->mtime && !st->st_mtim.tv_nsec;
}
