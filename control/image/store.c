/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds, tags and removes images, and reads and writes the index. */
#include "control/image/images_int.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"

/* The index is all that names layers and images, so it has a copy. Sweeps of all releases leave a name with a dot. */
#define INDEX_COPY ".index"

struct record { /* an image in the index on disk */
	char *id;
	struct str_list tags, digests; /* as shown: "nginx:latest", "nginx@sha256:..." */
	int64_t size;
	bool removed; /* its files stay for containers that use it */
	bool fetched;
	node_id origin;
	int64_t needed_at;
	char *spare_of;
};
struct layer_record {
	char *hash, *blob;
	uint32_t number;
	int64_t size, blob_size;
};
struct index_file {
	SCH_LIST(struct record) images;
	SCH_LIST(struct layer_record) layers;
};
#define T record
static SCHEMA(SF(1, STR, "id", id, 0),
              SF(2, STRS, "tags", tags, 0),
              SF(3, STRS, "digests", digests, 0),
              SF(4, I64, "size", size, 0),
              SF(5, BOOL, "removed", removed, 0),
              SF(6, BOOL, "fetched", fetched, 0),
              SF(7, ID, "origin", origin, 0),
              SF(8, TIME, "neededAt", needed_at, 0),
              SF(9, STR, "spareOf", spare_of, 0));
#undef T
#define T layer_record
static SCHEMA(SF(1, STR, "hash", hash, 0),
                 SF(2, U32, "number", number, 0),
                 SF(3, I64, "size", size, 0),
                 SF(4, STR, "blob", blob, 0),
                 SF(5, I64, "blobSize", blob_size, 0));
#undef T
#define T index_file
static SCHEMA_AS(index_schema,
                 SF_LIST(1, "images", images, record, 0),
                 SF_LIST(2, "layers", layers, layer_record, 0));
#undef T

char *image_dir(const struct images *im, const char *id)
{
	return xasprintf("%s/%s", im->dir, strchr(id, ':') ? strchr(id, ':') + 1 : id);
}

void image_free(struct image *i)
{
	if (!i)
		return;
	strs_clear(&i->tags);
	strs_clear(&i->digests);
	image_config_clear(&i->config);
	free(i->rootfs);
	free(i->lower);
	free(i->spare_of);
	if (i->view >= 0)
		close(i->view);
	free(i);
}

int image_index_save(struct images *im, struct mesh_err *err)
{
	struct index_file f = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	char path[PATH_MAX];
	for (size_t i = 0; i < im->all.len; i++) {
		struct image *img = im->all.data[i];
		struct record *r = LIST_ADD(&f.images);
		r->id = xstrdup(img->id);
		r->size = img->size_bytes;
		r->removed = img->removed;
		r->fetched = img->fetched;
		r->origin = img->origin;
		r->spare_of = xstrdup(img->spare_of);
		r->needed_at = img->needed_saved = img->needed_at;
		strs_add_all(&r->tags, &img->tags);
		strs_add_all(&r->digests, &img->digests);
	}
	for (size_t i = 0; i < im->layers.len; i++) {
		const struct layer *l = im->layers.data[i];
		if (!l->synced)
			continue;
		struct layer_record *r = LIST_ADD(&f.layers);
		*r = (struct layer_record){ xstrdup(l->hash), xstrdup(l->blob), l->number, l->bytes, l->blob_bytes };
	}
	sch_encode(&index_schema, &f, &b);
	CLEAN_FREE char *copy = xasprintf("%s/" INDEX_COPY, im->dir);
	if (fs_write(copy, b.data, b.len, 0600, FS_SYNC, NULL))
		(void)unlink(copy); /* the next start makes it again */
	snprintf(path, sizeof(path), "%s/index", im->dir);
	int rc = fs_write(path, b.data, b.len, 0600, FS_SYNC, err);
	sch_clear(&index_schema, &f);
	return rc;
}

/* Earlier releases unpacked all layers of an image into one directory, rootfs. -ENOENT: this image has none. */
static int whole_rootfs(struct image *img, const char *dir)
{
	char *rootfs = xasprintf("%s/rootfs", dir);
	int rc = access(rootfs, F_OK) ? -errno : 0;
	if (rc) {
		free(rootfs);
		return rc;
	}
	img->rootfs = rootfs;
	img->lower = xstrdup(rootfs);
	return 0;
}

