/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes images as docker archives, and pushes them: skopeo copies such an archive to the registry. */
#include <dirent.h>
#include <jansson.h>
#include <stdio.h>

#include "base/fs.h"
#include "base/log.h"
#include "control/image/images_int.h"

/* An entry of manifest.json: an image, and those of its names that were asked for. */
struct leaving {
	const struct image *image;
	json_t *tags;
};

/* Leaves out the data of the layers in without (nullable). */
static void add_layers(struct images *im, const struct image *i, const struct str_list *without, json_t *names,
                       struct str_list *args)
{
	for (size_t k = 0; k < i->config.layers.n; k++) {
		const struct layer *l = layer_find(im, i->config.layers.v[k]);
		CLEAN_FREE char *name = xasprintf("blobs/sha256/%s", l->hash + 7), *dir = layer_path(im, l, ""),
				*recipe = layer_path(im, l, ".recipe");
		json_array_append_new(names, json_string(name));
		if (strs_has(args, name) || (without && strs_has(without, l->hash)))
			continue;
		strs_add(args, "layer");
		strs_add(args, name);
		strs_add(args, dir);
		strs_add(args, recipe);
		strs_add(args, l->hash + 7);
	}
}

static int check(const struct images *im, const struct image *i, struct mesh_err *err)
{
	for (size_t k = 0; k < i->config.layers.n; k++)
		if (!layer_find(im, i->config.layers.v[k]))
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"image %.19s was unpacked by an earlier release, without its layers: remove it and "
				"load or pull it again",
				i->id);
	return 0;
}

static void add_image(struct images *im, const struct leaving *l, const struct str_list *without, json_t *manifest,
                      struct str_list *args)
{
	const struct image *i = l->image;
	json_t *layers = json_array();
	CLEAN_FREE char *dir = image_dir(im, i->id), *path = xasprintf("%s/config.json", dir),
			*name = xasprintf("blobs/sha256/%s", i->id + 7);
	strs_add(args, "file");
	strs_add(args, name);
	strs_add(args, path);
	add_layers(im, i, without, layers, args);
	json_array_append_new(manifest,
	                      json_pack("{s:s,s:O,s:o}", "Config", name, "RepoTags", l->tags, "Layers", layers));
}

/* With it the archive is an OCI layout too, as the engine's is since version 25. */
static void add_oci_manifest(const struct leaving *l, struct str_list *args)
{
	struct buf blobs = { 0 }, refs = { 0 };
	char full[512];
	const json_t *tag;
	size_t k;
	buf_printf(&blobs, "blobs/sha256/%s", l->image->id + 7);
	for (k = 0; k < l->image->config.layers.n; k++)
		buf_printf(&blobs, " blobs/sha256/%s", l->image->config.layers.v[k] + 7);
	json_array_foreach(l->tags, k, tag)
		if (!image_ref_normalize(json_string_value(tag), full, NULL))
			buf_printf(&refs, "%s%s", refs.len ? " " : "", full);
	strs_add(args, "manifest");
	strs_add(args, buf_str(&blobs));
	strs_add(args, buf_str(&refs));
	buf_fini(&blobs);
	buf_fini(&refs);
}

/* Takes manifest. */
static void add_manifest(json_t *manifest, struct str_list *args)
{
	char *text = json_dumps(manifest, JSON_COMPACT);
	strs_add(args, "text");
	strs_add(args, "manifest.json");
	strs_add(args, text);
	free(text);
	json_decref(manifest);
}

static int visible(const struct dirent *e)
{
	return e->d_name[0] != '.';
}

static void add_proof(const struct images *im, const struct image *i, struct str_list *args)
{
	CLEAN_FREE char *dir = image_dir(im, i->id), *from = xasprintf("%s/manifests", dir);
	struct dirent **list = NULL;
	int n = scandir(from, &list, visible, alphasort);
	for (int k = 0; k < n; k++) {
		CLEAN_FREE char *name = xasprintf("manifests/%s", list[k]->d_name),
				*path = xasprintf("%s/%s", from, list[k]->d_name);
		strs_add(args, "file");
		strs_add(args, name);
		strs_add(args, path);
		free(list[k]);
	}
	free(list);
}

int images_save_args(struct images *im, const struct str_list *refs, const char *to, struct str_list *args,
                     struct mesh_err *err)
{
	struct VEC(struct leaving) all = { 0 };
	json_t *manifest = json_array();
	char name[512];
	int rc = 0;
	for (size_t i = 0; i < refs->n && !rc; i++) {
		const struct image *img = images_find(im, refs->v[i]);
		size_t at = 0;
		rc = img ? check(im, img, err) : mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s", refs->v[i]);
		while (!rc && at < all.len && all.data[at].image != img)
			at++;
		if (!rc && at == all.len)
			vec_push(&all, ((struct leaving){ img, json_array() }));
		if (!rc && image_name(refs->v[i], name) == 0 && strs_has(&img->tags, name))
			json_array_append_new(all.data[at].tags, json_string(name));
	}
	strs_add(args, "mesh-layer");
	strs_add(args, "save");
	strs_add(args, to);
	for (size_t i = 0; i < all.len; i++) {
		if (!rc) {
			add_image(im, &all.data[i], NULL, manifest, args);
			add_oci_manifest(&all.data[i], args);
		}
		json_decref(all.data[i].tags);
	}
	vec_fini(&all);
	add_manifest(manifest, args);
	return rc;
}

