/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Archives that clients copy into containers. */
#include <stdlib.h>
#include <string.h>

#include "control/helpers/tar/tar_read.c"
#include "control/helpers/tar/tar_sparse.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *input;
static size_t left;

/* In pieces, as a pipe gives them. */
static ssize_t give(const char **piece)
{
	size_t n = left < 700 ? left : 700;
	*piece = input;
	input += n;
	left -= n;
	return (ssize_t)n;
}

/* Whoever unpacks the file writes each extent without a check of its own. */
static void check_extents(const struct tar_entry *e)
{
	int64_t end = 0, sum = 0;
	for (size_t i = 0; i < e->extents_len; i++) {
		const struct tar_extent *x = &e->extents[i];
		if (x->offset < end || x->size < 0)
			abort();
		end = x->offset + x->size;
		sum += x->size;
	}
	if (end > e->size || sum != e->stored)
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct tar_entry e;
	char why[TAR_WHY];
	const char *piece;
	input = (const char *)data;
	left = size;
	tar_from(give, NULL);
	in.len = 0;
	in.left = in.pad = 0;
	while (tar_next(&e, why) > 0) {
		if (!memchr(e.name, 0, sizeof(e.name)) || !memchr(e.link, 0, sizeof(e.link)) || e.size < 0 ||
		    e.caps_len > sizeof(e.caps) || e.xattrs_len > sizeof(e.xattrs))
			abort();
		check_extents(&e);
		int64_t got = 0;
		for (ssize_t n; (n = tar_read(&piece, 300)) > 0;)
			got += n;
		if (got > e.stored)
			abort();
	}
	return 0;
}