struct image *image_open(struct images *im, const char *id, struct mesh_err *err)
{
	CLEAN_FREE char *dir = image_dir(im, id);
	CLEAN_FREE char *config = xasprintf("%s/config.json", dir);
	struct image *img = XNEW(struct image);
	img->view = -1;
	snprintf(img->id, sizeof(img->id), "%s", id);
	int rc = image_config_load(config, &img->config, err);
	if (!rc && whole_rootfs(img, dir))
		rc = image_lower(im, img);
	if (rc) {
		image_free(img);
		return NULL;
	}
	return img;
}

static bool read_index(const char *path, struct buf *b)
{
	struct index_file f = { 0 };
	bool whole = !fs_read(path, STORE_FILE_MAX, b, NULL) && !sch_decode(&index_schema, &f, b->data, b->len);
	sch_clear(&index_schema, &f);
	return whole;
}

/* An index that is cut between two records can be decoded. It is then the beginning of its copy. */
static void mend_index(const struct images *im, const char *path)
{
	CLEAN_FREE char *copy_path = xasprintf("%s/" INDEX_COPY, im->dir);
	CLEAN_BUF struct buf index = { 0 }, copy = { 0 };
	struct mesh_err err = { 0 };
	bool has_index = read_index(path, &index), has_copy = read_index(copy_path, &copy);
	bool begins = has_copy && index.len <= copy.len && (!index.len || !memcmp(index.data, copy.data, index.len));
	int rc = 0;
	if (has_copy && copy.len && (!has_index || (begins && index.len < copy.len))) {
		log_warn("a file is damaged or missing, and is restored from its copy file=%s", path);
		rc = fs_write(path, copy.data, copy.len, 0600, FS_SYNC, &err);
	} else if (has_index && !begins) {
		rc = fs_write(copy_path, index.data, index.len, 0600, FS_SYNC, &err);
	}
	if (rc)
		log_warn("a file and its copy differ reason=\"%s\"", mesh_err_text(&err, rc));
}

int image_index_load(struct images *im, struct mesh_err *err)
{
	struct index_file f = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	char path[PATH_MAX];
	snprintf(path, sizeof(path), "%s/index", im->dir);
	mend_index(im, path);
	int rc = fs_read(path, STORE_FILE_MAX, &b, NULL);
	if (rc == -ENOENT)
		rc = 0;
	else if (rc)
		rc = mesh_fail(err, rc, "cannot read '%s'", path);
	else if (sch_decode(&index_schema, &f, b.data, b.len))
		rc = mesh_fail(err, MESH_E_CORRUPT,
		               "'%s' and its copy are damaged. Put it back from a backup; or remove it, which removes "
		               "all images, and load them again",
		               path);
	for (size_t i = 0; !rc && i < f.layers.n; i++) {
		struct layer_record *r = &f.layers.v[i];
		struct layer *l = layer_add(im, r->hash ? r->hash : "");
		l->number = r->number;
		l->ready = l->synced = true;
		l->bytes = r->size;
		l->blob = TAKE(r->blob);
		l->blob_bytes = r->blob_size;
		im->layer_last = l->number > im->layer_last ? l->number : im->layer_last;
	}
	if (!rc)
		layers_sweep(im);
	for (size_t i = 0; !rc && i < f.images.n; i++) {
		struct record *r = &f.images.v[i];
		struct image *img = r->id ? image_open(im, r->id, NULL) : NULL;
		if (!img) {
			log_warn("an image is incomplete and was dropped id=%s", r->id ? r->id : "");
			continue;
		}
		img->size_bytes = r->size;
		img->removed = r->removed;
		img->fetched = r->fetched;
		img->origin = r->origin;
		img->spare_of = TAKE(r->spare_of);
		img->needed_at = img->needed_saved = r->needed_at;
		img->tags = r->tags;
		img->digests = r->digests;
		r->tags = r->digests = (struct str_list){ 0 };
		vec_push(&im->all, img);
	}
	sch_clear(&index_schema, &f);
	return rc;
}

void image_sweep(struct images *im)
{
	CLEAN_DIR DIR *d = opendir(im->dir);
	for (struct dirent *e; d && (e = readdir(d));) {
		char path[PATH_MAX];
		bool known = e->d_name[0] == '.' || streq(e->d_name, "index") || streq(e->d_name, "layers");
		for (size_t i = 0; i < im->all.len && !known; i++)
			known = streq(strchr(im->all.data[i]->id, ':') + 1, e->d_name);
		if (known && !starts_with(e->d_name, ".tmp"))
			continue;
		snprintf(path, sizeof(path), "%s/%s", im->dir, e->d_name);
		fs_remove_tree(path);
	}
}

