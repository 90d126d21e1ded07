/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writes the configuration of each image of a job, and unpacks the layers that this node lacks, at most two at a time.
 * If another job is unpacking a layer already, the job waits for that.
 */
#include "control/image/images_int.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/fs.h"
#include "control/helpers/registry/registry.h"

#define MAX_UNPACKING 2

struct unpack {
	struct job *j;
	struct layer *layer;
	char *blob; /* digest of the compressed layer in its registry; NULL: unknown */
	int64_t blob_bytes;
};

static void step(struct job *j);

bool job_has_image(const struct job *j)
{
	for (size_t i = 0; i < j->brought.len; i++)
		if (streq(j->brought.data[i].id, j->id))
			return true;
	return images_kept(j->im, j->id) != NULL;
}

char *job_documents(const struct job *j)
{
	return xasprintf("%s/manifests", j->box.layout ? j->box.path : j->tmp);
}

/* Temporary directory of the job's current image; the caller frees. */
static char *made_in(const struct job *j)
{
	return xasprintf("%s/img-%zu", j->tmp, j->brought.len);
}

static void on_whole(struct job *j, bool made)
{
	struct image_parts *p = &j->parts.v[j->at++];
	struct brought b = { .dir = made ? made_in(j) : NULL, .tags = p->tags };
	p->tags = (struct str_list){ 0 };
	memcpy(b.id, j->id, sizeof(b.id));
	vec_push(&j->brought, b);
	for (size_t i = 0; i < j->needs.len; i++) {
		free(j->needs.data[i].hash);
		free(j->needs.data[i].member);
	}
	j->needs.len = 0;
}

/* ---- layers ---- */

/* Continues all running jobs: each may be waiting for the layer that was just unpacked. */
static void step_all(struct images *im)
{
	for (size_t i = 0; i < im->running.len;) {
		struct job *j = im->running.data[i];
		step(j);
		i += i < im->running.len && im->running.data[i] == j; /* otherwise j has ended */
	}
}

static void unpack_failed(struct job *j, int code, struct buf *errout)
{
	const char *text = child_complaint(errout);
	if (j->failed)
		return;
	if (strcasestr(text, "no space left on device"))
		j->failed = mesh_fail(&j->why, -ENOSPC, "no space left on the device of '%s'; nothing was kept",
		                      j->im->dir);
	else if (code < 0)
		j->failed = mesh_fail(&j->why, MESH_E_RUNTIME, "%s", text);
	else
		j->failed = mesh_fail(&j->why, j->kind == JOB_LOAD ? MESH_E_INVALID : MESH_E_RUNTIME, "%s%s",
		                      j->kind == JOB_LOAD ? "cannot load the archive: " : "cannot unpack: ", text);
}

/* Deletes the compressed layer now: otherwise syncfs would still write it to disk. */
static void pull_complete(struct job *j, const char *hex)
{
	CLEAN_FREE char *path = xasprintf("%s/blobs/sha256/%s", j->box.path, hex);
	(void)unlink(path); /* or later, with the job's directory */
	job_say(j, "%.12s: Pull complete", hex);
}

static void on_unpacked(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct unpack *u = arg;
	struct job *j = u->j;
	struct images *im = j->im;
	struct layer *l = u->layer;
	j->unpacking--;
	if (code) {
		layer_remove(im, l);
		unpack_failed(j, code, errout);
		free(u->blob);
	} else {
		if (u->blob)
			pull_complete(j, u->blob + 7);
		l->ready = true;
		l->bytes = atoll(buf_str(out));
		l->blob = u->blob;
		l->blob_bytes = u->blob_bytes;
	}
	free(u);
	step_all(im);
}

static void unpack(struct job *j, const struct need *n)
{
	struct images *im = j->im;
	struct archive_place at;
	if (!archive_find(&j->box, n->member, &at)) {
		j->failed = mesh_fail(&j->why, MESH_E_INVALID, "cannot load the archive: it has no '%s'", n->member);
		return;
	}
	struct unpack *u = XNEW(struct unpack);
	u->j = j;
	u->layer = layer_add(im, n->hash);
	const char *hex = strrchr(n->member, '/');
	if (j->kind == JOB_PULL && j->from == FROM_REGISTRY && hex) {
		u->blob = xasprintf("sha256:%s", hex + 1);
		u->blob_bytes = j->fetching ? n->size : at.size;
	}
	CLEAN_FREE char *path = at.path, *dir = layer_path(im, u->layer, ""),
			*offset = xasprintf("%lld", (long long)at.offset),
			*size = xasprintf("%lld", (long long)(j->fetching ? n->size : at.size)),
			*recipe = layer_path(im, u->layer, ".recipe"),
			*lock = j->fetching ? xasprintf("%s/" REGISTRY_LOCK, j->box.path) : NULL;
	const char *argv[] = { "mesh-layer", "unpack", path, offset, size, dir, recipe, n->hash + 7, lock, NULL };
	j->unpacking++;
	(void)mkdir(dir, 0755); /* if it fails, the child reports the error */
	child_run_as(im->loop, im->shim, argv, NULL, on_unpacked, u);
}