int images_share_args(struct images *im, const struct images_share *want, struct str_list *args, struct mesh_err *err)
{
	const struct leaving l = { images_find(im, want->ref), json_array() };
	json_t *manifest = json_array();
	int rc = l.image ? check(im, l.image, err) : mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s", want->ref);
	strs_add(args, "mesh-layer");
	strs_add(args, "save");
	strs_add(args, want->packed ? "-zstd" : "-");
	if (!rc) {
		add_image(im, &l, &want->have, manifest, args);
		add_proof(im, l.image, args);
	}
	json_decref(l.tags);
	add_manifest(manifest, args);
	return rc;
}

/* ---- push ---- */

/* One line for each layer, as docker's client shows them. */
static void say_layers(struct job *j, const char *what)
{
	const struct image *i = images_find(j->im, j->ref);
	for (size_t k = 0; i && k < i->config.layers.n; k++)
		job_say(j, "%.12s: %s", i->config.layers.v[k] + strcspn(i->config.layers.v[k], ":") + 1, what);
}

/* From now on the image can be named by the digest that the registry knows it by. size: of its manifest; 0: unknown. */
static void keep_digest(struct job *j, size_t size)
{
	CLEAN_FREE char *path = xasprintf("%s/digest", j->tmp);
	struct image *i = (struct image *)(uintptr_t)images_find(j->im, j->ref);
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	if (i && !fs_read(path, 256, &b, NULL)) {
		buf_put_u8(&b, 0);
		CLEAN_FREE char *digest = xstrndup((const char *)b.data, strcspn((const char *)b.data, "\n"));
		CLEAN_FREE char *sized = size ? xasprintf(" size: %zu", size) : xstrdup("");
		image_add_digest(i, j->ref, digest);
		job_say(j, "%s: digest: %s%s", strrchr(j->ref, ':') + 1, digest, sized);
		if (image_index_save(j->im, &err))
			log_warn("the digest of a pushed image is not kept error=\"%s\"", err.msg);
	}
	buf_fini(&b);
}

static void on_manifest(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	(void)errout;
	keep_digest(j, code ? 0 : out->len);
	job_end(j, 0, images_find(j->im, j->ref), NULL);
}

static void on_pushed(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	(void)out;
	if (!job_step_ok(j, code, errout))
		return;
	say_layers(j, "Pushed");
	const char *argv[] = { "skopeo",     "inspect", "--raw",
		               "--authfile", j->auth,   j->insecure ? "--tls-verify=false" : "--tls-verify=true",
		               j->src,       NULL };
	job_run(j, argv, on_manifest);
}

static void on_saved(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	char familiar[512];
	(void)out;
	if (!job_step_ok(j, code, errout))
		return;
	image_ref_familiar(j->ref, familiar);
	CLEAN_FREE char *from = xasprintf("docker-archive:%s/out:%s", j->tmp, familiar);
	CLEAN_FREE char *digest = xasprintf("%s/digest", j->tmp);
	const char *argv[] = { "skopeo",
		               "copy",
		               "--authfile",
		               j->auth,
		               "--digestfile",
		               digest,
		               j->insecure ? "--dest-tls-verify=false" : "--dest-tls-verify=true",
		               from,
		               j->src,
		               NULL };
	job_run(j, argv, on_pushed);
}

void push_start(struct job *j)
{
	struct str_list refs = { &j->ref, 1 }, args = { 0 };
	struct mesh_err err = { 0 };
	if (job_reach_registry(j))
		return;
	CLEAN_FREE char *to = xasprintf("%s/out", j->tmp);
	int rc = images_save_args(j->im, &refs, to, &args, &err);
	const char **argv = xcalloc(args.n + 1, sizeof(*argv));
	memcpy(argv, args.v, args.n * sizeof(*argv));
	if (rc) {
		job_fail(j, rc, "%s", err.msg);
	} else {
		const char *slash = strrchr(j->ref, '/'), *name = slash ? slash : j->ref;
		job_say(j, "The push refers to repository [%.*s]", (int)(name - j->ref + (long)strcspn(name, "@:")),
		        j->ref);
		say_layers(j, "Preparing");
		child_run_as(j->im->loop, j->im->shim, argv, NULL, on_saved, j);
	}
	free(argv);
	strs_clear(&args);
}
