/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/image/build_cache.h"

#include <stdio.h>
#include <sys/mount.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "control/image/images_int.h"

struct removal {
	struct work w;
	char *dir;
	int64_t bytes;
	void (*done)(void *arg, int64_t bytes);
	void *arg;
};

int64_t images_cache_idle_since(const struct images *im)
{
	CLEAN_FREE char *dir = xasprintf("%s/.build", im->dir);
	struct stat st;

	return im->builds || stat(dir, &st) ? 0 : st.st_mtim.tv_sec * NS_PER_SEC + st.st_mtim.tv_nsec;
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
	CLEAN_FREE char *dir = xasprintf("%s/.build", im->dir);
	struct removal *r = XNEW(struct removal);

	*r = (struct removal){ .done = done, .arg = arg };
	r->dir = xasprintf("%s/.tmp-gone-%u", im->dir, ++im->discards);
	/* The next build begins a new cache. If the rename fails, nothing is removed. */
	(void)rename(dir, r->dir);
	work_group_start(&im->work, &r->w, WORK_DISK, remove_run, on_removed);
}
