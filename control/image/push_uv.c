/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pushes an image with mesh-registry (control/helpers/registry/registry.h). */
#include <stdio.h>

#include "base/os/log.h"
#include "control/helpers/registry/registry.h"
#include "control/image/images_int.h"

struct push {
	struct job job; /* holds the image's layers, lowest first */
	char id[72];
};
static const struct job_type push_type = { sizeof(struct push), QUEUE_PUSHES };

/* Reads the next "DIGEST SIZE" of the program's output. */
static bool read_blob(const char **at, char digest[72], long long *size)
{
	int n = 0;
	bool ok = sscanf(*at, "%71s %lld%n", digest, size, &n) == 2;
	*at += n;
	return ok && registry_is_digest(digest);
}

/* The store keeps the digests: those of layers for the next push, that of the manifest as a name of the image. */
static void on_pushed(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct push *p = arg;
	struct job *j = &p->job;
	struct mesh_err err = { 0 };
	const char *at = buf_str(out);
	char digest[72];
	long long size;
	for (size_t i = 0; !code && i < j->hold.n && read_blob(&at, digest, &size); i++) {
		struct layer *l = layer_find(j->im, j->hold.v[i]);
		str_set(&l->blob, digest);
		l->blob_bytes = size;
	}
	if (code || j->im->closing || !read_blob(&at, digest, &size)) {
		registry_failed(j, code, errout);
		return;
	}
	struct image *img = (struct image *)(uintptr_t)images_find(j->im, p->id);
	if (img)
		image_add_digest(img, j->ref, digest);
	if (image_index_save(j->im, &err))
		log_warn("the digest of a pushed image is not kept error=\"%s\"", err.msg);

	const char *tag = strrchr(j->ref, ':') + 1;
	struct images_line line = { .kind = IMAGES_LINE_PUSHED, .tag = tag, .digest = digest, .size = size };
	job_say_as(j, line, "%s: digest: %s size: %lld", tag, digest, size);
	job_end(j, 0, img, NULL);
}

static void add_layer(const struct images *im, const struct layer *l, struct str_list *args)
{
	CLEAN_FREE char *dir = layer_path(im, l, ""), *recipe = layer_path(im, l, ".recipe"),
			*size = xasprintf("%lld", (long long)l->blob_bytes);
	strs_add(args, dir);
	strs_add(args, recipe);
	strs_add(args, l->hash + 7);
	strs_add(args, l->blob ? l->blob : "");
	strs_add(args, size);
}

static void start(struct job *j)
{
	const struct image *img = images_find(j->im, j->ref);
	struct str_list args = { 0 };
	struct mesh_err err = { 0 };
	int rc = img ? image_need_layers(j->im, img, &j->hold, &err)
	             : mesh_fail(&err, MESH_E_NOT_FOUND, "No such image: %s", j->ref);
	if (rc)
		job_fail(j, rc, "%s", err.msg);
	if (rc || job_make_tmp(j))
		return;
	strcpy(CONTAINER_OF(j, struct push, job)->id, img->id);
	CLEAN_FREE char *file = xasprintf("%s/layer", j->tmp), *dir = image_dir(j->im, img->id),
			*config = xasprintf("%s/config.json", dir);
	strs_add(&args, j->ref);
	strs_add(&args, file);
	strs_add(&args, j->im->shim);
	strs_add(&args, config);
	for (size_t i = 0; i < j->hold.n; i++)
		add_layer(j->im, layer_find(j->im, j->hold.v[i]), &args);
	rc = registry_run(j, "push", &args, registry_say, on_pushed);
	strs_clear(&args);
	if (rc)
		return;
	const char *name = strrchr(j->ref, '/');
	job_say_as(j, (struct images_line){ IMAGES_LINE_REPOSITORY }, "The push refers to repository [%.*s]",
	           (int)(name - j->ref + (long)strcspn(name, "@:")), j->ref);
	for (size_t i = 0; i < j->hold.n; i++)
		job_say(j, "%.12s: Preparing", j->hold.v[i] + 7);
}

void images_push(struct images *im, const char *ref, const char *auth, images_progress progress, images_cb cb,
                 void *arg)
{
	job_queue_remote(job_new(im, &push_type, progress, cb, arg), ref, auth, start);
}
