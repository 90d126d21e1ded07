/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writes the configuration of each image of a job, and unpacks the layers that this node lacks, at most two at a time.
 * If another job is unpacking a layer already, the job waits for that, unless it would wait for a download.
 */
#include "control/image/unpack.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/core/sha256.h"
#include "control/helpers/registry/registry.h"

#define MAX_UNPACKING 2

struct child_layer { /* a layer that a child process unpacks */
	struct unpack *u;
	struct layer *layer;
	char *blob; /* digest of the compressed layer in its registry; NULL: unknown */
	int64_t blob_bytes;
};

/* Is the current image in the store, or did this job unpack it already? */
static bool has_image(const struct unpack *u)
{
	for (size_t i = 0; i < u->new_images.len; i++)
		if (streq(u->new_images.data[i].id, u->id))
			return true;
	return images_kept(u->job.im, u->id) != NULL;
}

/* Temporary directory of the current image; the caller frees. */
static char *made_in(const struct unpack *u)
{
	return xasprintf("%s/img-%zu", u->job.tmp, u->new_images.len);
}

static void needs_clear(struct unpack *u)
{
	for (size_t i = 0; i < u->needs.len; i++) {
		free(u->needs.data[i].hash);
		free(u->needs.data[i].member);
	}
	vec_fini(&u->needs);
}

void unpack_clear(struct unpack *u)
{
	for (size_t i = 0; i < u->new_images.len; i++) {
		free(u->new_images.data[i].dir);
		strs_clear(&u->new_images.data[i].tags);
	}
	vec_fini(&u->new_images);
	needs_clear(u);
	archive_clear(&u->archive);
	image_parts_list_clear(&u->parts);
	free(TAKE(u->repository));
	free(TAKE(u->documents));
	u->why = (struct mesh_err){ 0 };
}

static void on_whole(struct unpack *u, bool made)
{
	struct image_parts *p = &u->parts.v[u->new_images.len];
	struct new_image n = { .dir = made ? made_in(u) : NULL, .tags = p->tags };
	p->tags = (struct str_list){ 0 };
	memcpy(n.id, u->id, sizeof(n.id));
	vec_push(&u->new_images, n);
	needs_clear(u);
}

/* ---- layers ---- */

/* Continues all running jobs: each may be waiting for the layer that was just unpacked. */
static void resume_all(struct images *im)
{
	for (size_t i = 0; i < im->running.len;) {
		struct job *j = im->running.data[i];
		if (j->type->resume)
			j->type->resume(j);
		/* A job that has ended may have ended an earlier one, too. */
		i = i < im->running.len && im->running.data[i] == j ? i + 1 : 0;
	}
}

static void child_failed(struct unpack *u, int code, struct buf *errout)
{
	const char *text = child_complaint(errout);
	if (u->why.code)
		return;
	if (strcasestr(text, "no space left on device"))
		(void)mesh_fail(&u->why, -ENOSPC, NO_SPACE, u->job.im->dir);
	else if (code < 0)
		(void)mesh_fail(&u->why, MESH_E_RUNTIME, "%s", text);
	else if (u->pulls)
		(void)mesh_fail(&u->why, MESH_E_RUNTIME, "cannot unpack: %s", text);
	else
		(void)mesh_fail(&u->why, MESH_E_INVALID, "cannot load the archive: %s", text);
}

/* Deletes the compressed layer now: otherwise syncfs would still write it to disk. */
static void pull_complete(struct unpack *u, const char *hex)
{
	CLEAN_FREE char *path = xasprintf("%s/blobs/sha256/%s", u->archive.path, hex);
	(void)unlink(path); /* or later, with the job's directory */
	job_say(&u->job, "%.12s: Pull complete", hex);
}

static void on_unpacked(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct child_layer *c = arg;
	struct images *im = c->u->job.im;
	struct layer *l = c->layer;
	c->u->children--;
	l->arriving = NULL;
	if (code) {
		layer_remove(im, l);
		child_failed(c->u, code, errout);
		free(c->blob);
	} else {
		if (c->blob)
			pull_complete(c->u, c->blob + 7);
		bool second = layer_find(im, l->hash)->ready; /* another job was faster */
		l->ready = true;
		l->bytes = atoll(buf_str(out));
		l->blob = c->blob;
		l->blob_bytes = c->blob_bytes;
		if (second)
			layer_remove(im, l);
	}
	free(c);
	resume_all(im);
}

static void unpack_layer(struct unpack *u, const struct need *n)
{
	struct images *im = u->job.im;
	struct archive_place at;
	if (!archive_find(&u->archive, n->member, &at)) {
		(void)mesh_fail(&u->why, MESH_E_INVALID, "cannot load the archive: it has no '%s'", n->member);
		return;
	}
	struct child_layer *c = XNEW(struct child_layer);
	int64_t bytes = u->downloading ? n->size : at.size;
	c->u = u;
	c->layer = layer_add(im, n->hash);
	c->layer->arriving = &u->downloading;
	const char *hex = strrchr(n->member, '/');
	if (u->pulls && u->archive.layout && hex) { /* other nodes send no layouts */
		c->blob = xasprintf("sha256:%s", hex + 1);
		c->blob_bytes = bytes;
	}
	CLEAN_FREE char *path = at.path, *dir = layer_path(im, c->layer, ""),
			*offset = xasprintf("%lld", (long long)at.offset), *size = xasprintf("%lld", (long long)bytes),
			*recipe = layer_path(im, c->layer, ".recipe"),
			*lock = u->downloading ? xasprintf("%s/" REGISTRY_LOCK, u->archive.path) : NULL;
	const char *argv[] = { "mesh-layer", "unpack", path, offset, size, dir, recipe, n->hash + 7, lock, NULL };
	u->children++;
	(void)mkdir(dir, 0755); /* if it fails, the child reports the error */
	job_run_shim(&u->job, argv, on_unpacked, c);
}

