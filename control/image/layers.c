/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the list of this node's layers. A layer is removed when no image and no running job needs it. */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "control/helpers/layer/layer.h"
#include "control/image/images_int.h"
#include "control/image/parents.h"

bool layer_arriving(const struct layer *l)
{
	return l->arriving && *l->arriving;
}

struct layer *layer_find(const struct images *im, const char *hash)
{
	struct layer *best = NULL;
	for (size_t i = 0; i < im->layers.len && !(best && best->ready); i++) {
		struct layer *l = im->layers.data[i];
		if (streq(l->hash, hash) && (!best || l->ready || layer_arriving(best)))
			best = l;
	}
	return best;
}

struct layer *layer_add(struct images *im, const char *hash)
{
	struct layer *l = XNEW(struct layer);
	l->hash = xstrdup(hash);
	l->number = ++im->layer_last;
	vec_push(&im->layers, l);
	return l;
}

char *layer_path(const struct images *im, const struct layer *l, const char *end)
{
	return xasprintf("%s/layers/%u%s", im->dir, l->number, end);
}

void layer_free(struct layer *l)
{
	free(l->hash);
	free(l->blob);
	free(l);
}

void layer_remove(struct images *im, struct layer *l)
{
	CLEAN_FREE char *dir = layer_path(im, l, ""), *recipe = layer_path(im, l, ".recipe"),
			*implied = layer_path(im, l, LAYER_IMPLIED);
	for (size_t i = 0; i < im->layers.len; i++)
		if (im->layers.data[i] == l) {
			vec_remove(&im->layers, i);
			break;
		}
	(void)unlink(recipe); /* a layer that failed to unpack may lack both */
	(void)unlink(implied);
	image_discard(im, dir);
	layer_free(l);
}

static bool wanted(struct images *im, const char *hash)
{
	for (size_t i = 0; i < im->all.len; i++)
		if (strs_has(&im->all.data[i]->config.layers, hash))
			return true;
	for (size_t i = 0; i < im->running.len; i++)
		if (strs_has(&im->running.data[i]->hold, hash))
			return im->held = true;
	return false;
}

void layers_trim(struct images *im)
{
	im->held = false;
	for (size_t i = im->layers.len; i-- > 0;)
		if (im->layers.data[i]->ready && !wanted(im, im->layers.data[i]->hash))
			layer_remove(im, im->layers.data[i]);
}

/*
 * A layer that an image has twice is listed once, at its upper place: there it hides all that it has at the lower one.
 */
int image_lower(const struct images *im, struct image *img)
{
	const struct str_list *hashes = &img->config.layers;
	struct buf b = { 0 };
	size_t n = 0;
	CLEAN_FREE char *dir = image_dir(im, img->id), *parents = xasprintf("%s/" PARENTS_DIR, dir);
	buf_printf(&b, "%s/layers", im->dir);
	if (!access(parents, F_OK))
		buf_printf(&b, ":..%s", parents + strlen(im->dir));
	for (size_t i = hashes->n; i-- > 0;) {
		const struct layer *l = layer_find(im, hashes->v[i]);
		bool above = false;
		for (size_t k = i + 1; k < hashes->n; k++)
			above |= streq(hashes->v[k], hashes->v[i]);
		if (!l || !l->ready) {
			buf_fini(&b);
			return -ENOENT;
		}
		if (above)
			continue;
		buf_printf(&b, ":%u", l->number);
		n++;
	}
	if (!n)
		buf_puts(&b, ":0"); /* an image without layers: directory 0 is empty */
	img->lower = buf_take_str(&b);
	if (n < 2)
		img->rootfs = xasprintf("%s/layers/%s", im->dir, strrchr(img->lower, ':') + 1);
	return 0;
}

int64_t image_layers_bytes(const struct images *im, const struct image *img)
{
	int64_t sum = 0;
	for (size_t i = 0; i < img->config.layers.n; i++) {
		const struct layer *l = layer_find(im, img->config.layers.v[i]);
		sum += l ? l->bytes : 0;
	}
	return sum;
}

int64_t images_shared_bytes(const struct images *im, const struct image *i)
{
	int64_t sum = 0;
	for (size_t n = 0; n < i->config.layers.n; n++) {
		const struct layer *l = layer_find(im, i->config.layers.v[n]);
		bool shared = false;
		for (size_t k = 0; l && !shared && k < im->all.len; k++) {
			const struct image *o = im->all.data[k];
			shared = o != i && !o->removed && strs_has(&o->config.layers, l->hash);
		}
		sum += shared ? l->bytes : 0;
	}
	return sum;
}

int64_t images_bytes(const struct images *im, const struct image *const *v, size_t n)
{
	int64_t sum = 0;
	for (size_t i = 0; i < im->layers.len; i++) {
		const struct layer *l = im->layers.data[i];
		bool has = false;
		for (size_t k = 0; l->ready && !has && k < n; k++)
			has = strs_has(&v[k]->config.layers, l->hash);
		sum += has ? l->bytes : 0;
	}
	for (size_t k = 0; k < n; k++) /* unpacked by an earlier release: without layers of its own */
		sum += image_layers_bytes(im, v[k]) ? 0 : v[k]->size_bytes;
	return sum;
}

void layers_sweep(struct images *im)
{
	char path[PATH_MAX];
	for (size_t i = im->layers.len; i-- > 0;) {
		CLEAN_FREE char *dir = layer_path(im, im->layers.data[i], "");
		if (access(dir, F_OK) == 0)
			continue;
		layer_free(im->layers.data[i]);
		vec_remove(&im->layers, i);
	}
	snprintf(path, sizeof(path), "%s/layers", im->dir);
	CLEAN_DIR DIR *d = opendir(path);
	for (struct dirent *e; d && (e = readdir(d));) {
		unsigned long number = strtoul(e->d_name, NULL, 10);
		bool known = e->d_name[0] == '.' || !number;
		for (size_t i = 0; i < im->layers.len && !known; i++)
			known = im->layers.data[i]->number == number;
		snprintf(path, sizeof(path), "%s/layers/%s", im->dir, e->d_name);
		if (!known)
			fs_remove_tree(path);
	}
}

int image_need_layers(const struct images *im, const struct image *img, struct str_list *hold, struct mesh_err *err)
{
	for (size_t i = 0; i < img->config.layers.n; i++) {
		const struct layer *l = layer_find(im, img->config.layers.v[i]);
		if (!l || !l->ready)
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"image %.19s was unpacked by an earlier release, without its layers: remove it and "
				"load or pull it again",
				img->id);
		if (hold)
			strs_add(hold, l->hash);
	}
	return 0;
}

void layers_ready(const struct images *im, struct str_list *out)
{
	for (size_t i = 0; i < im->layers.len; i++)
		if (im->layers.data[i]->ready)
			strs_add(out, im->layers.data[i]->hash);
}
