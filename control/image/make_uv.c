/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes an image from the layers of its parent and a new one, or from the new one alone (docker commit, docker import).
 */
#include "control/image/images_int.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/fs.h"

static void finish(struct job *j, struct layer *l);

static json_t *config_of(const struct images *im, const char *id)
{
	CLEAN_FREE char *dir = image_dir(im, id), *path = xasprintf("%s/config.json", dir);
	return image_config_tree(path);
}

/* Checks that the parent's layers are on this node, and keeps them there while the job runs. */
static int take_parent(struct job *j, struct mesh_err *err)
{
	const struct image *p = j->parent ? images_find(j->im, j->parent) : NULL;
	if (!j->parent)
		return 0;
	if (!p)
		return mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s", j->parent);
	for (size_t i = 0; i < p->config.layers.n; i++) {
		const struct layer *l = layer_find(j->im, p->config.layers.v[i]);
		if (!l || !l->ready)
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"image %.19s was unpacked by an earlier release, without its layers: remove it and "
				"load or pull it again",
				p->id);
		strs_add(&j->hold, p->config.layers.v[i]);
	}
	str_set(&j->parent, p->id);
	return 0;
}

static void on_unpacked(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	struct layer *l = j->making, *same;
	long long bytes;
	char hash[65] = "";
	if (!job_step_ok(j, code, errout) || sscanf(buf_str(out), "%lld %64[0-9a-f]", &bytes, hash) != 2) {
		if (!code)
			job_fail(j, MESH_E_RUNTIME, "the layer was not made");
		return;
	}
	CLEAN_FREE char *name = xasprintf("sha256:%s", hash);
	same = layer_find(j->im, name);
	strs_add(&j->hold, name);
	j->making = NULL;
	if (same && same->ready) {
		layer_remove(j->im, l);
		l = same;
	} else {
		str_set(&l->hash, name);
		l->bytes = bytes;
		l->ready = true;
	}
	finish(j, l);
}

static void unpack(struct job *j, const char *archive)
{
	struct images *im = j->im;
	j->making = layer_add(im, "");
	CLEAN_FREE char *dir = layer_path(im, j->making, ""), *recipe = layer_path(im, j->making, ".recipe");
	const char *argv[] = { "mesh-layer", "unpack", archive, "0", "-1", dir, recipe, "-", NULL };
	(void)mkdir(dir, 0755); /* if it fails, the child reports the error */
	child_run_as(im->loop, im->shim, argv, NULL, on_unpacked, j);
}

static void on_packed(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	(void)out;
	if (!job_step_ok(j, code, errout))
		return;
	CLEAN_FREE char *in = xasprintf("%s/in", j->tmp);
	unpack(j, in);
}

void make_start(struct job *j)
{
	struct mesh_err err = { 0 };
	int rc = take_parent(j, &err);
	if (rc) {
		job_fail(j, rc, "%s", err.msg);
		return;
	}
	if (job_make_tmp(j))
		return;
	if (!j->upper) {
		unpack(j, j->archive);
		return;
	}
	CLEAN_FREE char *in = xasprintf("%s/in", j->tmp);
	const char **argv = xcalloc(j->mounts.n + 5, sizeof(*argv));
	memcpy(argv, (const char *[]){ "mesh-layer", "changes", j->upper, in }, 4 * sizeof(*argv));
	for (size_t i = 0; i < j->mounts.n; i++)
		argv[4 + i] = j->mounts.v[i];
	child_run_as(j->im->loop, j->im->shim, argv, NULL, on_packed, j);
	free(argv);
}

/* ---- the new image's configuration ---- */

static json_t *array_of(json_t *o, const char *key)
{
	json_t *a = json_object_get(o, key);
	if (!json_is_array(a))
		json_object_set_new(o, key, a = json_array());
	return a;
}

static void set_text(json_t *o, const char *key, const char *value)
{
	if (value && *value)
		json_object_set_new(o, key, json_string(value));
	else
		json_object_del(o, key);
}

static json_t *make_config(const struct job *j, const struct layer *l)
{
	json_t *root = j->parent ? config_of(j->im, j->parent) : NULL, *config, *rootfs, *step = json_object();
	char now[CLOCK_TEXT_MAX];
	clock_format(clock_wall_ns(), now);
	if (!root)
		root = json_pack("{s:s,s:s}", "architecture", IMAGE_ARCH, "os", "linux");
	if (j->platform) {
		set_text(root, "os", j->want[0]);
		set_text(root, "architecture", j->want[1][0] ? j->want[1] : IMAGE_ARCH);
		set_text(root, "variant", j->want[2]);
	}
	config = json_loads(j->new_config ? j->new_config : "{}", 0, NULL);
	json_object_set_new(root, "config", config ? config : json_object());
	json_object_del(root, "container_config");
	json_object_del(root, "container");
	set_text(root, "author", j->author);
	set_text(root, "comment", j->comment);
	set_text(root, "created", now);
	set_text(root, "parent", j->parent);
	set_text(step, "created", now);
	set_text(step, "created_by", j->created_by);
	set_text(step, "author", j->author);
	set_text(step, "comment", j->comment);
	json_array_append_new(array_of(root, "history"), step);
	rootfs = json_object_get(root, "rootfs");
	if (!rootfs)
		json_object_set_new(root, "rootfs", rootfs = json_pack("{s:s}", "type", "layers"));
	json_array_append_new(array_of(rootfs, "diff_ids"), json_string(l->hash));
	return root;
}

static void finish(struct job *j, struct layer *l)
{
	struct mesh_err err = { 0 };
	struct image_config checked = { 0 };
	json_t *root = make_config(j, l);
	char *text = json_dumps(root, JSON_COMPACT);
	struct brought b = { .dir = xasprintf("%s/img-0", j->tmp) };
	CLEAN_FREE char *config = xasprintf("%s/config.json", b.dir);
	json_decref(root);
	image_digest(text, strlen(text), b.id);
	if (j->ref)
		strs_add(&b.tags, j->ref);
	vec_push(&j->brought, b);
	int rc = mkdir(b.dir, 0700) ? mesh_fail(&err, -errno, "cannot make '%s'", b.dir) : 0;
	if (!rc)
		rc = image_config_parse(text, strlen(text), &checked, &err);
	image_config_clear(&checked);
	if (!rc)
		rc = fs_write(config, text, strlen(text), 0600, FS_CACHED, &err);
	free(text);
	if (rc)
		job_fail(j, rc, "%s", err.msg);
	else
		job_keep(j);
}
