/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The image list and its filters. */
#include "control/api/common/filters.h"
#include "control/api/images/images.h"

/* The facts that filters are compared with. */
struct facts {
	struct str_list names; /* tags and digests */
	const struct str_map *labels;
	int64_t created;
	bool dangling;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def list_filters[] = {
	{ "before", FILTER_BEFORE, FACT(created), NULL }, { "dangling", FILTER_BOOL, FACT(dangling), NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },   { "label!", FILTER_NO_LABELS, FACT(labels), NULL },
	{ "reference", FILTER_GLOB, FACT(names), NULL },  { "since", FILTER_SINCE, FACT(created), NULL },
	{ "until", FILTER_UNTIL, FACT(created), NULL },   { NULL, 0, 0, NULL },
};

static struct facts facts_of(const struct image *i)
{
	return (struct facts){ .labels = &i->config.labels, .created = i->config.created, .dangling = !i->tags.n };
}

static int when_made(void *arg, const char *value, int64_t *at, struct mesh_err *err)
{
	const struct image *i = arg ? images_find(arg, value) : NULL;
	*at = i ? i->config.created : 0;
	return i ? 0 : mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %.300s", value);
}

/* With a filter on names, an image is listed with its matching names only. */
static void names_that_fit(const struct filters *f, const struct image *i, const struct str_list *names,
                           struct str_list *out)
{
	struct facts facts = facts_of(i);
	for (size_t k = 0; k < names->n; k++) {
		facts.names = (struct str_list){ .v = &names->v[k], .n = 1 };
		if (filters_match(f, &facts))
			strs_add(out, names->v[k]);
	}
}

static void list_one(struct jw *w, struct images *im, const struct filters *f, const struct image *i, int64_t shared,
                     int minor)
{
	CLEAN_STRS struct str_list tags = { 0 }, digests = { 0 };
	struct facts facts = facts_of(i);
	bool named = filters_get(f, "reference") != NULL;
	names_that_fit(f, i, &i->tags, &tags);
	names_that_fit(f, i, &i->digests, &digests);
	if (named ? tags.n || digests.n : filters_match(f, &facts))
		view_image_summary(w, im, i, named ? &tags : &i->tags, -1, shared, minor);
}

void api_image_list(struct req *r)
{
	struct images *im = api_images(r->api);
	const struct image *const *all = NULL;
	struct filters f = { 0 };
	struct mesh_err err = { 0 };
	if (req_filters(r, list_filters, &f))
		return;
	int rc = filters_refer(&f, "before", when_made, im, &err);
	if (!rc)
		rc = filters_refer(&f, "since", when_made, im, &err);
	if (rc) {
		filters_clear(&f);
		req_fail(r, rc, &err);
		return;
	}
	size_t n = im ? images_list(im, &all) : 0;
	struct jw w = jw_begin('[');
	for (size_t i = 0; i < n; i++)
		list_one(&w, im, &f, all[i], req_flag(r, "shared-size") ? images_shared_bytes(im, all[i]) : -1,
		         r->minor);
	jw_close(&w, ']');
	filters_clear(&f);
	req_reply_json(r, 200, &w);
}
