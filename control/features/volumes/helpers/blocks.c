/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/blocks.h"

#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/os/io.h"
#include "control/features/volumes/helpers/tree.h"

#define CHUNK_BYTES (32 * INDEX_BLOCK)
#define BOOT_ID_LEN 36

/* An extent is a range of a file that has no holes. */
struct extent {
	int64_t from, to;
};

void blocks_init(struct blocks *r)
{
	r->at = 0;
	r->known = NULL;
	sha256_init(&r->sha);
}

/* Returns the offset of the first known block at or after at. */
static int64_t next_known(struct blocks *r, int64_t at)
{
	if (!r->known)
		return INT64_MAX;

	while (r->known->number < at / INDEX_BLOCK)
		r->known++;
	return (int64_t)r->known->number * INDEX_BLOCK;
}

static void hash_block(struct blocks *r, struct block *b)
{
	b->hash.number = (uint32_t)(b->offset / INDEX_BLOCK);
	b->zeros = !index_hash(b->p, b->n, b->hash.number, &b->hash);
	if (!b->zeros)
		sha256_update(&r->sha, sizeof(b->hash), (const uint8_t *)&b->hash);
}

/* Reads the blocks that overlap the extent. The last of them ends at the offset end. */
static void read_extent(struct blocks *r, int fd, struct extent data, int64_t end, block_fn fn, void *arg)
{
	static uint8_t chunk[CHUNK_BYTES];
	int64_t at = data.from - data.from % INDEX_BLOCK;

	while (at < end) {
		int64_t known = next_known(r, at);
		if (known == at) {
			sha256_update(&r->sha, sizeof(*r->known), (const uint8_t *)r->known);
			fn(arg, &(struct block){ .hash = *r->known, .offset = at, .n = INDEX_BLOCK });
			at += INDEX_BLOCK;
			continue;
		}

		int64_t unknown_bytes = MIN(end, known) - at;
		size_t n = (size_t)MIN(unknown_bytes, CHUNK_BYTES);
		tree_read(fd, chunk, n, at);

		for (size_t i = 0; i < n; i += INDEX_BLOCK) {
			struct block b = { .offset = at + (int64_t)i, .p = chunk + i, .n = MIN(n - i, INDEX_BLOCK) };
			b.has_holes = b.offset < data.from || b.offset + (int64_t)b.n > data.to;
			hash_block(r, &b);
			if (fn)
				fn(arg, &b);
		}
		at += (int64_t)n;
	}
}

void blocks_read_to(struct blocks *r, int fd, int64_t size, block_fn fn, void *arg)
{
	struct extent data = { .from = r->at };
	while (tree_extent(fd, size, &data.from, &data.to)) {
		if (data.to / INDEX_BLOCK >= INDEX_END)
			tree_stop(VOLUME_EXIT_FAILED, "%.300s: has data beyond 32 TB", tree_path());

		int64_t end = MIN(roundup(data.to, INDEX_BLOCK), size);
		read_extent(r, fd, data, end, fn, arg);
		data.from = end;
	}
	r->at = size;
}

void blocks_sum(struct blocks *r, uint8_t sum[32])
{
	sha256_digest(&r->sha, SHA256_DIGEST_SIZE, sum);
}

void blocks_read(int fd, int64_t size, block_fn fn, void *arg, uint8_t sum[32])
{
	struct blocks r;
	blocks_init(&r);
	blocks_read_to(&r, fd, size, fn, arg);
	blocks_sum(&r, sum);
}

bool state_read(int work, const char *name, void *to, size_t n)
{
	int fd = openat(work, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return false;

	bool whole = read(fd, to, n) == (ssize_t)n;
	close(fd);
	return whole;
}

void state_write(int work, const char *name, const void *p, size_t n)
{
	tree_remove(work, name);
	int fd = openat(work, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0 || write_all(fd, p, n) || close(fd))
		tree_fail("write the state of the copy");
}

static char boot[40]; /* It is empty if the boot id is unknown. */

void pass_learn_boot(void)
{
	if (!state_read(AT_FDCWD, "/proc/sys/kernel/random/boot_id", boot, BOOT_ID_LEN))
		*boot = 0;
}

const char *pass_boot(void)
{
	return boot;
}

bool pass_read(int work, struct pass *out)
{
	bool found = state_read(work, VOLUME_PASS, out, sizeof(*out));
	if (found && *boot && !memcmp(boot, out->boot, sizeof(boot)))
		return true;

	*out = (struct pass){ 0 };
	return false;
}

bool pass_take(int work, struct pass *out)
{
	bool valid = pass_read(work, out);
	tree_remove(work, VOLUME_PASS);
	return valid;
}

void pass_save(int work, struct pass *p)
{
	memcpy(p->boot, boot, sizeof(boot));
	state_write(work, VOLUME_PASS, p, sizeof(*p));
}
