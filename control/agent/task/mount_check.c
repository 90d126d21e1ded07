/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/mount_check.h"

#include <jansson.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/agent/oci/user.h"
#include "control/helpers/shared/subpath.h"
#include "control/model/json.h"

static bool is_at_or_below(const char *path, const char *dir)
{
	return path_below(path, streq(dir, "/") ? "" : dir);
}

/* Does an earlier mount hide what the image has at the target of the nth? */
static bool covered(const json_t *mounts, size_t nth)
{
	CLEAN_FREE char *target = path_in_root(md_json_text(json_array_get(mounts, nth), "destination"));
	for (size_t i = 0; i < nth; i++) {
		CLEAN_FREE char *other = path_in_root(md_json_text(json_array_get(mounts, i), "destination"));
		if (is_at_or_below(target, other))
			return true;
	}
	return false;
}

static int check_kind(const json_t *mount, const char *files, const char *rootfs, struct mesh_err *err)
{
	const char *source = md_json_text(mount, "source"), *target = md_json_text(mount, "destination");
	bool secret = is_at_or_below(source, files); /* the shim writes secrets and configs at the start */
	struct stat from = { .st_mode = S_IFREG }, to;
	CLEAN_CLOSE int fd = oci_open_in_root(rootfs, target, O_PATH);
	if (fd < 0 || fstat(fd, &to) || (!secret && stat(source, &from)) ||
	    S_ISDIR(from.st_mode) == S_ISDIR(to.st_mode))
		return 0;
	return mesh_about(
		err, target,
		mesh_fail_as(err, CAUSE_MOUNT, MESH_E_INVALID,
	                     "invalid mount config: %s is a %s, and the image has a %s at %s: choose another target",
	                     secret ? "a secret or config" : source, S_ISDIR(from.st_mode) ? "directory" : "file",
	                     S_ISDIR(to.st_mode) ? "directory" : "file", target));
}

int mount_check_kinds(const char *json, const char *dir, const char *rootfs, struct mesh_err *err)
{
	CLEAN_FREE char *files = xasprintf("%s/files", dir);
	json_t *config = json_loads(json, 0, NULL), *mounts = json_object_get(config, "mounts");
	int rc = 0;
	for (size_t i = 0; i < json_array_size(mounts) && !rc; i++)
		if (streq(md_json_text(json_array_get(mounts, i), "type"), "bind") && !covered(mounts, i))
			rc = check_kind(json_array_get(mounts, i), files, rootfs, err);
	json_decref(config);
	return rc;
}

int mount_check_subpaths(const struct str_list *subpaths, struct mesh_err *err)
{
	char why[256];
	for (size_t i = 0; i + 1 < subpaths->n; i += 2) {
		CLEAN_CLOSE int fd = subpath_open(subpaths->v[i], subpaths->v[i + 1]);
		if (fd >= 0)
			continue;
		subpath_why(subpaths->v[i + 1], why, sizeof(why));
		return mesh_about(err, subpaths->v[i + 1], mesh_fail(err, MESH_E_INVALID, "%s", why));
	}
	return 0;
}
