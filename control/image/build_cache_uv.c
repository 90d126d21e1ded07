/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/image/build_cache.h"

#include <stdio.h>
#include <sys/mount.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/image/images_int.h"

struct removal {
	struct work w;
	char *dir;
	int64_t bytes;
	void (*done)(void *arg, int64_t bytes);
	void *arg;
};

char *images_cache_dir(const struct images *im)
{
	return xasprintf("%s/.build", im->dir);
}

struct build_cache images_cache(const struct images *im)
{
	CLEAN_FREE char *dir = images_cache_dir(im);
	struct stat st;
	if (stat(dir, &st))
		return (struct build_cache){ 0 };
	return (struct build_cache){ st.st_mtim.tv_sec * NS_PER_SEC + st.st_mtim.tv_nsec, im->builds > 0 };
}

int64_t images_cache_idle_since(const struct images *im)
{
	struct build_cache cache = images_cache(im);
	return cache.in_use ? 0 : cache.used_at;
}

static void remove_run(struct work *w)
{
	struct removal *r = CONTAINER_OF(w, struct removal, w);
	CLEAN_FREE char *layers = xasprintf("%s/root/overlay", r->dir);

	/* In earlier releases, buildah ran without a sandbox and left this directory mounted on itself. */
	(void)umount2(layers, MNT_DETACH | UMOUNT_NOFOLLOW);
	r->bytes = fs_tree_bytes(r->dir);
	fs_remove_tree(r->dir);
}

static void on_removed(struct work *w, int status)
{
	struct removal *r = CONTAINER_OF(w, struct removal, w);

	(void)status; /* image_sweep deletes what is left at the next start */
	r->done(r->arg, r->bytes);
	free(r->dir);
	free(r);
}

void images_cache_remove(struct images *im, void (*done)(void *arg, int64_t bytes), void *arg)
{
	CLEAN_FREE char *dir = images_cache_dir(im);
	struct removal *r = XNEW(struct removal);

	*r = (struct removal){ .done = done, .arg = arg };
	r->dir = xasprintf("%s/.tmp-gone-%u", im->dir, ++im->discards);
	/* The next build begins a new cache. If the rename fails, nothing is removed. */
	(void)rename(dir, r->dir);
	work_group_start(&im->work, &r->w, WORK_DISK, remove_run, on_removed);
}

static void on_collected(void *reason, int64_t bytes)
{
	log_info("the build cache was removed bytes=%lld reason=\"%s\"", (long long)bytes, (const char *)reason);
}

bool images_cache_collect(struct images *im, int64_t before, bool filling)
{
	int64_t used_at = images_cache_idle_since(im);
	im->filling = filling;
	if (!used_at || (!filling && used_at >= before))
		return false;

	images_cache_remove(im, on_collected, (void *)(filling ? "the disk fills" : "its age"));
	return true;
}
