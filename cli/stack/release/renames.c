/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/renames.h"

#include "cli/core/show.h"
#include "cli/volume/on_node.h"

#define IMAGE "Spec.TaskTemplate.ContainerSpec.Image"

/* Returns the image's name without its tag and digest. The caller frees. */
static char *repository_of(const char *image)
{
	char *name = image_name(image);
	char *colon = strrchr(name, ':');
	if (colon && !strchr(colon, '/'))
		*colon = 0;
	return name;
}

/* Only an image that this manager has can be looked at. */
static bool declares_volume(struct steps *s, const char *image, const char *target)
{
	JSON_CLEAN found = NULL;
	return !api_get(s->c, &found, NULL, "/images/%s/json", image) &&
	       json_object_get(jo(found, "Config.Volumes"), target);
}

/* May the step's new service be the old one, which has had an anonymous volume at the target? */
static bool may_replace(struct steps *s, const json_t *step, const json_t *old, const char *target)
{
	CLEAN_FREE char *was = repository_of(js(old, IMAGE)), *is = repository_of(js(step, IMAGE));
	if (streq(was, is))
		return true;

	const json_t *mount = list_find(jo(step, "Spec.TaskTemplate.ContainerSpec.Mounts"), "Target", target);
	if (mount)
		return streq(js(mount, "Type"), "volume") && !*js(mount, "Source");
	return declares_volume(s, js(step, IMAGE), target);
}

/* Returns the copy in which the service has written this anonymous volume, or NULL. */
static const json_t *written_copy(const json_t *volume, const char *service)
{
	CLEAN_FREE char *prefix = xasprintf("%s.", service);
	if (!starts_with(js(volume, "WrittenBy"), prefix))
		return NULL;

	EACH(copy, jo(volume, "Copies")) {
		bool is_current = streq(js(copy, "State"), "in use") || streq(js(copy, "State"), "unused");
		if (is_current && (jb(copy, "Written") || json_array_size(jo(copy, "Bound"))))
			return copy;
	}
	return NULL;
}

/* WrittenBy is SERVICE.SLOT:TARGET. */
static const char *target_of(const json_t *volume)
{
	const char *colon = strchr(js(volume, "WrittenBy"), ':');
	return colon ? colon + 1 : "";
}

/* A service that comes back, as by a rollback, gets the volume that it has had. */
static bool has_own_data(const json_t *volumes, const char *service, const char *target)
{
	EACH(volume, volumes)
		if (written_copy(volume, service) && streq(target_of(volume), target))
			return true;
	return false;
}

static void refuse_if_written(struct steps *s, const json_t *volumes, const json_t *service, const json_t *step)
{
	const char *old = js(service, "Spec.Name");

	EACH(volume, volumes) {
		const json_t *copy = written_copy(volume, old);
		const char *name = js(volume, "Name"), *target = target_of(volume);
		if (!copy || has_own_data(volumes, js(step, "Name"), target) || !may_replace(s, step, service, target))
			continue;

		CLEAN_FREE char *key = xasprintf("data-%.8s", name);
		steps_refuse(
			s, "service", js(step, "Key"),
			"%s would start without the data that %s has written to %s. To start empty, first run "
			"`meshctl service rm %s`. To keep the data, before that run `meshctl service scale %s=0 && "
			"meshctl volume backup %s %s.tar && meshctl volume restore --node %s %s_%s %s.tar`, and "
			"mount the volume %s at %s in the file",
			js(step, "Name"), old, target, old, old, name, key, volume_copy_node(copy), s->r->stack, key,
			key, key, target);
	}
}

int renames_check(struct steps *s, struct mesh_err *err)
{
	/* The nodes look at their disks for this list, so it has a write that they have not reported yet. */
	JSON_CLEAN listed = NULL;

	EACH(old, s->services) {
		const char *name = js(old, "Spec.Name");
		const json_t *own = step_named(s->list, "service", name);
		if (!own || !step_is(own, "service", "remove"))
			continue;

		EACH(step, s->list) {
			if (!step_is(step, "service", "create"))
				continue;

			int rc = listed ? 0 : api_get(s->c, &listed, err, "/_mesh/volumes");
			if (rc)
				return rc;
			refuse_if_written(s, jo(listed, "Volumes"), old, step);
		}
	}
	return 0;
}
