/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/image/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "control/helpers/layer/layer.h"

#define MAX_MEMBERS 100000
#define MAX_TEXT (4 << 20)
#define MAX_LINKS 8

void archive_clear(struct archive *b)
{
	for (size_t i = 0; i < b->n; i++) {
		free(b->v[i].name);
		free(b->v[i].link);
	}
	free(b->v);
	free(b->path);
	*b = (struct archive){ 0 };
}

/* Strips "./" at the beginning and "/" at the end. */
static char *plain(const char *name)
{
	while (starts_with(name, "./"))
		name += 2;
	size_t n = strlen(name);
	while (n && name[n - 1] == '/')
		n--;
	return xstrndup(name, n);
}

/* Resolves the target of a symbolic link: in "y/name", "../x/layer.tar" is "x/layer.tar". */
static char *beside(const char *name, const char *link)
{
	const char *slash = strrchr(name, '/');
	size_t dir = slash ? (size_t)(slash - name) : 0;
	while (starts_with(link, "../")) {
		while (dir && name[--dir] != '/')
			;
		link += 3;
	}
	return dir ? xasprintf("%.*s/%s", (int)dir, name, link) : plain(link);
}

int archive_read_list(struct archive *b, const char *list, size_t n, struct mesh_err *err)
{
	for (const char *p = list, *end = list + n; p < end;) {
		const char *name = memchr(p, 0, (size_t)(end - p));
		const char *link = name ? memchr(name + 1, 0, (size_t)(end - name - 1)) : NULL;
		const char *next = link ? memchr(link + 1, 0, (size_t)(end - link - 1)) : NULL;
		struct archive_member m = { 0 };
		long long offset, size;
		if (!next || b->n == MAX_MEMBERS || sscanf(p, "%c %lld %lld", &m.type, &offset, &size) != 3)
			return mesh_fail(err, MESH_E_INVALID, "the archive has too many members");
		m.offset = offset;
		m.size = size;
		m.name = plain(name + 1);
		m.link = m.type == '2' ? beside(m.name, link + 1) : m.type == '1' ? plain(link + 1) : NULL;
		if (!(b->n & (b->n - 1))) /* n is 0 or a power of two: v is full */
			b->v = xrealloc(b->v, (b->n ? 2 * b->n : 1) * sizeof(*b->v));
		b->v[b->n++] = m;
		p = next + 1;
	}
	return 0;
}

static const struct archive_member *member(const struct archive *b, const char *name)
{
	for (int links = 0; links < MAX_LINKS; links++) {
		const struct archive_member *m = NULL;
		for (size_t i = b->n; i-- > 0 && !m;) /* of members with the same name, the last counts */
			if (streq(b->v[i].name, name))
				m = &b->v[i];
		if (!m || !m->link)
			return m;
		name = m->link;
	}
	return NULL;
}

bool archive_find(const struct archive *b, const char *name, struct archive_place *out)
{
	*out = (struct archive_place){ 0 };
	if (b->layout) {
		struct stat st;
		char *path = xasprintf("%s/%s", b->path, name);
		if (!strstr(name, "..") && !stat(path, &st) && S_ISREG(st.st_mode)) {
			*out = (struct archive_place){ path, 0, st.st_size };
			return true;
		}
		free(path);
		return false;
	}
	const struct archive_member *m = member(b, name);
	if (!m || (m->type != '0' && m->type != 'S'))
		return false;
	*out = (struct archive_place){ xasprintf("%s%s", b->path, m->type == 'S' ? LAYER_SPARSE : ""), m->offset,
		                       m->size };
	return true;
}

int archive_read(const struct archive *b, const char *name, struct buf *out, struct mesh_err *err)
{
	struct archive_place at;
	if (!archive_find(b, name, &at))
		return mesh_fail(err, MESH_E_INVALID, "the archive has no '%s'", name);
	CLEAN_FREE char *path = at.path;
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return mesh_fail(err, -errno, "cannot open '%s'", path);
	if (at.size > MAX_TEXT)
		return mesh_fail(err, MESH_E_INVALID, "'%s' in the archive is too large", name);
	uint8_t *to = buf_reserve(out, (size_t)at.size);
	ssize_t n = pread(fd, to, (size_t)at.size, at.offset);
	if (n != at.size)
		return mesh_fail(err, MESH_E_INVALID, "'%s' in the archive: unexpected end of file", name);
	out->len += (size_t)n;
	return 0;
}
