/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/blocks.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/io.h"
#include "control/features/volumes/helpers/tree.h"

void blocks_init(struct blocks *r)
{
	r->at = 0;
	sha256_init(&r->sha);
}

void blocks_read_to(struct blocks *r, int fd, int64_t size, void (*fn)(void *arg, const struct block *b), void *arg)
{
	static uint8_t chunk[32 * INDEX_BLOCK];
	for (int64_t from = r->at, to; tree_extent(fd, size, &from, &to);) {
		if (to / INDEX_BLOCK >= INDEX_END)
			tree_stop(VOLUME_EXIT_FAILED, "%.300s: has data beyond 32 TB", tree_path());
		int64_t at = from - from % INDEX_BLOCK, end = (to + INDEX_BLOCK - 1) / INDEX_BLOCK * INDEX_BLOCK;
		end = end < size ? end : size;
		while (at < end) {
			size_t n = end - at < (int64_t)sizeof(chunk) ? (size_t)(end - at) : sizeof(chunk);
			tree_read(fd, chunk, n, at);
			for (size_t i = 0; i < n; i += INDEX_BLOCK) {
				struct block b = { .offset = at + (int64_t)i, .p = chunk + i };
				b.n = n - i < INDEX_BLOCK ? n - i : INDEX_BLOCK;
				b.holes = b.offset < from || b.offset + (int64_t)b.n > to;
				b.hash.number = (uint32_t)(b.offset / INDEX_BLOCK);
				b.zeros = !index_hash(b.p, b.n, b.hash.number, &b.hash);
				if (!b.zeros)
					sha256_update(&r->sha, sizeof(b.hash), (const uint8_t *)&b.hash);
				if (fn)
					fn(arg, &b);
			}
			at += (int64_t)n;
		}
		from = end;
	}
	r->at = size;
}

void blocks_sum(struct blocks *r, uint8_t sum[32])
{
	sha256_digest(&r->sha, 32, sum);
}

void blocks_read(int fd, int64_t size, void (*fn)(void *arg, const struct block *b), void *arg, uint8_t sum[32])
{
	struct blocks r;
	blocks_init(&r);
	blocks_read_to(&r, fd, size, fn, arg);
	blocks_sum(&r, sum);
}

static bool read_whole(int dir, const char *name, void *to, size_t n)
{
	int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
	bool whole = fd >= 0 && read(fd, to, n) == (ssize_t)n;
	if (fd >= 0)
		close(fd);
	return whole;
}

static bool read_boot(char boot[40])
{
	memset(boot, 0, 40);
	return read_whole(AT_FDCWD, "/proc/sys/kernel/random/boot_id", boot, 36);
}

bool pass_take(int work, struct pass *out)
{
	char boot[40];
	bool valid = read_whole(work, VOLUME_PASS, out, sizeof(*out)) && read_boot(boot) &&
	             !memcmp(boot, out->boot, sizeof(boot));
	tree_remove(work, VOLUME_PASS);
	if (!valid)
		*out = (struct pass){ 0 };
	return valid;
}

void pass_save(int work, struct pass *p)
{
	(void)read_boot(p->boot); /* without it, pass_take finds none */
	int fd = openat(work, VOLUME_PASS, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0 || write_all(fd, p, sizeof(*p)) || close(fd))
		tree_fail("write the state of the copy");
}
