/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/blocks.h"

#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/os/io.h"
#include "control/features/volumes/helpers/tree.h"

void blocks_init(struct blocks *r)
{
	r->at = 0;
	r->known = NULL;
	sha256_init(&r->sha);
}

/* The offset of the first known block at or after at. */
static int64_t next_known(struct blocks *r, int64_t at)
{
	while (r->known && r->known->number < at / INDEX_BLOCK)
		r->known++;
	return r->known ? (int64_t)r->known->number * INDEX_BLOCK : INT64_MAX;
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
			int64_t known = next_known(r, at);
			size_t n = (size_t)MIN(MIN(end, known) - at, (int64_t)sizeof(chunk));
			if (!n) {
				sha256_update(&r->sha, sizeof(*r->known), (const uint8_t *)r->known);
				fn(arg, &(struct block){ .hash = *r->known, .offset = at, .n = INDEX_BLOCK });
				at += INDEX_BLOCK;
				continue;
			}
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

bool state_read(int work, const char *name, void *to, size_t n)
{
	int fd = openat(work, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	bool whole = fd >= 0 && read(fd, to, n) == (ssize_t)n;
	if (fd >= 0)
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

static char boot[40]; /* "": unknown */

void pass_learn_boot(void)
{
	if (!state_read(AT_FDCWD, "/proc/sys/kernel/random/boot_id", boot, 36))
		*boot = 0;
}

bool pass_read(int work, struct pass *out)
{
	bool valid =
		state_read(work, VOLUME_PASS, out, sizeof(*out)) && *boot && !memcmp(boot, out->boot, sizeof(boot));
	if (!valid)
		*out = (struct pass){ 0 };
	return valid;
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
