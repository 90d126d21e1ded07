/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/plan/images.h"

/* The length of an image's name without tag and digest. */
static int repository_length(const char *image)
{
	const char *last = strrchr(image, '/') ?: image;

	return (int)(last - image + (ptrdiff_t)strcspn(last, ":@"));
}

/* The name without its digest, and with a tag. The caller frees it. */
static char *tagged(const char *image)
{
	return xasprintf("%.*s%s", (int)strcspn(image, "@"), image,
	                 image[repository_length(image)] == ':' ? "" : ":latest");
}

/* The image that the service's container on this machine has, or that one would get there. */
static const json_t *image_on(const json_t *machine, const json_t *holders, const char *name)
{
	const json_t *holder = list_find(holders, "Node", js(machine, "Name"));
	const char *digest = strchr(name, '@');
	CLEAN_FREE char *known_as = digest ? xasprintf("%.*s%s", repository_length(name), name, digest) : tagged(name);

	if (holder && container_runs(jo(holder, "Container")))
		return list_find(jo(machine, "Images"), "Id", js(holder, "Container.ImageID"));
	EACH(image, jo(machine, "Images"))
		if (list_find(jo(image, digest ? "RepoDigests" : "RepoTags"), "", known_as))
			return image;
	return list_find(jo(machine, "Images"), "Id", js(holder, "Container.ImageID"));
}

static void add_image(json_t *plan, const json_t *machine, const json_t *image, const char *name, const char *tag)
{
	JSON_CLEAN one =
		json_pack("{s:s,s:s,s:s,s:s,s:f}", "Node", js(machine, "Name"), "ID", js(image, "Id"), "Name", name,
	                  "Tag", list_find(jo(image, "RepoTags"), "", tag) ? tag : "", "Bytes", jf(image, "Size"));

	EACH(other, jo(plan, "Images"))
		if (json_equal(one, other))
			return;
	json_array_append(jarray(plan, "Images"), one);
}

/* `docker save` loses the digest, and a tag may have moved on. A tag of its own then keeps the service on the image that it ran. */
void adopt_plan_image(const json_t *survey, const json_t *holders, json_t *spec, json_t *plan)
{
	CLEAN_FREE char *name = xstrdup(js(spec, SPEC_IMAGE));
	CLEAN_FREE char *tag = tagged(name);
	const char *digest = strchr(name, '@'), *id = list_find(jo(survey, "Unpulled"), "", name) ? digest : NULL;
	const char *short_tag = tag + (starts_with(tag, "docker.io/library/") ? 18
	                               : starts_with(tag, "docker.io/")       ? 10
	                                                                      : 0);
	bool found = false;

	EACH(m, jo(survey, "Machines")) {
		const json_t *image = image_on(m, holders, name);
		if (image && !digest && !list_find(jo(image, "RepoTags"), "", short_tag))
			id = js(image, "Id");
	}
	if (id && strchr(id, ':')) {
		jset(spec, SPEC_IMAGE,
		     json_sprintf("%.*s:adopted-%.12s", repository_length(name), name, strchr(id, ':') + 1));
		plan_note(plan, "service %s: its image is copied from Docker as %s, because %s", js(spec, "Name"),
		          js(spec, SPEC_IMAGE),
		          digest ? "the registry did not give it (meshctl login)" : "its tag names another one by now");
	}
	EACH(m, jo(survey, "Machines")) {
		const json_t *image = image_on(m, holders, name);
		if (!image || (json_array_size(holders) && !list_find(holders, "Node", js(m, "Name"))))
			continue;
		add_image(plan, m, image, js(spec, SPEC_IMAGE), short_tag);
		found = true;
	}
	if (!found)
		plan_note(plan, "service %s: no machine has its image %s, which is pulled when a task needs it",
		          js(spec, "Name"), name);
}