void unpack_resume(struct job *j)
{
	struct unpack *u = CONTAINER_OF(j, struct unpack, job);
	bool all = true;
	if (!u->needs.len)
		return;
	if (j->im->closing && !u->why.code)
		(void)mesh_fail(&u->why, MESH_E_CLOSED, "meshd is stopping");
	for (size_t i = 0; i < u->needs.len && !u->why.code; i++) {
		struct need *n = &u->needs.data[i];
		const struct layer *l = n->done ? NULL : layer_find(j->im, n->hash);
		n->done = n->done || (l && l->ready);
		all = all && n->done;
		if (!n->done && (!l || (layer_arriving(l) && !u->downloading)) && u->children < MAX_UNPACKING)
			unpack_layer(u, n);
	}
	if (u->why.code && u->downloading) {
		CLEAN_FREE char *lock = xasprintf("%s/" REGISTRY_LOCK, u->archive.path);
		(void)unlink(lock); /* ends mesh-registry; repeated calls find it gone */
	}
	if (u->children || u->downloading)
		return;
	if (u->why.code) {
		job_fail_as(j, u->why.cause, u->why.code, "%s", u->why.msg);
	} else if (all) {
		on_whole(u, true);
		unpack_images(u);
	}
}

/* ---- one image ---- */

static int begin(struct unpack *u, const struct buf *json, const struct image_config *c, struct mesh_err *err)
{
	const struct image_parts *p = &u->parts.v[u->new_images.len];
	CLEAN_FREE char *img = made_in(u), *config = xasprintf("%s/config.json", img),
			*kept = xasprintf("%s/manifests", img);
	if (c->layers.n != p->layers.n)
		return mesh_fail(err, MESH_E_INVALID,
		                 "cannot load the archive: an image's configuration has %zu layers, its manifest %zu",
		                 c->layers.n, p->layers.n);
	for (size_t i = 0; i < c->layers.n; i++) {
		if (!starts_with(c->layers.v[i], "sha256:") || strlen(c->layers.v[i]) != 71)
			return mesh_fail(err, MESH_E_INVALID, "cannot load the archive: a layer has no sha256 digest");
		struct need n = { xstrdup(c->layers.v[i]), xstrdup(p->layers.v[i]), p->sizes ? p->sizes[i] : -1,
			          false };
		vec_push(&u->needs, n);
		strs_add(&u->job.hold, n.hash);
	}
	if (mkdir(img, 0700))
		return mesh_fail(err, -errno, "cannot make '%s'", img);
	/* Images that no registry knows have no manifests. */
	if (u->documents && rename(u->documents, kept) && errno != ENOENT)
		return mesh_fail(err, -errno, "cannot keep '%s'", kept);
	return fs_write(config, json->data, json->len, 0600, FS_CACHED, err);
}

/* Begins to add the current image. 1: it is complete. 0: its layers must be unpacked first. Negative: an error. */
static int add_image(struct unpack *u, struct mesh_err *err)
{
	struct image_config c = { 0 };
	CLEAN_BUF struct buf json = { 0 };
	int rc = archive_read(&u->archive, u->parts.v[u->new_images.len].config, &json, err);
	if (!rc)
		rc = image_config_parse((char *)json.data, json.len, &c, err);
	if (!rc)
		sha256_text(json.data, json.len, u->id);
	if (!rc && u->check_image)
		rc = u->check_image(u, &c, err);
	bool here = !rc && has_image(u);
	if (!rc && !here)
		rc = begin(u, &json, &c, err);
	if (!rc && (here || !c.layers.n)) {
		on_whole(u, !here);
		rc = 1;
	}
	image_config_clear(&c);
	return rc;
}

void unpack_images(struct unpack *u)
{
	struct mesh_err err = { 0 };
	int rc = 1;
	while (rc == 1 && u->new_images.len < u->parts.n)
		rc = add_image(u, &err);
	if (rc == 1 && u->downloading)
		return; /* the image came here in another way meanwhile */
	if (rc == 1)
		job_keep(&u->job, u->new_images.data, u->new_images.len);
	else if (rc)
		job_fail(&u->job, rc, "%s", mesh_err_text(&err, rc));
	else
		unpack_resume(&u->job);
}

void unpack_rest(struct unpack *u)
{
	if (u->needs.len)
		unpack_resume(&u->job);
	else if (u->why.code)
		job_fail_as(&u->job, u->why.cause, u->why.code, "%s", u->why.msg);
	else
		unpack_images(u);
}
