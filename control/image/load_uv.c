/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Loads docker archives, OCI archives and OCI layouts. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "control/helpers/layer/compression.h"
#include "control/image/unpack.h"

struct load {
	struct unpack unpack;
	char *path; /* the file or directory */
	enum images_origin origin;
};

static struct load *load_of(struct job *j)
{
	return CONTAINER_OF(j, struct load, unpack.job);
}

static void on_decompressed(void *arg, int code, struct buf *, struct buf *errout)
{
	struct load *l = arg;
	if (!job_step_ok(&l->unpack.job, code, errout, "cannot load the archive"))
		return;
	if (l->origin == IMAGES_UPLOAD)
		(void)unlink(l->path);
	unpack_archive(&l->unpack);
}

static bool is_compressed(const char *path)
{
	char head[COMPRESSION_HEAD] = "";
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, head, sizeof(head)) > 0 && compression_of(head) != COMPRESSION_NONE;
}

static void start(struct job *j)
{
	struct load *l = load_of(j);
	struct stat st;
	if (stat(l->path, &st)) {
		job_fail(j, -errno, "cannot open '%s': %s", l->path, strerror(errno));
		return;
	}
	if (job_make_tmp(j))
		return;
	CLEAN_FREE char *in = xasprintf("%s/in", j->tmp);
	if (!S_ISDIR(st.st_mode) && is_compressed(l->path)) {
		const char *argv[] = { "mesh-layer", "decompress", l->path, in, NULL };
		job_run_shim(j, argv, on_decompressed, l);
		return;
	}
	/*
	 * Uploads are moved to "in"; other files and directories stay, and "in" is a link to them. The path of a
	 * descriptor is not resolved: its file may have been renamed.
	 */
	CLEAN_FREE char *real = l->origin == IMAGES_LENT ? xstrdup(l->path) : realpath(l->path, NULL);
	if ((l->origin != IMAGES_UPLOAD || rename(l->path, in)) && (!real || symlink(real, in))) {
		job_fail(j, -errno, "cannot link '%s': %s", l->path, strerror(errno));
		return;
	}
	if (S_ISDIR(st.st_mode))
		unpack_layout(&l->unpack, in);
	else
		unpack_archive(&l->unpack);
}

/* Replaces paths of temporary files in a message by "the archive". */
static bool hide_paths(struct job *j, struct mesh_err *err)
{
	const struct load *l = load_of(j);
	static const char shown[] = "the archive";
	const char *const paths[] = { l->origin != IMAGES_FILE ? l->path : NULL, j->tmp };
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		size_t n = paths[i] ? strlen(paths[i]) : 0;
		for (char *at = err->msg; n > sizeof(shown) && (at = strstr(at, paths[i]));) {
			size_t path = n + strcspn(at + n, " :\"'\n"); /* including the path below it */
			memcpy(at, shown, sizeof(shown) - 1);
			memmove(at + sizeof(shown) - 1, at + path, strlen(at + path) + 1);
		}
	}
	return false;
}

static void announce(struct job *j, const struct new_image *n)
{
	char familiar[512];
	if (!n->tags.n)
		job_say_as(j, (struct images_line){ IMAGES_LINE_LOADED }, "Loaded image ID: %s", n->id);
	for (size_t i = 0; i < n->tags.n; i++) {
		image_ref_familiar(n->tags.v[i], familiar);
		job_say_as(j, (struct images_line){ IMAGES_LINE_LOADED }, "Loaded image: %s", familiar);
	}
}

static void fini(struct job *j)
{
	unpack_clear(&load_of(j)->unpack);
	free(load_of(j)->path);
}

static const struct job_type load_type = {
	sizeof(struct load), .fini = fini, .failing = hide_paths, .resume = unpack_resume, .announce = announce,
};

void images_load(struct images *im, const char *path, enum images_origin origin, images_progress progress, images_cb cb,
                 void *arg)
{
	struct load *l = job_new(im, &load_type, progress, cb, arg);
	const char *base = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
	l->path = xstrdup(path);
	l->origin = origin;
	/* An OCI archive often has only a tag for its image: "v1" in app.tar becomes "app:v1". Uploads have no name. */
	if (origin == IMAGES_FILE)
		l->unpack.repository = xstrndup(base, strcspn(base, "."));
	job_queue(&l->unpack.job, start);
}