/* ---- lookup ---- */

int image_name(const char *ref, char out[512])
{
	char full[512];
	int rc = image_ref_normalize(ref, full, NULL);
	if (!rc)
		image_ref_familiar(full, out);
	return rc;
}

static bool has_tag(const struct image *i, const char *name)
{
	return strs_has(&i->tags, name);
}

static bool has_digest(const struct image *i, const char *normalized)
{
	/* "repo:tag@digest" matches "repo@digest" */
	const char *at = strchr(normalized, '@');
	for (size_t k = 0; at && k < i->digests.n; k++) {
		const char *mine = strchr(i->digests.v[k], '@');
		size_t repo = mine ? (size_t)(mine - i->digests.v[k]) : 0;
		if (mine && streq(mine, at) && strncmp(i->digests.v[k], normalized, repo) == 0 &&
		    strchr(":@", normalized[repo]))
			return true;
	}
	return at && streq(at + 1, i->id);
}

const struct image *images_find(struct images *im, const char *ref)
{
	char name[512];
	const struct image *found = NULL;
	if (image_name(ref, name) == 0)
		for (size_t i = 0; i < im->all.len; i++)
			if (!im->all.data[i]->removed &&
			    (strchr(name, '@') ? has_digest(im->all.data[i], name) : has_tag(im->all.data[i], name)))
				return im->all.data[i];
	const char *hex = starts_with(ref, "sha256:") ? ref + 7 : ref;
	size_t n = strlen(hex);
	if (n < 4 || strspn(hex, "0123456789abcdef") != n)
		return NULL;
	for (size_t i = 0; i < im->all.len; i++) {
		if (im->all.data[i]->removed || strncmp(im->all.data[i]->id + 7, hex, n) != 0)
			continue;
		if (found)
			return NULL;
		found = im->all.data[i];
	}
	return found;
}

const struct image *images_kept(struct images *im, const char *id)
{
	for (size_t i = 0; i < im->all.len; i++)
		if (streq(im->all.data[i]->id, id))
			return im->all.data[i];
	return NULL;
}

/* Removed images are at the end of the list. */
size_t images_list(struct images *im, const struct image *const **out)
{
	size_t n = 0;
	while (n < im->all.len && !im->all.data[n]->removed)
		n++;
	*out = (const struct image *const *)im->all.data;
	return n;
}

static bool take_from(struct str_list *l, const char *name)
{
	for (size_t k = 0; k < l->n; k++) {
		if (!streq(l->v[k], name))
			continue;
		free(l->v[k]);
		memmove(&l->v[k], &l->v[k + 1], (l->n - k - 1) * sizeof(*l->v));
		l->n--;
		return true;
	}
	return false;
}

void image_move_tag(struct images *im, struct image *to, const char *name)
{
	for (size_t i = 0; i < im->all.len; i++)
		(void)take_from(&im->all.data[i]->tags, name);
	strs_add(&to->tags, name);
}

void image_put(struct images *im, struct image *img)
{
	size_t at = 0;
	while (img->removed && at < im->all.len)
		at++;
	vec_push(&im->all, img);
	memmove(im->all.data + at + 1, im->all.data + at, (im->all.len - 1 - at) * sizeof(*im->all.data));
	im->all.data[at] = img;
}

static void take_out(struct images *im, const struct image *img)
{
	for (size_t i = 0; i < im->all.len; i++)
		if (im->all.data[i] == img) {
			vec_remove(&im->all, i);
			return;
		}
}

/* ---- removing and tagging ---- */

static enum image_use use_of(const struct images *im, const char *id, char container[65])
{
	*container = '\0';
	return im->use ? im->use(im->use_arg, id, container) : IMAGE_UNUSED;
}

/* Docker's message for an image that cannot be removed. */
static int refuse(const struct image *i, bool forced, const char *why, const char *container, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_CONFLICT, "conflict: unable to delete %.12s (%s) - image is %s%.12s", i->id + 7,
	                 forced ? "cannot be forced" : "must be forced", why, container);
}

/* May the image be removed by its id? */
static int check_whole(const struct images *im, const struct image *i, bool force, struct mesh_err *err)
{
	char container[65];
	enum image_use use = use_of(im, i->id, container);
	if (use == IMAGE_RUNS)
		return refuse(i, true, "being used by running container ", container, err);
	if (!force && i->tags.n > 1)
		return refuse(i, false, "referenced in multiple repositories", "", err);
	if (!force && use == IMAGE_OF_ENDED)
		return refuse(i, false, "being used by stopped container ", container, err);
	return 0;
}

