/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads the blocks of a file that are not holes, and the token that both ends of a copy keep. Errors end the process. */
#pragma once

#include <nettle/sha2.h>

#include "control/features/volumes/helpers/message.h"

struct block {
	struct index_block hash; /* only its number is set if zeros */
	bool zeros;
	bool holes; /* a part of it may be a hole */
	int64_t offset;
	const uint8_t *p;
	size_t n;
};
/* Calls fn for each block with data, in their order. sum: SHA-256 of the hashes of those that are not all zeros. */
void blocks_read(int fd, int64_t size, void (*fn)(void *arg, const struct block *b), void *arg, uint8_t sum[32]);

/* The same in parts. */
struct blocks {
	int64_t at; /* the bytes before it were read */
	struct sha256_ctx sha;
	const struct index_block *known; /* NULL, or whole blocks that are not read: fn gets only their hashes */
};
void blocks_init(struct blocks *r);
/* size: a multiple of INDEX_BLOCK, or that of the file. */
void blocks_read_to(struct blocks *r, int fd, int64_t size, void (*fn)(void *arg, const struct block *b), void *arg);
void blocks_sum(struct blocks *r, uint8_t sum[32]);

/* What one end remembers of the last whole pass. After a reboot it is void, because files may have lost writes. */
struct pass {
	uint8_t token[MESSAGE_TOKEN], secret[16];
	uint64_t total_bytes;
	char boot[40];
};
/* False: work has none, and out is zeros. */
bool pass_read(int work, struct pass *out);
/* Also deletes it there: it is not true while a pass runs. */
bool pass_take(int work, struct pass *out);
void pass_save(int work, struct pass *p);

/* Small files in a work folder. False: the file is missing or too short. */
bool state_read(int work, const char *name, void *to, size_t n);
void state_write(int work, const char *name, const void *p, size_t n);
/* Call it before the root changes. Without it, pass_read finds none. */
void pass_learn_boot(void);
