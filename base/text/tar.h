/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the header of a tar entry as it is in an archive, and the only code that encodes one. Pure. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define TAR_BLOCK 512

struct gnu_extent {
	char offset[12], size[12];
};
struct tar_header {
	char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], sum[8], type, link[100], magic[6], version[2],
		user[32], group[32], major[8], minor[8];
	union {
		struct {
			char prefix[155], pad[8], trailer[4]; /* trailer: "tar" in the format of star */
		};
		struct {
			char atime[12], ctime[12], unused[17];
			struct gnu_extent extents[4];
			char more, real_size[12];
		} gnu;
	};
};
static_assert(sizeof(struct tar_header) == TAR_BLOCK, "a tar header is one block");

/* Two blocks of zeros end an archive, and fewer zeros fill the last block of an entry's data. */
extern const char tar_zeros[2 * TAR_BLOCK];
size_t tar_padding(uint64_t size);

/* Returns a header of root, with the time 0 and without a name. size must be below 8 GiB. */
struct tar_header tar_header_of(char type, uint32_t mode, uint64_t size);
/* Writes octal digits and a NUL. False: the value does not fit, and the field is 0. */
bool tar_set_number(char *field, size_t n, uint64_t value);
/* Adds the magic of ustar and the checksum. No field may change afterwards. */
void tar_header_finish(struct tar_header *h);
