/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/volume/successor.h"

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "cli/core/api.h"

#define MOUNTS "Spec.TaskTemplate.ContainerSpec.Mounts"

static bool is_same(const char *a, const char *b)
{
	CLEAN_FREE char *name_a = folder_name_or_word(a);
	CLEAN_FREE char *name_b = folder_name_or_word(b);
	return streq(name_a, name_b);
}

/* A folder shares files with those in it and around it. Only a node knows what a template stands for. */
static bool may_see(const char *source, const char *saved)
{
	if (is_same(source, saved) || strstr(source, "{{"))
		return true;
	return *source == '/' && *saved == '/' && (path_below(source, saved) || path_below(saved, source));
}

static bool has_moved(const json_t *volumes, const char *from, const char *to)
{
	CLEAN_FREE char *name = folder_name_or_word(to);

	EACH(copy, jo(list_find(volumes, "Name", name), "Copies"))
		if (*js(copy, "MovedFrom") && is_same(js(copy, "MovedFrom"), from))
			return true;
	return false;
}

static char *describe_mount(const json_t *service, const json_t *mount)
{
	return xasprintf("%s %s", js(service, "Spec.Name"), js(mount, "Target"));
}

void successor_list_mounts(const json_t *services, const char *saved, struct str_list *out)
{
	EACH(service, services)
		EACH(m, jo(service, MOUNTS)) {
			CLEAN_FREE char *mount = describe_mount(service, m);
			if (is_same(js(m, "Source"), saved))
				strs_add(out, mount);
		}
}

struct successor successor_find(const json_t *services, const json_t *volumes, const char *saved,
                                const struct str_list *mounts)
{
	struct successor of_mount = { 0 }, moved = { 0 };
	bool is_mounted = false;

	EACH(service, services)
		EACH(m, jo(service, MOUNTS)) {
			CLEAN_FREE char *mount = describe_mount(service, m);
			const struct successor now = { js(service, "Spec.Name"), js(m, "Target"), js(m, "Source") };
			bool had_it = strs_has(mounts, mount);
			if (!*now.source)
				continue;
			if (had_it && may_see(now.source, saved))
				return (struct successor){ 0 };

			if (is_same(now.source, saved))
				is_mounted = true;
			if (had_it)
				of_mount = now;
			if (has_moved(volumes, saved, now.source))
				moved = now;
		}

	if (of_mount.source) {
		of_mount.is_same_data = !is_mounted && has_moved(volumes, saved, of_mount.source);
		return of_mount;
	}
	return is_mounted ? (struct successor){ 0 } : moved;
}
