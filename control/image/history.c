/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <jansson.h>

#include "base/os/clock.h"
#include "control/image/images_int.h"

#define MAX_STEPS 4096

void image_steps_clear(struct image_steps *s)
{
	for (size_t i = 0; i < s->n; i++) {
		free(s->v[i].created_by);
		free(s->v[i].comment);
	}
	free(s->v);
	*s = (struct image_steps){ 0 };
}

static int64_t bytes_of(const struct images *im, const struct image *i, size_t layer)
{
	const struct layer *l = layer < i->config.layers.n ? layer_find(im, i->config.layers.v[layer]) : NULL;
	return l ? l->bytes : 0;
}

void images_history(struct images *im, const struct image *i, struct image_steps *out)
{
	CLEAN_FREE char *dir = image_dir(im, i->id), *path = xasprintf("%s/config.json", dir);
	json_t *root = image_config_tree(path), *step;
	json_t *history = json_object_get(root, "history");
	size_t k, layer = 0, n = json_array_size(history);
	n = n > MAX_STEPS ? MAX_STEPS : n;
	out->v = xcalloc(n + 1, sizeof(*out->v));
	json_array_foreach(history, k, step) {
		if (k == n)
			break;
		struct image_step *s = &out->v[out->n++];
		const char *created = json_string_value(json_object_get(step, "created"));
		if (!created || clock_parse(created, &s->created))
			s->created = i->config.created;
		str_set(&s->created_by, json_string_value(json_object_get(step, "created_by")));
		str_set(&s->comment, json_string_value(json_object_get(step, "comment")));
		if (!json_is_true(json_object_get(step, "empty_layer")))
			s->bytes = bytes_of(im, i, layer++);
	}
	if (!out->n) { /* the configuration has no history */
		out->v[out->n++] = (struct image_step){ .created = i->config.created, .bytes = i->size_bytes };
	}
	json_decref(root);
}

bool images_descends(struct images *im, const struct image *i, const struct image *from)
{
	struct image_steps mine = { 0 }, theirs = { 0 };
	bool same = i != from && from->config.layers.n && from->config.layers.n <= i->config.layers.n;
	for (size_t k = 0; same && k < from->config.layers.n; k++)
		same = streq(i->config.layers.v[k], from->config.layers.v[k]);
	if (!same)
		return false;
	images_history(im, i, &mine);
	images_history(im, from, &theirs);
	same = theirs.n < mine.n;
	for (size_t k = 0; same && k < theirs.n; k++)
		same = mine.v[k].created == theirs.v[k].created &&
		       streq(mine.v[k].created_by ?: "", theirs.v[k].created_by ?: "");
	image_steps_clear(&mine);
	image_steps_clear(&theirs);
	return same;
}
