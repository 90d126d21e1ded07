/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/tar.h"

#include <stdio.h>
#include <string.h>

const char tar_zeros[2 * TAR_BLOCK];

size_t tar_padding(uint64_t size)
{
	return -size % TAR_BLOCK;
}

bool tar_set_number(char *field, size_t n, uint64_t value)
{
	bool fits = value >> (3 * (n - 1)) == 0;

	snprintf(field, n, "%0*llo", (int)n - 1, fits ? (unsigned long long)value : 0ULL);
	return fits;
}

struct tar_header tar_header_of(char type, uint32_t mode, uint64_t size)
{
	struct tar_header h = { .type = type };

	tar_set_number(h.mode, sizeof(h.mode), mode & 07777);
	tar_set_number(h.uid, sizeof(h.uid), 0);
	tar_set_number(h.gid, sizeof(h.gid), 0);
	tar_set_number(h.size, sizeof(h.size), size);
	tar_set_number(h.mtime, sizeof(h.mtime), 0);
	return h;
}

void tar_header_finish(struct tar_header *h)
{
	unsigned sum = 0;

	memcpy(h->magic, "ustar", sizeof(h->magic));
	memcpy(h->version, "00", sizeof(h->version));
	memset(h->sum, ' ', sizeof(h->sum));
	for (size_t i = 0; i < TAR_BLOCK; i++)
		sum += ((const unsigned char *)h)[i];
	snprintf(h->sum, sizeof(h->sum), "%06o", sum);
}
