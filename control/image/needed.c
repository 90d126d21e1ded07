/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: records when services need an image, and lists the images that nothing needs. */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/image/images_int.h"

#define SAVE_AFTER (3600 * NS_PER_SEC) /* a crash makes an image seem older by this much at most */

static bool note(struct image *i, int64_t now)
{
	i->needed_at = now;
	return !i->needed_saved || llabs(now - i->needed_saved) > SAVE_AFTER;
}

static void save(struct images *im)
{
	struct mesh_err err = { 0 };
	if (image_index_save(im, &err))
		log_debug("the index of images is not written reason=\"%s\"", err.msg);
}

void images_note_needed(struct images *im, const struct str_list *refs)
{
	int64_t now = clock_wall_ns();
	bool news = false;
	for (size_t k = 0; k < refs->n; k++) {
		struct image *i = (struct image *)(uintptr_t)images_find_spare(im, refs->v[k]);
		news |= i && note(i, now);
	}
	if (news)
		save(im);
}

static bool in_registry(const struct image *i)
{
	for (size_t k = 0; k < i->tags.n; k++)
		if (!image_registry_digest(i, i->tags.v[k]))
			return false;
	return i->digests.n > 0;
}

struct image_facts images_facts(const struct images *im, const struct image *i)
{
	return (struct image_facts){ .id = i->id,
		                     .needed_at = i->needed_at,
		                     .bytes = im ? i->size_bytes - images_shared_bytes(im, i) : 0,
		                     .named = i->tags.n > 0,
		                     .in_registry = in_registry(i),
		                     .fetched = i->fetched,
		                     .origin = ID_EMPTY(i->origin) ? NULL : i->origin.s };
}

size_t images_unneeded(struct images *im, const struct str_list *refs, const struct image ***out)
{
	CLEAN_MAP struct map needed = { 0 };
	char container[65];
	size_t n = 0;
	for (size_t k = 0; refs && k < refs->n; k++) {
		const struct image *i = images_find_spare(im, refs->v[k]);
		if (i)
			map_put(&needed, i->id, im);
	}
	*out = xcalloc(im->all.len + 1, sizeof(**out));
	for (size_t k = 0; k < im->all.len; k++) {
		const struct image *i = im->all.data[k];
		if (!i->removed && !map_has(&needed, i->id) &&
		    (!im->use || im->use(im->use_arg, i->id, container) == IMAGE_UNUSED))
			(*out)[n++] = i;
	}
	return n;
}
