/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/images/node/holdings.h"

#include "base/core/mem.h"
#include "control/image/images.h"

/* A registry gives an image by a manifest's digest, never by its id. */
static bool in_registry(const struct image *i, const char *ref)
{
	const char *digest = strchr(ref, '@');
	return digest ? !streq(digest + 1, i->id) : image_registry_digest(i, ref) != NULL;
}

void holdings_tell(struct agent *agent, const struct str_list *images, struct wire_holdings *out)
{
	struct images *im = agent_images(agent);
	images_note_needed(im, images);
	for (size_t k = 0; k < images->n; k++) {
		const char *ref = images->v[k], *error = NULL;
		const struct image *i = images_find_spare(im, ref);
		bool nameless = i && !images_find(im, ref);
		bool fetching = (!i || nameless) && images_fetching(im, ref, &error);
		if (i || fetching || error)
			*LIST_ADD(&out->images) =
				(struct wire_holding){ .image = xstrdup(ref),
				                       .id = xstrdup(i ? i->id : NULL),
				                       .bytes = i ? (uint64_t)i->size_bytes : 0,
				                       .nameless = nameless,
				                       .in_registry = i && !nameless && in_registry(i, ref),
				                       .fetching = fetching,
				                       .error = xstrdup(error) };
	}
}

void holdings_add(struct agent *agent, const struct str_list *orders)
{
	for (size_t k = 0; k < orders->n; k++) {
		const char *id = strchr(orders->v[k], ' ');
		CLEAN_FREE char *ref = xstrndup(orders->v[k], strcspn(orders->v[k], " "));
		images_fetch_spare(agent_images(agent), ref, id ? id + 1 : NULL);
	}
}
