/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   buildah's store, which is the cache of builds. It is removed as a whole.
 * Thread: the loop's.
 */
#pragma once

#include "control/image/images.h"

struct build_cache {
	int64_t used_at; /* The last build began at this time. It is 0 if there is no cache. */
	bool in_use;
};
struct build_cache images_cache(const struct images *im);
/* Returns the folder of the cache, which may not exist. The caller frees it. */
char *images_cache_dir(const struct images *im);
/* When the last build began, in ns since 1970. 0: there is no cache, or a build is using it. */
int64_t images_cache_idle_since(const struct images *im);
/* Removes a cache that is idle. done is called later, with the bytes of its files. */
void images_cache_remove(struct images *im, void (*done)(void *arg, int64_t bytes), void *arg);
/*
 * Removes an idle cache if the disk fills or no build has begun since `before`, and returns whether it has. While the disk
 * fills, a build that follows another at once also begins with a new cache.
 */
bool images_cache_collect(struct images *im, int64_t before, bool filling);
