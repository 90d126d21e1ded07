/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/device/cdi.h"

#include <dirent.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/agent/device/document.h"
#include "control/agent/device/edits.h"

#define FILE_MAX (4u << 20)

struct file {
	char *path;
	size_t dir; /* index of its directory */
	json_t *root;
	bool used; /* its edits for all devices have been added */
};
struct files {
	SCH_LIST(struct file) all;
	char *fault; /* of the first file that cannot be read */
};

static int is_cdi_file(const struct dirent *e)
{
	const char *dot = strrchr(e->d_name, '.');
	return streq(dot, ".json") || streq(dot, ".yaml");
}

static void read_file(struct files *fs, size_t dir, char *path)
{
	struct mesh_err err = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	json_t *root = NULL;
	int rc = fs_read(path, FILE_MAX, &text, &err);
	if (!rc && (rc = document_parse(text.data, text.len, &root, &err)))
		rc = mesh_wrap(&err, rc, "%s", path);
	if (rc && !fs->fault)
		fs->fault = xstrdup(err.msg);
	*LIST_ADD(&fs->all) = (struct file){ .path = path, .dir = dir, .root = root };
}

static void read_files(const struct str_list *dirs, struct files *fs)
{
	for (size_t i = 0; i < dirs->n; i++) {
		struct dirent **list = NULL;
		int n = scandir(dirs->v[i], &list, is_cdi_file, alphasort);
		for (int k = 0; k < n; k++) {
			read_file(fs, i, xasprintf("%s/%s", dirs->v[i], list[k]->d_name));
			free(list[k]);
		}
		free(list);
	}
}

/* The devices of the file, if it is of the kind with which name begins. */
static const json_t *devices_of(const struct file *f, const char *name)
{
	const char *kind = json_string_value(json_object_get(f->root, "kind"));
	size_t n = strcspn(name, "=");
	return kind && strlen(kind) == n && !strncmp(kind, name, n) ? json_object_get(f->root, "devices") : NULL;
}

static const char *name_of(const json_t *device)
{
	const char *name = json_string_value(json_object_get(device, "name"));
	return name ? name : "";
}

static int unresolvable(const struct str_list *dirs, const struct files *fs, const char *name, struct mesh_err *err)
{
	CLEAN_BUF struct buf others = { 0 }, where = { 0 };
	for (size_t i = 0; i < fs->all.n; i++) {
		const json_t *devices = devices_of(&fs->all.v[i], name);
		for (size_t k = 0; k < json_array_size(devices) && others.len < 120; k++)
			buf_printf(&others, "%s%.50s", others.len ? ", " : "", name_of(json_array_get(devices, k)));
	}
	strs_put(&where, dirs, " or ");
	int rc = MESH_E_INVALID;
	if (others.len)
		rc = mesh_fail(err, rc, "unresolvable CDI device %s: of its kind this node has %s", name,
		               buf_str(&others));
	else if (fs->fault)
		rc = mesh_fail(err, rc, "unresolvable CDI device %s: %s", name, fs->fault);
	else
		rc = mesh_fail(err, rc, "unresolvable CDI device %s: no file in %s describes it%s", name,
		               buf_str(&where),
		               !starts_with(name, "nvidia.com/") ? "" : "; 'nvidia-ctk cdi generate' writes one");
	return rc;
}

static int add_device(const struct str_list *dirs, struct files *fs, const char *name, json_t *edits,
                      struct mesh_err *err)
{
	struct file *found = NULL, *before = NULL;
	const json_t *device = NULL;
	for (size_t i = 0; i < fs->all.n; i++) {
		const json_t *devices = devices_of(&fs->all.v[i], name);
		for (size_t k = 0; k < json_array_size(devices); k++) {
			if (!streq(name_of(json_array_get(devices, k)), strchr(name, '=') + 1))
				continue;
			before = found;
			found = &fs->all.v[i];
			device = json_array_get(devices, k);
		}
	}
	if (!found)
		return unresolvable(dirs, fs, name, err);
	if (before && before->dir == found->dir)
		return mesh_fail(err, MESH_E_INVALID, "CDI device %s is described twice, in %s and %s: remove one",
		                 name, before->path, found->path);
	int rc = found->used ? 0 : cdi_edits_add(json_object_get(found->root, "containerEdits"), edits, err);
	found->used = true;
	if (!rc)
		rc = cdi_edits_add(json_object_get(device, "containerEdits"), edits, err);
	return rc ? mesh_wrap(err, rc, "CDI device %s in %s", name, found->path) : 0;
}

int cdi_resolve(const struct str_list *dirs, const struct str_list *names, json_t **edits, struct mesh_err *err)
{
	struct files fs = { 0 };
	int rc = 0;
	*edits = json_object();
	read_files(dirs, &fs);
	for (size_t i = 0; i < names->n && !rc; i++)
		rc = add_device(dirs, &fs, names->v[i], *edits, err);
	for (size_t i = 0; i < fs.all.n; i++) {
		free(fs.all.v[i].path);
		json_decref(fs.all.v[i].root);
	}
	free(fs.all.v);
	free(fs.fault);
	return rc;
}
