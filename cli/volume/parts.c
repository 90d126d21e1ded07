/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/volume/parts.h"

#include "base/mem.h"

void parts_add(struct parts *l, const char *volume, const char *node, const char *folder)
{
	*LIST_ADD(l) = (struct part){ xstrdup(volume), xstrdup(node), .folder = xstrdup(folder) };
}

static bool is_used_by(const json_t *copy, const json_t *services)
{
	json_t *user, *service;
	size_t i, k;

	if (streq(js(copy, "State"), "old") || streq(js(copy, "State"), "standby"))
		return false;
	json_array_foreach(jo(copy, "Services"), i, user)
		json_array_foreach(services, k, service)
			if (json_equal(user, jo(service, "Spec.Name")))
				return true;
	return false;
}

static void add_volume(struct parts *out, const json_t *volume, const json_t *services)
{
	const char *name = js(volume, "Name");
	size_t i, first = out->n;
	bool left_out = false;
	json_t *copy;

	json_array_foreach(jo(volume, "Copies"), i, copy) {
		CLEAN_FREE char *folder = xasprintf("%s@%s", name, js(copy, "Hostname"));
		if (!is_used_by(copy, services))
			continue;
		if (jb(copy, "Shared") || (*js(copy, "Driver") && !streq(js(copy, "Driver"), "local")))
			left_out = true;
		else
			parts_add(out, name, js(copy, "NodeID"), folder);
	}
	if (out->n == first + 1)
		str_set(&out->v[first].folder, name);
	if (left_out)
		fprintf(stderr, "WARNING: volume %s is left out: it is a share, a tmpfs or a plugin's.\n", name);
}

int parts_of_stack(struct cli *c, const char *stack, struct parts *out, struct mesh_err *err)
{
	CLEAN_FREE char *label = xasprintf("com.docker.stack.namespace=%s", stack);
	CLEAN_FREE char *filter = api_filter1("label", label);
	JSON_CLEAN services = NULL;
	JSON_CLEAN all = NULL;
	json_t *item;
	size_t i;

	if (api_get(c, &services, err, "/services?filters=%s", filter) || api_get(c, &all, err, "/_mesh/volumes"))
		return err->code;
	if (!json_array_size(services))
		return mesh_fail(err, MESH_E_NOT_FOUND, "nothing found in stack: %s", stack);
	json_array_foreach(jo(all, "Warnings"), i, item)
		if (json_is_string(item))
			fprintf(stderr, "WARNING: %s\n", json_string_value(item));
	json_array_foreach(jo(all, "Volumes"), i, item)
		add_volume(out, item, services);
	return out->n ? 0 : mesh_fail(err, MESH_E_NOT_FOUND, "stack %s has no volume to save", stack);
}

int parts_of_folders(const json_t *folders, struct parts *out, struct mesh_err *err)
{
	json_t *item;
	size_t i;

	json_array_foreach(folders, i, item) {
		const char *folder = json_is_string(item) ? json_string_value(item) : "", *at = strchr(folder, '@');
		CLEAN_FREE char *volume = xstrndup(folder, strcspn(folder, "@"));
		if (!*volume || strchr(folder, '/'))
			return mesh_fail(err, MESH_E_INVALID,
			                 "the archive's folder %s is not named after a volume: use --folder", folder);
		parts_add(out, volume, at ? at + 1 : "", folder);
	}
	return out->n ? 0
	              : mesh_fail(
				err, MESH_E_INVALID,
				"the archive does not have a folder for each volume: name a volume in place of --all");
}

void parts_hang_up(struct parts *l)
{
	LIST_EACH(l, struct part, p) {
		http_free(TAKE(p->http));
		smap_clear(&p->headers);
	}
}

void parts_fini(struct parts *l)
{
	parts_hang_up(l);
	LIST_EACH(l, struct part, p) {
		free(p->volume);
		free(p->node);
		free(p->folder);
	}
	free(l->v);
}
