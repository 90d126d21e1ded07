/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/layer/recipe.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>

#define PIECE (64 << 10)
static const char magic[] = "mesh-layer 1\n";

/* ---- writing ---------------------------------------------------------------------------------- */

static struct {
	gzFile to;
	char frame[PIECE];
	uint32_t len;
	int error;
} out;

static void put(const void *p, size_t n)
{
	if (!out.error && gzwrite(out.to, p, (unsigned)n) != (int)n)
		out.error = errno ? errno : EIO;
}

static void put_frame(void)
{
	if (!out.len)
		return;
	put("f", 1);
	put(&out.len, sizeof(out.len));
	put(out.frame, out.len);
	out.len = 0;
}

int recipe_begin(int fd)
{
	out.to = gzdopen(fd, "wb1");
	if (!out.to)
		return ENOMEM;
	put(magic, sizeof(magic) - 1);
	return out.error;
}

void recipe_frame(const void *p, size_t n)
{
	for (const char *at = p; n;) {
		size_t part = n < PIECE - out.len ? n : PIECE - out.len;
		memcpy(out.frame + out.len, at, part);
		out.len += (uint32_t)part;
		at += part;
		n -= part;
		if (out.len == PIECE)
			put_frame();
	}
}

void recipe_data(const char *path, int64_t offset, int64_t size)
{
	uint32_t n = (uint32_t)strlen(path);
	put_frame();
	put(offset ? "e" : "d", 1);
	if (offset)
		put(&offset, sizeof(offset));
	put(&size, sizeof(size));
	put(&n, sizeof(n));
	put(path, n);
}

int recipe_end(void)
{
	put_frame();
	errno = 0;
	if (gzclose(out.to) != Z_OK && !out.error)
		out.error = errno ? errno : EIO;
	return out.error;
}

/* ---- reading ---------------------------------------------------------------------------------- */

static struct {
	gzFile from;
	char piece[PIECE];
	int64_t left; /* bytes left of the current record */
	int64_t at;   /* where they are in the file */
	int fd;       /* the file that has the record's bytes; -1: they are in the recipe */
	char path[PATH_MAX];
} in = { .fd = -1 };

static int broken(char *why)
{
	snprintf(why, RECIPE_WHY, "the layer's description is damaged");
	return -1;
}

static bool get(void *p, size_t n)
{
	return gzread(in.from, p, (unsigned)n) == (int)n;
}

int recipe_open(int fd, char why[RECIPE_WHY])
{
	char head[sizeof(magic) - 1];
	in.from = gzdopen(fd, "rb");
	return in.from && get(head, sizeof(head)) && !memcmp(head, magic, sizeof(head)) ? 0 : broken(why);
}

/*
 * Reads the beginning of the next record. 1: it has in.left bytes, which are in the recipe, or with data in the file
 * in.path. 0: the recipe ends. -1: it is damaged.
 */
static int next_record(bool *data, char *why)
{
	char kind;
	uint32_t n;
	*data = false;
	int got = gzread(in.from, &kind, 1);
	if (got <= 0)
		return got < 0 ? broken(why) : 0;
	if (kind == 'f') {
		if (!get(&n, sizeof(n)))
			return broken(why);
		in.left = n;
		return 1;
	}
	in.at = 0;
	if (kind == 'e' ? !get(&in.at, sizeof(in.at)) || in.at < 0 : kind != 'd')
		return broken(why);
	if (!get(&in.left, sizeof(in.left)) || in.left < 0 || !get(&n, sizeof(n)) || n >= sizeof(in.path) ||
	    !get(in.path, n))
		return broken(why);
	in.path[n] = 0;
	*data = true;
	return 1;
}

int64_t recipe_size(int fd, char why[RECIPE_WHY])
{
	int64_t size = 0;
	int rc = recipe_open(dup(fd), why) ? -1 : 1;
	bool data;
	while (rc > 0 && (rc = next_record(&data, why)) > 0) {
		size += in.left;
		for (; !data && in.left && rc > 0; in.left -= rc) {
			rc = gzread(in.from, in.piece, (unsigned)(in.left < PIECE ? in.left : PIECE));
			if (rc <= 0)
				rc = broken(why);
		}
	}
	in.left = 0;
	if (in.from)
		gzclose(in.from);
	if (rc == 0 && lseek(fd, 0, SEEK_SET) < 0)
		rc = broken(why);
	return rc < 0 ? -1 : size;
}

static int open_data(char *why)
{
	in.fd = open(in.path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (in.fd >= 0)
		return 1;
	snprintf(why, RECIPE_WHY, "%.150s: %s", in.path, strerror(errno));
	return -1;
}

ssize_t recipe_read(const char **piece, char why[RECIPE_WHY])
{
	while (!in.left) {
		if (in.fd >= 0)
			close(in.fd);
		in.fd = -1;
		bool data;
		int rc = next_record(&data, why);
		if (rc <= 0 || (data && open_data(why) < 0))
			return rc ? -1 : 0;
	}
	size_t want = in.left < PIECE ? (size_t)in.left : PIECE;
	ssize_t n = in.fd < 0 ? gzread(in.from, in.piece, (unsigned)want) : pread(in.fd, in.piece, want, in.at);
	if (n <= 0)
		return broken(why);
	in.left -= n;
	in.at += n;
	*piece = in.piece;
	return n;
}
