/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  adds the images of a job to the store.
 * Order: files are synced, then directories are renamed, then the index is written. So after a power failure an image
 *        is either complete or absent.
 */
#include "control/image/images_int.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "control/helpers/layer/layer.h"
#include "control/image/parents.h"

#define MAX_FSYNC 32

struct sync_work {
	struct work w;
	struct job *j;
	const struct new_image *images;
	size_t n;
	struct str_list *stacks;     /* for each image, the directories of its layers, highest first */
	struct str_list paths;       /* what must be on disk */
	struct VEC(unsigned) layers; /* numbers of the layers among that */
	int rc;
};

/*
 * Syncs the files below path; if left is not NULL, only begins to write them. 1: they are more than *left, or others
 * than files, directories and symbolic links. Negative: an error.
 */
static int sync_tree(const char *path, int *left)
{
	struct stat st;
	if (lstat(path, &st) || (left && --*left < 0))
		return 1;
	if (S_ISLNK(st.st_mode)) /* it is in its directory */
		return 0;
	if (!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode))
		return 1;
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	DIR *d = S_ISDIR(st.st_mode) ? opendir(path) : NULL;
	int rc = fd < 0 ? -errno : 0;
	for (struct dirent *e; !rc && d && (e = readdir(d));) {
		CLEAN_FREE char *below = xasprintf("%s/%s", path, e->d_name);
		rc = streq(e->d_name, ".") || streq(e->d_name, "..") ? 0 : sync_tree(below, left);
	}
	if (d)
		closedir(d);
	if (rc)
		return rc;
	if (left) /* so that the disk writes all files at the same time */
		return S_ISREG(st.st_mode) && sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE) ? 1 : 0;
	return fsync(fd) ? -errno : 0;
}

/*
 * Few files are synced each for itself. For many, one syncfs is faster, but it also waits for all that other programs
 * have written.
 */
