/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/needed_images.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task.h"
#include "control/model/stacks/release.h"

static void add(struct map *out, const struct md_task_spec *spec, char *service)
{
	const char *image = spec->container ? spec->container->image : NULL;
	if (image && *image && !map_has(out, image))
		map_put(out, image, service);
}

static void add_releases(const struct store *s, struct map *out)
{
	struct store_list all = store_all(s, STORE_RELEASE);
	struct map counts = { 0 };
	for (size_t i = all.n; i--;) {
		const struct md_release *r = all.v[i];
		const struct md_release_plan *plan = store_get(s, STORE_PLAN, r->meta.id);
		int *count = MAP_ENSURE(&counts, r->stack, int);
		if (!plan || r->state == MD_RELEASE_FAILED || *count >= 2)
			continue;
		*count += !md_release_is_minor(r);
		for (size_t k = 0; k < plan->services.n; k++)
			add(out, &plan->services.v[k].spec.task, plan->services.v[k].spec.name);
	}
	map_free_values(&counts);
}

void needed_images(const struct store *s, struct map *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		add(out, &v->spec.task, v->spec.name);
		if (v->previous_spec)
			add(out, &v->previous_spec->task, v->spec.name);
	}
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (!ID_EMPTY(t->service) && md_task_wanted(t))
			add(out, &t->spec, t->service_name);
	add_releases(s, out);
}

void needed_images_tell(const struct store *s, struct wire_needs *out)
{
	struct map all = { 0 };
	needed_images(s, &all);
	MAP_FOREACH(&all, e)
		strs_add(&out->images, e->key);
	map_fini(&all);
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->status.state == MD_NODE_READY)
			strs_add(&out->nodes, n->meta.id);
}
