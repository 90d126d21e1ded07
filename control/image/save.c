/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The arguments with which mesh-layer writes images as a docker archive. */
#include <dirent.h>
#include <jansson.h>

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
	CLEAN_BUF struct buf blobs = { 0 }, refs = { 0 };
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

static void add_documents(const struct images *im, const struct image *i, struct str_list *args)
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
		rc = img ? image_need_layers(im, img, NULL, err)
		         : mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s", refs->v[i]);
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
	int rc = l.image ? image_need_layers(im, l.image, NULL, err)
	                 : mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s", want->ref);
	strs_add(args, "mesh-layer");
	strs_add(args, "save");
	strs_add(args, want->packed ? "-zstd" : "-");
	if (!rc) {
		add_image(im, &l, &want->have, manifest, args);
		add_documents(im, l.image, args);
	}
	json_decref(l.tags);
	add_manifest(manifest, args);
	return rc;
}