static void sync_run(struct work *w)
{
	struct sync_work *s = CONTAINER_OF(w, struct sync_work, w);
	int left = MAX_FSYNC, rc = 0;
	for (size_t i = 0; i < s->n && !rc; i++)
		rc = s->stacks[i].n ? parents_make(s->images[i].dir, &s->stacks[i]) : 0;
	for (size_t i = 0; i < s->paths.n && !rc; i++)
		rc = sync_tree(s->paths.v[i], &left);
	for (size_t i = 0; i < s->paths.n && !rc; i++)
		rc = sync_tree(s->paths.v[i], NULL);
	CLEAN_FREE char *layers = xasprintf("%s/layers", s->j->im->dir);
	CLEAN_CLOSE int fd = open(layers, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (rc >= 0)
		s->rc = fd < 0 || (rc ? syncfs(fd) : fsync(fd)) ? -errno : 0;
	else
		s->rc = rc;
}

void image_add_digest(struct image *img, const char *ref, const char *digest)
{
	char repo[512];
	image_ref_familiar(ref, repo);
	repo[strcspn(repo, "@")] = '\0';
	char *slash = strrchr(repo, '/'), *colon = strrchr(repo, ':');
	if (colon && (!slash || colon > slash))
		*colon = '\0';
	CLEAN_FREE char *full = xasprintf("%s@%s", repo, digest);
	strs_add_once(&img->digests, full);
}

static struct image *keep_files(struct images *im, const struct new_image *b, struct mesh_err *err)
{
	CLEAN_FREE char *final = image_dir(im, b->id);
	if (rename(b->dir, final)) {
		(void)mesh_fail(err, -errno, "cannot keep the image in '%s'", final);
		return NULL;
	}
	struct image *img = image_open(im, b->id, err);
	if (!img) {
		image_discard(im, final);
		return NULL;
	}
	img->size_bytes = image_layers_bytes(im, img);
	image_put(im, img);
	return img;
}

static struct image *keep(struct job *j, const struct new_image *b, struct mesh_err *err)
{
	struct images *im = j->im;
	struct image *img = (struct image *)(uintptr_t)images_kept(im, b->id);
	bool was_here = img && !img->removed;
	char name[512];
	if (!img) {
		img = b->dir ? keep_files(im, b, err) : NULL;
		if (!img && !b->dir)
			(void)mesh_fail(err, MESH_E_CONFLICT, "the image was removed meanwhile");
	} else if (img->removed) {
		img->removed = false;
		for (size_t i = 0; i < im->all.len; i++)
			if (im->all.data[i] == img)
				vec_remove(&im->all, i);
		image_put(im, img);
	}
	if (!img)
		return NULL;
	img->from_node = false;
	if (!j->unasked || !was_here) {
		img->fetched = j->unasked;
		img->needed_at = j->unasked ? clock_wall_ns() : 0;
		img->origin = (node_id){ 0 };
	}
	for (size_t i = 0; i < b->tags.n; i++)
		if (image_name(b->tags.v[i], name) == 0 && !strchr(name, '@'))
			image_move_tag(im, img, name);
	if (j->type->stored)
		j->type->stored(j, b, img);
	return img;
}

static void on_synced(struct work *w, int status)
{
	struct sync_work *s = CONTAINER_OF(w, struct sync_work, w);
	struct job *j = s->j;
	const struct new_image *v = s->images;
	const struct image *last = NULL;
	size_t n = s->n;
	struct mesh_err err = { 0 };
	int rc = status ? status : s->rc;
	for (size_t i = 0; i < s->layers.len && !rc; i++)
		for (size_t k = 0; k < j->im->layers.len; k++)
			if (j->im->layers.data[k]->number == s->layers.data[i])
				j->im->layers.data[k]->synced = true;
	for (size_t i = 0; i < n; i++)
		strs_clear(&s->stacks[i]);
	free(s->stacks);
	vec_fini(&s->layers);
	strs_clear(&s->paths);
	free(s);
	if (j->abandoned)
		rc = -ECANCELED;
	if (rc) {
		job_fail(j, rc, "cannot write the image to '%s': %s", j->im->dir, mesh_code_text(rc));
		return;
	}
	for (size_t i = 0; i < n && !rc; i++) {
		last = keep(j, &v[i], &err);
		rc = last ? 0 : err.code ? err.code : MESH_E_INVALID;
	}
	int saved = image_index_save(j->im, rc ? NULL : &err);
	if (rc || saved) {
		job_fail(j, rc ? rc : saved, "%s", mesh_err_text(&err, rc ? rc : saved));
		return;
	}
	for (size_t i = 0; i < n && j->type->announce; i++)
		j->type->announce(j, &v[i]);
	job_end(j, 0, last, NULL);
}

static void list_layers(const struct images *im, const char *image, struct str_list *out)
{
	struct image_config c = { 0 };
	CLEAN_FREE char *path = xasprintf("%s/config.json", image);
	/* keep_files reports a configuration or a layer that is missing. */
	for (size_t i = image_config_load(path, &c, NULL) ? 0 : c.layers.n; i-- > 0;) {
		const struct layer *l = layer_find(im, c.layers.v[i]);
		CLEAN_FREE char *dir = l ? layer_path(im, l, "") : NULL;
		if (dir)
			strs_add(out, dir);
	}
	image_config_clear(&c);
}

void job_keep(struct job *j, const struct new_image *v, size_t n)
{
	/* An archive is deleted once read: otherwise syncfs would still write it to disk. */
	CLEAN_FREE char *archive = xasprintf("%s/in", j->tmp);
	(void)unlink(archive); /* a pull from a registry has none */
	struct sync_work *s = XNEW(struct sync_work);
	*s = (struct sync_work){ .j = j, .images = v, .n = n };
	s->stacks = xcalloc(n + 1, sizeof(*s->stacks));
	for (size_t i = 0; i < n; i++) {
		if (!v[i].dir)
			continue;
		strs_add(&s->paths, v[i].dir);
		list_layers(j->im, v[i].dir, &s->stacks[i]);
	}
	/* Also those that another job has unpacked: this one's images may have them too. */
	for (size_t i = 0; i < j->im->layers.len; i++) {
		const struct layer *l = j->im->layers.data[i];
		if (!l->ready || l->synced)
			continue;
		CLEAN_FREE char *dir = layer_path(j->im, l, ""), *recipe = layer_path(j->im, l, ".recipe"),
				*implied = layer_path(j->im, l, LAYER_IMPLIED);
		strs_add(&s->paths, dir);
		strs_add(&s->paths, recipe);
		struct stat st;
		if (!stat(implied, &st) && st.st_size) /* an empty list says the same as none */
			strs_add(&s->paths, implied);
		vec_push(&s->layers, l->number);
	}
	work_group_start(&j->im->work, &s->w, WORK_DISK, sync_run, on_synced);
}
