/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/disk.h"

#include <stdio.h>

#include "base/core/mem.h"

#define MB UINT64_C(1000000)
#define GB (1000 * MB)

/* A share of a large disk is more than anything needs, so each share has a limit. */
static uint64_t share(uint64_t whole, unsigned percent, uint64_t most)
{
	uint64_t part = (uint64_t)((double)whole * percent / 100);
	return part < most ? part : most;
}

static uint64_t reserve_of(const struct disk_usage *u, const struct min_free *min)
{
	if (!min->given)
		return share(u->bytes, 5, 5 * GB);
	return min->percent ? share(u->bytes, min->percent, UINT64_MAX) : min->bytes;
}

struct disk_verdict disk_assess(const struct disk_usage *u, const struct min_free *min, enum md_disk_state was)
{
	uint64_t reserve = reserve_of(u, min), inodes = share(u->inodes, 5, 100000);
	struct disk_verdict v = { .room = u->free > reserve ? u->free - reserve : 0 };
	if (!reserve)
		return v;
	uint64_t roomy = reserve + share(u->bytes, 10, 10 * GB);
	v.wanted = u->inodes_free < 3 * inodes ? UINT64_MAX : u->free < roomy ? roomy - u->free : 0;

	unsigned factor = was == MD_DISK_FULL ? 2 : 1;
	bool no_bytes = u->root_free < factor * share(u->bytes, 1, 16 * MB);
	bool no_inodes = u->inodes_free < factor * share(u->inodes, 1, 200);
	bool few_bytes = u->free < reserve + (was ? share(u->bytes, 2, 1 * GB) : 0);
	bool few_inodes = u->inodes_free < inodes + (was ? share(u->inodes, 2, 20000) : 0);
	v.state = no_bytes || no_inodes ? MD_DISK_FULL : few_bytes || few_inodes ? MD_DISK_NEARLY_FULL : MD_DISK_OK;
	v.by_inodes = v.state == MD_DISK_FULL ? !no_bytes : few_inodes && !few_bytes;
	v.exhausted = v.state == MD_DISK_FULL || (v.state && u->free < share(u->bytes, 1, 16 * MB));
	if (!v.state) {
		bool bytes_fill = u->free < reserve + share(u->bytes, 5, 5 * GB);
		v.filling = bytes_fill || u->inodes_free < 2 * inodes;
		v.by_inodes = v.filling && !bytes_fill;
	}
	v.room = v.state ? 0 : v.room;
	return v;
}

const char *disk_size_format(uint64_t bytes, char out[16])
{
	static const char *const units[] = { "B", "kB", "MB", "GB", "TB", "PB", "EB" };
	double n = (double)bytes;
	size_t unit = 0;
	for (; n >= 999.5; unit++)
		n /= 1000;
	snprintf(out, 16, "%.3g%s", n, units[unit]);
	return out;
}

char *disk_explain(const struct disk_usage *u, const struct disk_verdict *v, const char *path)
{
	char free_text[16], all[16];
	if (v->by_inodes)
		return xasprintf("%llu of %llu inodes are free in %s", (unsigned long long)u->inodes_free,
		                 (unsigned long long)u->inodes, path);
	return xasprintf("%s of %s are free in %s", disk_size_format(u->free, free_text),
	                 disk_size_format(u->bytes, all), path);
}
