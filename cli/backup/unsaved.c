/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/unsaved.h"

#include "base/spec/folders.h"
#include "base/text/path.h"

/* A node that has come back reports the bind mounts that still have their files. */
static bool is_on_a_node(const json_t *list, const char *service, const char *path)
{
	EACH(bind, jo(list, "Binds"))
		if (streq(js(bind, "Service"), service) && streq(js(bind, "Source"), path))
			return true;
	return false;
}

/* Is the service bound to the folder, and so waits for it anyway? */
static bool is_bound(const json_t *list, const char *service, const char *path)
{
	CLEAN_FREE char *name = folder_name(path);

	EACH(copy, jo(list_find(jo(list, "Volumes"), "Name", name), "Copies"))
		EACH(bound, jo(copy, "Bound"))
			if (streq(json_string_value(bound), service) && !streq(js(copy, "NodeState"), "ready"))
				return true;
	return false;
}

static int add_label(struct cli *c, const char *service, const char *paths, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(service);
	JSON_CLEAN now = NULL;

	if (api_get(c, &now, err, "/services/%s", name))
		return err->code;
	if (streq(json_string_value(json_object_get(jo(now, "Spec.Labels"), FOLDER_LACKS_LABEL)), paths))
		return 0;

	if (!json_is_object(jo(now, "Spec.Labels")))
		jset(now, "Spec.Labels", json_object());
	json_object_set_new(jo(now, "Spec.Labels"), FOLDER_LACKS_LABEL, json_string(paths));
	return api_post(c, jo(now, "Spec"), NULL, err, "/services/%s/update?version=%lld", js(now, "ID"),
	                (long long)ji(now, "Version.Index"));
}

/*
 * A backup of version 0.3.0 has no folder, and does not say which ones had files. A node would make those empty that have
 * bind.create_host_path, and refuses to start a task without the others.
 */
static int list_created(struct cli *c, struct str_list *entries, struct mesh_err *err)
{
	JSON_CLEAN services = NULL;
	if (api_get(c, &services, err, "/services"))
		return err->code;

	EACH(service, services) {
		if (streq(json_string_value(json_object_get(jo(service, "Spec.Labels"), "mesh.volumes")), "disposable"))
			continue;
		EACH(m, jo(service, "Spec.TaskTemplate.ContainerSpec.Mounts"))
			if (jb(m, "BindOptions.CreateMountpoint") && !jb(m, "ReadOnly") &&
			    path_keeps_data(js(m, "Source")))
				strs_addf(entries, "%s %s", js(service, "Spec.Name"), js(m, "Source"));
	}
	return 0;
}

/* Fills lacks with the paths that each service lacks. Returns how many other paths services wait for. It cuts the entries. */
static size_t find_lacks(const json_t *list, struct str_list entries, struct str_map *lacks)
{
	size_t waiting = 0;

	for (size_t i = 0; i < entries.n; i++) {
		char *path = entries.v[i];
		const char *service = strsep(&path, " ");
		if (!path || is_on_a_node(list, service, path))
			continue;

		if (is_bound(list, service, path)) {
			printf("\nService %s waits for %s, which the backup does not have. To start it, with the files "
			       "that "
			       "you have put there or without any:\n\n    meshctl volume forget %s\n",
			       service, path, path);
			waiting++;
			continue;
		}

		const char *others = smap_get(lacks, service);
		CLEAN_FREE char *paths = others ? xasprintf("%s, %s", others, path) : xstrdup(path);
		smap_set(lacks, service, paths);
	}
	return waiting;
}

int unsaved_hold(struct cli *c, const struct saved *state, size_t *held, struct mesh_err *err)
{
	CLEAN_SMAP struct str_map lacks = { 0 };
	JSON_CLEAN list = NULL;
	CLEAN_STRS struct str_list entries = { 0 };

	saved_tags(state, "unsaved", &entries);
	if (!*saved_tag(state, "writer") && list_created(c, &entries, err))
		return err->code;
	if (!entries.n)
		return 0;
	if (api_get(c, &list, err, "/_mesh/volumes"))
		return err->code;

	*held = find_lacks(list, entries, &lacks);
	LIST_EACH(&lacks, const struct str_pair, l) {
		int rc = add_label(c, l->key, l->value, err);
		if (rc == MESH_E_NOT_FOUND) /* The service was removed while the backup ran. */
			continue;
		if (rc)
			return mesh_wrap(err, rc, "service %s would start without %s", l->key, l->value);

		printf("\nService %s waits for %s, which the backup does not have. To start it, with the files that "
		       "you have "
		       "put there or without any:\n\n    meshctl service update --label-rm " FOLDER_LACKS_LABEL " %s\n",
		       l->key, l->value, l->key);
		++*held;
	}
	return 0;
}