static void step(struct job *j)
{
	bool all = true;
	if (!j->needs.len)
		return;
	if (j->im->closing && !j->failed)
		j->failed = mesh_fail(&j->why, MESH_E_CLOSED, "meshd is stopping");
	for (size_t i = 0; i < j->needs.len && !j->failed; i++) {
		struct need *n = &j->needs.data[i];
		const struct layer *l = n->done ? NULL : layer_find(j->im, n->hash);
		n->done = n->done || (l && l->ready);
		all = all && n->done;
		if (!n->done && !l && j->unpacking < MAX_UNPACKING)
			unpack(j, n);
	}
	if (j->failed && j->fetching) {
		CLEAN_FREE char *lock = xasprintf("%s/" REGISTRY_LOCK, j->box.path);
		(void)unlink(lock); /* ends mesh-registry; repeated calls find it gone */
	}
	if (j->unpacking || j->fetching)
		return;
	if (j->failed) {
		job_fail(j, j->failed, "%s", j->why.msg);
	} else if (all) {
		on_whole(j, true);
		job_bring(j);
	}
}

/* ---- one image ---- */

int job_config(struct job *j, const struct buf *json, struct image_config *out, struct mesh_err *err)
{
	int rc = image_config_parse((char *)json->data, json->len, out, err);
	/* If a name has no manifest list, a registry returns its image whatever platform is asked for. */
	if (!rc && j->platform &&
	    ((j->want[0][0] && !streq(out->os, j->want[0])) ||
	     (j->want[1][0] && !streq(out->architecture, j->want[1]))))
		rc = mesh_fail(
			err, MESH_E_NOT_FOUND,
			"image with reference %s was found but does not match the specified platform: wanted %s, "
			"actual: %s/%s",
			j->ref, j->platform, out->os ? out->os : "", out->architecture ? out->architecture : "");
	image_digest(json->data, json->len, j->id);
	return rc;
}

static int begin(struct job *j, const struct buf *json, const struct image_config *c, struct mesh_err *err)
{
	const struct image_parts *p = &j->parts.v[j->at];
	CLEAN_FREE char *img = made_in(j), *config = xasprintf("%s/config.json", img);
	if (c->layers.n != p->layers.n)
		return mesh_fail(err, MESH_E_INVALID,
		                 "cannot load the archive: an image's configuration has %zu layers, its manifest %zu",
		                 c->layers.n, p->layers.n);
	for (size_t i = 0; i < c->layers.n; i++) {
		if (strncmp(c->layers.v[i], "sha256:", 7) || strlen(c->layers.v[i]) != 71)
			return mesh_fail(err, MESH_E_INVALID, "cannot load the archive: a layer has no sha256 digest");
		struct need n = { xstrdup(c->layers.v[i]), xstrdup(p->layers.v[i]), p->sizes ? p->sizes[i] : -1,
			          false };
		vec_push(&j->needs, n);
		strs_add(&j->hold, n.hash);
	}
	if (mkdir(img, 0700))
		return mesh_fail(err, -errno, "cannot make '%s'", img);
	/* Images that no registry knows have no manifests. */
	CLEAN_FREE char *got = job_documents(j), *kept = xasprintf("%s/manifests", img);
	if (j->kind == JOB_PULL && rename(got, kept) && errno != ENOENT)
		return mesh_fail(err, -errno, "cannot keep '%s'", kept);
	return fs_write(config, json->data, json->len, 0600, FS_CACHED, err);
}

/*
 * Begins to add the image j->parts.v[j->at]. 1: it is complete. 0: step must unpack its layers first. Negative: an
 * error.
 */
static int bring_one(struct job *j, struct mesh_err *err)
{
	struct image_config c = { 0 };
	struct buf b = { 0 };
	int rc = j->config.len ? 0 : archive_read(&j->box, j->parts.v[j->at].config, &b, err);
	const struct buf *json = j->config.len ? &j->config : &b;
	if (!rc)
		rc = job_config(j, json, &c, err);
	if (!rc && j->from == FROM_NODE)
		rc = node_verify(j, err);
	bool here = !rc && job_has_image(j);
	if (!rc && !here)
		rc = begin(j, json, &c, err);
	if (!rc && (here || !c.layers.n)) {
		on_whole(j, !here);
		rc = 1;
	}
	image_config_clear(&c);
	buf_fini(&b);
	return rc;
}

void job_bring(struct job *j)
{
	struct mesh_err err = { 0 };
	int rc = 1;
	while (rc == 1 && j->at < j->parts.n)
		rc = bring_one(j, &err);
	if (rc == 1 && j->fetching)
		return; /* the image came here in another way meanwhile */
	if (rc == 1)
		job_keep(j);
	else if (rc)
		job_fail(j, rc, "%s", mesh_err_text(&err, rc));
	else
		step(j);
}

void job_bring_rest(struct job *j)
{
	if (j->needs.len)
		step(j);
	else if (j->failed)
		job_fail(j, j->failed, "%s", j->why.msg);
	else
		job_bring(j);
}
