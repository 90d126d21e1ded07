/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: applies the edits of CDI devices to a finished config.json. */
#include "base/core/mem.h"
#include "control/agent/oci/parts.h"
#include "control/model/json.h"

/* Returns the list, borrowed; a missing one is made. */
static json_t *list_at(json_t *o, const char *key)
{
	if (!json_object_get(o, key))
		json_object_set_new(o, key, json_array());
	return json_object_get(o, key);
}

static void remove_same(json_t *list, const json_t *item, const char *key)
{
	for (size_t i = json_array_size(list); i-- > 0;)
		if (streq(md_json_text(json_array_get(list, i), key), md_json_text(item, key)))
			json_array_remove(list, i);
}

static void put_env(json_t *env, json_t *entry)
{
	const char *text = json_string_value(entry);
	for (size_t i = json_array_size(env); i-- > 0;)
		if (!strncmp(json_string_value(json_array_get(env, i)), text, strcspn(text, "=") + 1))
			json_array_remove(env, i);
	json_array_append(env, entry);
}

/* A device without an owner belongs to the container's user. */
static void put_device(json_t *lin, const json_t *user, const json_t *device)
{
	json_t *node = json_deep_copy(device);
	json_object_del(node, "access");
	if (!json_object_get(node, "uid"))
		json_object_set(node, "uid", json_object_get(user, "uid"));
	if (!json_object_get(node, "gid"))
		json_object_set(node, "gid", json_object_get(user, "gid"));
	remove_same(list_at(lin, "devices"), node, "path");
	json_array_append_new(list_at(lin, "devices"), node);
	if (*md_json_text(device, "access") && !streq(md_json_text(device, "type"), "p"))
		json_array_append_new(list_at(json_object_get(lin, "resources"), "devices"),
		                      json_pack("{s:b,s:s,s:O,s:O,s:s}", "allow", 1, "type",
		                                md_json_text(device, "type"), "major", json_object_get(device, "major"),
		                                "minor", json_object_get(device, "minor"), "access",
		                                md_json_text(device, "access")));
}

/* A mount comes before the first one that is below it. */
static void put_mount(json_t *mounts, json_t *mount)
{
	CLEAN_FREE char *below = xasprintf("%s/", md_json_text(mount, "destination"));
	size_t at = 0;
	remove_same(mounts, mount, "destination");
	while (at < json_array_size(mounts) &&
	       strncmp(md_json_text(json_array_get(mounts, at), "destination"), below, strlen(below)))
		at++;
	json_array_insert(mounts, at, mount);
}

static void put_hook(json_t *root, const json_t *hook)
{
	json_t *copy = json_deep_copy(hook);
	json_object_del(copy, "name");
	if (!json_object_get(root, "hooks"))
		json_object_set_new(root, "hooks", json_object());
	json_array_append_new(list_at(json_object_get(root, "hooks"), md_json_text(hook, "name")), copy);
}

bool oci_edits_apply(json_t *root, const json_t *edits)
{
	json_t *process = json_object_get(root, "process"), *user = json_object_get(process, "user"), *v;
	size_t i;
	json_array_foreach(json_object_get(edits, "env"), i, v)
		put_env(json_object_get(process, "env"), v);
	json_array_foreach(json_object_get(edits, "gids"), i, v)
		json_array_append(list_at(user, "additionalGids"), v);
	json_array_foreach(json_object_get(edits, "devices"), i, v)
		put_device(json_object_get(root, "linux"), user, v);
	json_array_foreach(json_object_get(edits, "mounts"), i, v)
		put_mount(json_object_get(root, "mounts"), v);
	json_array_foreach(json_object_get(edits, "hooks"), i, v)
		put_hook(root, v);
	const json_t *hooks = json_object_get(root, "hooks");
	return json_object_get(hooks, "poststart") || json_object_get(hooks, "poststop");
}
