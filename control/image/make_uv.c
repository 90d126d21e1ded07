/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes an image from the layers of its parent and a new one, or from the new one alone (docker commit, docker import).
 */
#include "base/core/sha256.h"
#include "control/image/images_int.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/clock.h"
#include "base/os/fs.h"

struct make {
	struct job job;
	/* copies of the fields of struct images_new */
	char *parent, *upper, *archive, *config, *author, *comment, *created_by;
	struct str_list mounts;
	char platform[3][32];    /* operating system, architecture and variant; all "": none was asked for */
	struct layer *unpacking; /* the new layer, as long as its digest is unknown */
	struct new_image image;
};

static void finish(struct make *m, struct layer *l);

static json_t *config_of(const struct images *im, const char *id)
{
	CLEAN_FREE char *dir = image_dir(im, id), *path = xasprintf("%s/config.json", dir);
	return image_config_tree(path);
}

/* Checks that the parent's layers are on this node, and keeps them there while the job runs. */
static int take_parent(struct make *m, struct mesh_err *err)
{
	if (!m->parent)
		return 0;
	const struct image *p = images_find(m->job.im, m->parent);
	if (!p)
		return mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s", m->parent);
	str_set(&m->parent, p->id);
	return image_need_layers(m->job.im, p, &m->job.hold, err);
}

static void on_unpacked(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct make *m = arg;
	struct job *j = &m->job;
	long long bytes;
	char hash[65] = "";
	if (!job_step_ok(j, code, errout, "cannot read the new layer"))
		return;
	if (sscanf(buf_str(out), "%lld %64[0-9a-f]", &bytes, hash) != 2) {
		job_fail(j, MESH_E_RUNTIME, "the layer was not made");
		return;
	}
	CLEAN_FREE char *name = xasprintf("sha256:%s", hash);
	struct layer *l = TAKE(m->unpacking), *same = layer_find(j->im, name);
	strs_add(&j->hold, name);
	if (same && same->ready) {
		layer_remove(j->im, l);
		l = same;
	} else {
		str_set(&l->hash, name);
		l->bytes = bytes;
		l->ready = true;
	}
	finish(m, l);
}

static void unpack(struct make *m, const char *archive)
{
	struct images *im = m->job.im;
	m->unpacking = layer_add(im, "");
	CLEAN_FREE char *dir = layer_path(im, m->unpacking, ""), *recipe = layer_path(im, m->unpacking, ".recipe");
	const char *argv[] = { "mesh-layer", "unpack", archive, "0", "-1", dir, recipe, "-", NULL };
	(void)mkdir(dir, 0755); /* if it fails, the child reports the error */
	job_run_shim(&m->job, argv, on_unpacked, m);
}

static void on_packed(void *arg, int code, struct buf *, struct buf *errout)
{
	struct make *m = arg;
	CLEAN_FREE char *in = xasprintf("%s/in", m->job.tmp);
	if (job_step_ok(&m->job, code, errout, "cannot read the new layer"))
		unpack(m, in);
}

static void start(struct job *j)
{
	struct make *m = CONTAINER_OF(j, struct make, job);
	struct mesh_err err = { 0 };
	int rc = take_parent(m, &err);
	if (rc)
		job_fail(j, rc, "%s", err.msg);
	if (rc || job_make_tmp(j))
		return;
	if (!m->upper) {
		unpack(m, m->archive);
		return;
	}
	CLEAN_FREE char *in = xasprintf("%s/in", j->tmp);
	CLEAN_FREE const char **argv = xcalloc(m->mounts.n + 5, sizeof(*argv));
	memcpy(argv, (const char *[]){ "mesh-layer", "changes", m->upper, in }, 4 * sizeof(*argv));
	for (size_t i = 0; i < m->mounts.n; i++)
		argv[4 + i] = m->mounts.v[i];
	job_run_shim(j, argv, on_packed, m);
}

static void fini(struct job *j)
{
	struct make *m = CONTAINER_OF(j, struct make, job);
	char *texts[] = {
		m->parent, m->upper, m->archive, m->config, m->author, m->comment, m->created_by, m->image.dir
	};
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		free(texts[i]);
	strs_clear(&m->mounts);
	strs_clear(&m->image.tags);
	if (m->unpacking)
		layer_remove(j->im, m->unpacking);
}

static const struct job_type make_type = { sizeof(struct make), .fini = fini };

void images_make(struct images *im, const struct images_new *n, images_cb cb, void *arg)
{
	struct make *m = job_new(im, &make_type, NULL, cb, arg);
	m->parent = xstrdup(n->parent);
	m->upper = xstrdup(n->upper);
	m->archive = xstrdup(n->archive);
	m->config = xstrdup(n->config ? n->config : "{}");
	m->author = xstrdup(n->author);
	m->comment = xstrdup(n->comment);
	m->created_by = xstrdup(n->created_by);
	strs_add_all(&m->mounts, &n->mounts);
	if (n->name)
		strs_add(&m->image.tags, n->name);
	if (n->platform)
		(void)image_platform_parse(n->platform, m->platform, NULL); /* callers have checked it */
	job_queue(&m->job, start);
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

static json_t *make_config(const struct make *m, const struct layer *l)
{
	json_t *root = m->parent ? config_of(m->job.im, m->parent) : NULL, *config, *rootfs, *step = json_object();
	char now[CLOCK_TEXT_MAX];
	clock_format(clock_wall_ns(), now);
	if (!root)
		root = json_pack("{s:s,s:s}", "architecture", IMAGE_ARCH, "os", "linux");
	if (*m->platform[0]) {
		set_text(root, "os", m->platform[0]);
		set_text(root, "architecture", m->platform[1][0] ? m->platform[1] : IMAGE_ARCH);
		set_text(root, "variant", m->platform[2]);
	}
	config = json_loads(m->config, 0, NULL);
	json_object_set_new(root, "config", config ? config : json_object());
	json_object_del(root, "container_config");
	json_object_del(root, "container");
	set_text(root, "author", m->author);
	set_text(root, "comment", m->comment);
	set_text(root, "created", now);
	set_text(root, "parent", m->parent);
	set_text(step, "created", now);
	set_text(step, "created_by", m->created_by);
	set_text(step, "author", m->author);
	set_text(step, "comment", m->comment);
	json_array_append_new(array_of(root, "history"), step);
	rootfs = json_object_get(root, "rootfs");
	if (!rootfs)
		json_object_set_new(root, "rootfs", rootfs = json_pack("{s:s}", "type", "layers"));
	json_array_append_new(array_of(rootfs, "diff_ids"), json_string(l->hash));
	return root;
}

static void finish(struct make *m, struct layer *l)
{
	struct mesh_err err = { 0 };
	struct image_config checked = { 0 };
	json_t *root = make_config(m, l);
	char *text = json_dumps(root, JSON_COMPACT);
	m->image.dir = xasprintf("%s/img-0", m->job.tmp);
	CLEAN_FREE char *config = xasprintf("%s/config.json", m->image.dir);
	json_decref(root);
	sha256_text(text, strlen(text), m->image.id);
	int rc = mkdir(m->image.dir, 0700) ? mesh_fail(&err, -errno, "cannot make '%s'", m->image.dir) : 0;
	if (!rc)
		rc = image_config_parse(text, strlen(text), &checked, &err);
	image_config_clear(&checked);
	if (!rc)
		rc = fs_write(config, text, strlen(text), 0600, FS_CACHED, &err);
	free(text);
	if (rc)
		job_fail(&m->job, rc, "%s", err.msg);
	else
		job_keep(&m->job, &m->image, 1);
}
