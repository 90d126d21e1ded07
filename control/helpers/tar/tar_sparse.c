/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads where the data of a sparse file belongs. The formats are those of GNU tar's manual, "Sparse Formats". */
#include <stdlib.h>
#include <string.h>

#include "control/helpers/tar/tar_int.h"

static const char broken[] = "has a broken map of its holes";

static struct {
	struct tar_extent *v;
	size_t cap;
	size_t numbers;                    /* offsets and sizes so far; two are an extent */
	bool named;                        /* the entry has a record GNU.sparse.* */
	int64_t major, minor, count, size; /* values of such records; -1: not given */
} map;

void sparse_reset(void)
{
	map.numbers = 0;
	map.named = false;
	map.major = map.minor = map.count = map.size = -1;
}

/* Adds an offset, or the size that belongs to the offset before. */
static bool add_number(int64_t v)
{
	size_t at = map.numbers / 2;
	if (v < 0 || at == TAR_EXTENTS_MAX)
		return false;
	if (at == map.cap) {
		size_t cap = map.cap ? 2 * map.cap : 64;
		struct tar_extent *grown = realloc(map.v, cap * sizeof(*map.v));
		if (!grown)
			return false;
		map.v = grown;
		map.cap = cap;
	}
	*(map.numbers++ % 2 ? &map.v[at].size : &map.v[at].offset) = v;
	return true;
}

static bool add_decimal(const char *p, size_t n)
{
	int64_t v;
	return tar_decimal(p, n, &v) && add_number(v);
}

/* ---- PAX 0.0 and 0.1: the map is in records ---- */

/* "OFFSET,SIZE,OFFSET,SIZE" */
static bool add_list(const char *p, size_t n)
{
	for (const char *comma; (comma = memchr(p, ',', n)); n -= (size_t)(comma + 1 - p), p = comma + 1)
		if (!add_decimal(p, (size_t)(comma - p)))
			return false;
	return add_decimal(p, n);
}

bool sparse_record(const char *key, const char *value, size_t n)
{
	map.named = true;
	if (!strcmp(key, "major"))
		return tar_decimal(value, n, &map.major);
	if (!strcmp(key, "minor"))
		return tar_decimal(value, n, &map.minor);
	if (!strcmp(key, "numblocks"))
		return tar_decimal(value, n, &map.count);
	if (!strcmp(key, "size") || !strcmp(key, "realsize"))
		return tar_decimal(value, n, &map.size);
	if (!strcmp(key, "offset"))
		return map.numbers % 2 == 0 && add_decimal(value, n);
	if (!strcmp(key, "numbytes"))
		return map.numbers % 2 == 1 && add_decimal(value, n);
	return strcmp(key, "map") || add_list(value, n);
}

/* ---- PAX 1.0: the data begins with the map, a number on each line, padded to whole blocks ---- */

static bool read_lines(int64_t *stored)
{
	char block[TAR_BLOCK] = "", line[24];
	size_t len = 0;
	map.numbers = 0;
	map.count = -1;
	for (size_t at = TAR_BLOCK; map.count < 0 || map.numbers / 2 < (uint64_t)map.count; at++) {
		if (at == TAR_BLOCK) {
			if (*stored < TAR_BLOCK || !tar_take(block, TAR_BLOCK))
				return false;
			*stored -= TAR_BLOCK;
			at = 0;
		}
		if (block[at] != '\n') {
			if (len == sizeof(line))
				return false;
			line[len++] = block[at];
			continue;
		}
		if (!(map.count < 0 ? tar_decimal(line, len, &map.count) : add_decimal(line, len)))
			return false;
		len = 0;
	}
	return true;
}

/* ---- GNU's old format: the map begins in the header, and goes on in blocks between header and data ---- */

static bool add_fields(const struct gnu_extent *v, size_t n)
{
	for (size_t i = 0; i < n && v[i].offset[0]; i++) {
		int64_t offset, size;
		if (!tar_number(v[i].offset, sizeof(v[i].offset), &offset) ||
		    !tar_number(v[i].size, sizeof(v[i].size), &size) || !add_number(offset) || !add_number(size))
			return false;
	}
	return true;
}

static bool read_blocks(const struct tar_header *h)
{
	struct {
		struct gnu_extent extents[21];
		char more, pad[7];
	} next = { .more = h->gnu.more };
	static_assert(sizeof(next) == TAR_BLOCK, "the map goes on in whole blocks");
	sparse_reset();
	if (memcmp(h->magic, "ustar ", 6) || !tar_number(h->gnu.real_size, sizeof(h->gnu.real_size), &map.size) ||
	    !add_fields(h->gnu.extents, 4))
		return false;
	while (next.more)
		if (!tar_take(&next, TAR_BLOCK) || !add_fields(next.extents, 21))
			return false;
	return true;
}

/* ---- all formats ---- */

/* Are the extents in order, inside the file, and together as large as the data in the archive? */
static bool fits(int64_t stored)
{
	int64_t end = 0, sum = 0;
	if (map.size < 0 || map.numbers % 2 || (map.count >= 0 && (uint64_t)map.count != map.numbers / 2))
		return false;
	for (size_t i = 0; i < map.numbers / 2; i++) {
		const struct tar_extent *x = &map.v[i];
		if (x->offset < end || x->size > map.size - x->offset)
			return false;
		end = x->offset + x->size;
		sum += x->size;
	}
	return sum == stored;
}

const char *sparse_finish(const struct tar_header *h, struct tar_entry *e)
{
	static struct tar_extent whole;
	bool old = h->type == 'S', lines = !old && map.major == 1 && map.minor == 0;
	e->sparse = old || map.named;
	if (!e->sparse) {
		whole = (struct tar_extent){ 0, e->stored };
		e->extents = &whole;
		e->extents_len = 1;
		return NULL;
	}
	if (!old && !lines && (map.major > 0 || map.minor > 1))
		return "is a sparse file in an unknown format";
	if (e->type != '0' || (old && !read_blocks(h)) || (lines && !read_lines(&e->stored)) || !fits(e->stored))
		return broken;
	e->size = map.size;
	e->extents = map.v;
	e->extents_len = map.numbers / 2;
	return NULL;
}
