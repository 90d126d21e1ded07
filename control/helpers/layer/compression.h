/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells from the first bytes of a file how it is compressed. Pure. */
#pragma once

#include <string.h>

#define COMPRESSION_HEAD 8

enum compression { COMPRESSION_NONE, COMPRESSION_GZIP, COMPRESSION_ZSTD, COMPRESSION_XZ, COMPRESSION_BZIP2 };

/* head: filled up with zeros if the file is shorter. */
static inline enum compression compression_of(const char head[COMPRESSION_HEAD])
{
	if (!memcmp(head, "\x1f\x8b", 2))
		return COMPRESSION_GZIP;
	/* The first frame may be a skippable one, whose magic numbers are 0x184D2A50 to 0x184D2A5F (RFC 8878). */
	if (!memcmp(head, "\x28\xb5\x2f\xfd", 4) || ((head[0] & 0xf0) == 0x50 && !memcmp(head + 1, "\x2a\x4d\x18", 3)))
		return COMPRESSION_ZSTD;
	if (!memcmp(head, "\xfd\x37zXZ", 5))
		return COMPRESSION_XZ;
	return !memcmp(head, "BZh", 3) && head[3] >= '1' && head[3] <= '9' ? COMPRESSION_BZIP2 : COMPRESSION_NONE;
}