/* Removes one name of an image. *whole: it was the last one, and no running container uses the image. */
static int remove_name(const struct images *im, struct image *i, const char *ref, const char *name, bool force,
                       struct images_gone *out, bool *whole, struct mesh_err *err)
{
	char container[65];
	enum image_use use = use_of(im, i->id, container);
	bool tag = has_tag(i, name), last = i->tags.n == (size_t)tag;
	if (last && use != IMAGE_UNUSED && !force)
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"conflict: unable to remove repository reference \"%s\" (must force) - container %.12s "
			"is using its referenced image %.12s",
			ref, container, i->id + 7);
	for (size_t k = i->digests.n; !tag && k-- > 0;)
		if (streq(strchr(i->digests.v[k], '@'), strchr(name, '@'))) {
			strs_add(&out->untagged, i->digests.v[k]);
			(void)take_from(&i->digests, i->digests.v[k]);
		}
	if (tag && take_from(&i->tags, name))
		strs_add(&out->untagged, name);
	/* A running container keeps the image, without a name. */
	*whole = last && use != IMAGE_RUNS;
	return 0;
}

/* Marks an image as removed; images_settle deletes its files once no container uses it. */
static void remove_whole(struct images *im, struct image *i, struct images_gone *out)
{
	strs_add_all(&out->untagged, &i->tags);
	strs_add_all(&out->untagged, &i->digests);
	strs_clear(&i->tags);
	strs_clear(&i->digests);
	strs_add(&out->deleted, i->id);
	out->bytes += i->size_bytes - images_shared_bytes(im, i);
	i->removed = true;
	take_out(im, i);
	image_put(im, i);
}

bool images_remove_unused(struct images *im, const char *id, struct images_gone *out)
{
	char container[65];
	struct image *i = (struct image *)(uintptr_t)images_find(im, id);
	if (!i || use_of(im, i->id, container) != IMAGE_UNUSED)
		return false;
	remove_whole(im, i, out);
	return true;
}

int images_remove(struct images *im, const char *ref, bool force, struct images_gone *out, struct mesh_err *err)
{
	char name[512];
	struct image *i = (struct image *)(uintptr_t)images_find(im, ref);
	if (!i)
		return mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s", ref);
	bool by_name = image_name(ref, name) == 0 && (has_tag(i, name) || (strchr(name, '@') && has_digest(i, name))),
	     whole = true;
	int rc = by_name ? remove_name(im, i, ref, name, force, out, &whole, err) : check_whole(im, i, force, err);
	if (rc || !whole)
		return rc;
	remove_whole(im, i, out);
	return 0;
}

int images_settle(struct images *im, struct mesh_err *err)
{
	char container[65];
	for (size_t n = im->all.len; n-- > 0 && im->all.data[n]->removed;) {
		struct image *i = im->all.data[n];
		if (use_of(im, i->id, container) != IMAGE_UNUSED)
			continue;
		CLEAN_FREE char *dir = image_dir(im, i->id);
		vec_remove(&im->all, n);
		image_discard(im, dir);
		image_free(i);
	}
	layers_trim(im);
	int rc = image_index_save(im, err);
	/* On a full disk the index cannot be written until files have been deleted: on_discarded tries again. */
	im->unsaved = rc != 0;
	return rc == -ENOSPC && im->work.pending ? 0 : rc;
}

void images_release(struct images *im)
{
	struct mesh_err err = { 0 };
	if (!im->all.len || !im->all.data[im->all.len - 1]->removed)
		return;
	if (images_settle(im, &err))
		log_warn("the index of images is not written reason=\"%s\"", err.msg);
}

void images_gone_clear(struct images_gone *g)
{
	strs_clear(&g->untagged);
	strs_clear(&g->deleted);
}

int images_tag(struct images *im, const char *ref, const char *new_ref, struct mesh_err *err)
{
	char name[512];
	struct image *img = (struct image *)(uintptr_t)images_find(im, ref);
	if (!img)
		return mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s", ref);
	int rc = image_ref_normalize(new_ref, name, err);
	if (rc)
		return rc;
	if (strchr(name, '@'))
		return mesh_fail(err, MESH_E_INVALID, "refusing to create a tag with a digest reference");
	(void)image_name(new_ref, name);
	image_move_tag(im, img, name);
	img->fetched = false;
	img->origin = (node_id){ 0 };
	img->needed_at = 0;
	return image_index_save(im, err);
}
