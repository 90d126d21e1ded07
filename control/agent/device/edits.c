/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/device/edits.h"

#include <errno.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/device/device.h"
#include "base/core/mem.h"
#include "control/model/json.h"

#define INVALID(err, ...) mesh_fail(err, MESH_E_INVALID, __VA_ARGS__)

static int append(json_t *edits, const char *key, json_t *v)
{
	if (!json_object_get(edits, key))
		json_object_set_new(edits, key, json_array());
	json_array_append_new(json_object_get(edits, key), v);
	return 0;
}

/* Base 0 reads a fileMode of 0666 as YAML does. */
static int number_of(const json_t *v, const char *what, json_int_t *out, struct mesh_err *err)
{
	const char *text = json_is_string(v) ? json_string_value(v) : "";
	char *end;
	*out = strtoll(text, &end, 0);
	if (!*text || *end || *out < 0 || *out > UINT32_MAX)
		return INVALID(err, "%s \"%.40s\" is no number", what, text);
	return 0;
}

static int copy_number(json_t *to, const json_t *from, const char *key, struct mesh_err *err)
{
	json_int_t n = 0;
	int rc = *md_json_text(from, key) ? number_of(json_object_get(from, key), key, &n, err) : 0;
	if (!rc && *md_json_text(from, key))
		json_object_set_new(to, key, json_integer(n));
	return rc;
}

static int copy_texts(json_t *to, const json_t *from, const char *key, struct mesh_err *err)
{
	json_t *list = json_object_get(from, key);
	if (!list || json_is_null(list))
		return 0;
	bool texts = json_is_array(list);
	for (size_t i = 0; i < json_array_size(list); i++)
		texts &= json_is_string(json_array_get(list, i));
	if (!texts)
		return INVALID(err, "%s is no list of texts", key);
	json_object_set(to, key, list);
	return 0;
}

static int add_env(const json_t *v, json_t *edits, struct mesh_err *err)
{
	const char *text = json_is_string(v) ? json_string_value(v) : "";
	if (*text == '=' || !strchr(text, '='))
		return INVALID(err, "env \"%.100s\" is not NAME=VALUE", text);
	return append(edits, "env", json_string(text));
}

static int add_group(const json_t *v, json_t *edits, struct mesh_err *err)
{
	json_int_t gid;
	int rc = number_of(v, "additionalGids", &gid, err);
	return rc || !gid ? rc : append(edits, "gids", json_integer(gid));
}

/* What the file does not say of a device comes from the host's. */
static int add_node(const json_t *v, json_t *edits, struct mesh_err *err)
{
	static const char *const numbers[] = { "major", "minor", "fileMode", "uid", "gid" };
	const char *path = md_json_text(v, "path"), *type = md_json_text(v, "type");
	const char *host = *md_json_text(v, "hostPath") ? md_json_text(v, "hostPath") : path;
	const char *access = *md_json_text(v, "permissions") ? md_json_text(v, "permissions") : "rwm";
	bool described = streq(type, "p") || (*type && *md_json_text(v, "major"));
	struct stat st = { .st_mode = 0666 };
	if (*path != '/')
		return INVALID(err, "device node \"%.200s\" has no absolute path", path);
	if ((!device_is_access(access) && !streq(access, "none")) || (*type && (type[1] || !strchr("bcup", *type))))
		return INVALID(err, "device node %.200s has an unknown type or permission", path);
	if (stat(host, &st) && !described)
		return INVALID(err, "device node %.200s: %s", host, strerror(errno));
	if (!described && !S_ISCHR(st.st_mode) && !S_ISBLK(st.st_mode))
		return INVALID(err, "%.200s is not a device node", host);
	if (!described)
		type = S_ISBLK(st.st_mode) ? "b" : "c";
	json_t *d = json_pack("{s:s,s:s,s:I,s:I,s:I,s:s}", "path", path, "type", streq(type, "u") ? "c" : type, "major",
	                      (json_int_t)major(st.st_rdev), "minor", (json_int_t)minor(st.st_rdev), "fileMode",
	                      (json_int_t)(st.st_mode & 07777), "access", streq(access, "none") ? "" : access);
	int rc = append(edits, "devices", d);
	for (size_t i = 0; i < ARRAY_SIZE(numbers) && !rc; i++)
		rc = copy_number(d, v, numbers[i], err);
	return rc;
}

static int add_mount(const json_t *v, json_t *edits, struct mesh_err *err)
{
	const char *source = md_json_text(v, "hostPath"), *target = md_json_text(v, "containerPath"),
		   *type = md_json_text(v, "type");
	bool bind = !*type || streq(type, "bind");
	if (!*source || *target != '/')
		return INVALID(err, "the mount at \"%.200s\" needs hostPath and an absolute containerPath", target);
	if (bind && access(source, F_OK))
		return INVALID(err, "mount %.200s: %s; after an upgrade of the driver, generate the file again", source,
		               strerror(errno));
	json_t *m = json_pack("{s:s,s:s,s:s,s:[s]}", "destination", target, "type", bind ? "bind" : type, "source",
	                      source, "options", bind ? "rbind" : "rw");
	append(edits, "mounts", m);
	return copy_texts(m, v, "options", err);
}

static int add_hook(const json_t *v, json_t *edits, struct mesh_err *err)
{
	static const char *const names[] = { "prestart",       "createRuntime", "createContainer",
		                             "startContainer", "poststart",     "poststop" };
	const char *name = md_json_text(v, "hookName"), *path = md_json_text(v, "path");
	size_t i = 0;
	while (i < ARRAY_SIZE(names) && !streq(names[i], name))
		i++;
	if (i == ARRAY_SIZE(names) || *path != '/')
		return INVALID(err, "hook \"%.40s\" is unknown, or has no absolute path", name);
	json_t *hook = json_pack("{s:s,s:s}", "name", name, "path", path);
	append(edits, "hooks", hook);
	int rc = copy_texts(hook, v, "args", err);
	if (!rc)
		rc = copy_texts(hook, v, "env", err);
	return rc ? rc : copy_number(hook, v, "timeout", err);
}

static int add_list(const char *key, const json_t *list, json_t *edits, struct mesh_err *err)
{
	static const struct {
		const char *key;
		int (*add)(const json_t *v, json_t *edits, struct mesh_err *err);
	} kinds[] = { { "env", add_env },
		      { "additionalGids", add_group },
		      { "deviceNodes", add_node },
		      { "mounts", add_mount },
		      { "hooks", add_hook } };
	size_t k = 0;
	int rc = 0;
	while (k < ARRAY_SIZE(kinds) && !streq(kinds[k].key, key))
		k++;
	if (k == ARRAY_SIZE(kinds))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "containerEdits.%.40s is not supported", key);
	if (!json_is_array(list))
		return INVALID(err, "containerEdits.%s is no list", key);
	for (size_t i = 0; i < json_array_size(list) && !rc; i++)
		rc = kinds[k].add(json_array_get(list, i), edits, err);
	return rc;
}

int cdi_edits_add(const json_t *given, json_t *edits, struct mesh_err *err)
{
	const char *key;
	json_t *list;
	json_object_foreach((json_t *)given, key, list) {
		int rc = json_is_null(list) ? 0 : add_list(key, list, edits, err);
		if (rc)
			return rc;
	}
	return 0;
}
