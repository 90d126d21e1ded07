/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads the blocks of a file that are not holes, and the token that both ends of a copy keep. Errors end the process. */
#pragma once

#include <nettle/sha2.h>

#include "control/features/volumes/helpers/message.h"

struct block {
	struct index_block hash; /* If the block is all zeros, only the number is set. */
	bool zeros;
	bool has_holes; /* A part of the block may be a hole. */
	int64_t offset;
	const uint8_t *p;
	size_t n;
};
typedef void (*block_fn)(void *arg, const struct block *b);

/* Calls fn for each block with data, in order. sum gets the SHA-256 of the hashes of those that are not all zeros. */
void blocks_read(int fd, int64_t size, block_fn fn, void *arg, uint8_t sum[32]);

/* A reader does the work of blocks_read in several steps. */
struct blocks {
	int64_t at; /* The bytes before this offset have been read. */
	struct sha256_ctx sha;
	/* These whole blocks are not read, and fn gets only their hashes. It may be NULL. */
	const struct index_block *known;
};
void blocks_init(struct blocks *r);
/* size must be a multiple of INDEX_BLOCK, or the size of the file. */
void blocks_read_to(struct blocks *r, int fd, int64_t size, block_fn fn, void *arg);
void blocks_sum(struct blocks *r, uint8_t sum[32]);

/* Each end saves this after a whole pass. It is void after a reboot, because files may have lost writes. */
struct pass {
	uint8_t token[MESSAGE_TOKEN], secret[16];
	uint64_t total_bytes;
	char boot[40];
};
/* Returns false, and zeroes out, if the folder work has no valid pass. */
bool pass_read(int work, struct pass *out);
/* Does as pass_read, and deletes the file, which is out of date once the next pass runs. */
bool pass_take(int work, struct pass *out);
void pass_save(int work, struct pass *p);

/* Reads a small file of a work folder. Returns false if the file is missing or too short. */
bool state_read(int work, const char *name, void *to, size_t n);
void state_write(int work, const char *name, const void *p, size_t n);
/* Reads the boot id, without which pass_read accepts no pass. Call it before chroot. */
void pass_learn_boot(void);
/* Returns the boot id, or "" if it is unknown. */
const char *pass_boot(void);
