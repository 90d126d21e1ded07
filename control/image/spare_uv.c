/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: fetches second copies of images from other nodes, one at a time, so that tasks can still get theirs. */
#include "base/os/log.h"
#include "control/image/pull.h"

#define FAILURE_MS 60000 /* for so long the leader hears of a failure, and chooses other nodes */

struct spare {
	char *ref;
	char *id;           /* as images_fetch_spare got it */
	char *error;        /* NULL: it waits or is being fetched */
	uint64_t failed_at; /* uv_now */
};

static void spare_free(struct spare *s)
{
	free(s->ref);
	free(s->id);
	free(s->error);
	free(s);
}

const struct image *images_find_spare(struct images *im, const char *ref)
{
	const struct image *named = images_find(im, ref);
	for (size_t i = 0; !named && i < im->all.len; i++) {
		const struct image *img = im->all.data[i];
		if (!img->removed && img->spare_of && streq(img->spare_of, ref))
			return img;
	}
	return named;
}

static void keep_for(struct images *im, const struct image *image, const char *ref)
{
	struct mesh_err err = { 0 };
	for (size_t i = 0; i < im->all.len; i++) {
		struct image *img = im->all.data[i];
		if (img == image || streq(img->spare_of, ref))
			str_set(&img->spare_of, img == image ? ref : NULL);
	}
	if (image_index_save(im, &err))
		log_warn("the index of images is not written reason=\"%s\"", err.msg);
}

static void fetch_next(struct images *im);

static void on_fetched(void *arg, int code, const struct image *image, const struct mesh_err *err)
{
	struct images *im = arg;
	struct spare *s = TAKE(im->spare_now);
	if (code) {
		s->error = xstrdup(mesh_err_text(err, code));
		s->failed_at = uv_now(im->loop);
		log_warn("no second copy of an image was made image=%s reason=\"%s\"", s->ref, s->error);
	} else {
		if (s->id)
			keep_for(im, image, s->ref);
		spare_free(map_del(&im->spares, s->ref));
	}
	fetch_next(im);
}

static void fetch_next(struct images *im)
{
	MAP_FOREACH(&im->spares, e) {
		struct spare *s = e->value;
		if (s->error || im->spare_now || im->closing)
			continue;
		im->spare_now = s;
		CLEAN_FREE char *ref = s->id ? xasprintf("%s@%s", s->ref, s->id) : xstrdup(s->ref);
		pull_from_nodes_only(im, ref, s->id != NULL, on_fetched, im);
		return;
	}
}

static void forget_failures(struct images *im)
{
	MAP_FOREACH(&im->spares, e) {
		struct spare *s = e->value;
		if (s->error && uv_now(im->loop) - s->failed_at > FAILURE_MS)
			spare_free(map_del(&im->spares, s->ref));
	}
}

void images_fetch_spare(struct images *im, const char *ref, const char *id)
{
	if (map_has(&im->spares, ref) || images_find(im, ref))
		return;
	struct spare *s = XNEW(struct spare);
	s->ref = xstrdup(ref);
	s->id = xstrdup(id);
	map_put(&im->spares, ref, s);
	fetch_next(im);
}

bool images_fetching(struct images *im, const char *ref, const char **error)
{
	forget_failures(im);
	const struct spare *s = map_get(&im->spares, ref);
	*error = s ? s->error : NULL;
	return (s && !s->error) || pull_under_way(im, ref);
}

void image_spares_fini(struct images *im)
{
	map_fini_with(&im->spares, spare_free);
}
