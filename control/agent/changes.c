/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/changes.h"

#include <dirent.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/core/mem.h"
#include "control/agent/oci/spec.h"
#include "base/os/fs.h"

struct diff {
	const char *upper, *lower;
	struct str_list made; /* mount points, which the runtime created */
	struct agent_changes *out;
};

bool agent_mounts_read(const char *config_path, struct str_list *out)
{
	json_t *config = json_load_file(config_path, JSON_DECODE_INT_AS_REAL, NULL), *m;
	size_t i;
	json_array_foreach(json_object_get(config, "mounts"), i, m) {
		const char *target = json_string_value(json_object_get(m, "destination"));
		if (target)
			strs_add(out, target);
	}
	strs_add(out, OCI_MARKER);
	json_decref(config);
	return config != NULL;
}

static void add(struct diff *l, const char *path, enum agent_change_kind kind)
{
	struct agent_change *c = LIST_ADD(l->out);
	c->path = xstrdup(path);
	c->kind = kind;
}

static bool opaque(const char *path)
{
	char v[2];
	return lgetxattr(path, "trusted.overlay.opaque", v, sizeof(v)) == 1 && *v == 'y';
}

static bool same_mode_and_owner(const struct stat *a, const struct stat *b)
{
	return a->st_mode == b->st_mode && a->st_uid == b->st_uid && a->st_gid == b->st_gid;
}

static bool exists(const char *root, const char *path, struct stat *st)
{
	CLEAN_FREE char *full = xasprintf("%s%s", root, path);
	return !lstat(full, st);
}

/* Reports as deleted whatever the lower directory has and the opaque upper one lacks. */
static void add_hidden(struct diff *l, const char *path)
{
	CLEAN_FREE char *dir = xasprintf("%s%s", l->lower, path);
	CLEAN_DIR DIR *d = opendir(dir);
	for (struct dirent *e; d && (e = readdir(d));) {
		struct stat st;
		CLEAN_FREE char *at = xasprintf("%s/%s", path, e->d_name);
		if (strcmp(e->d_name, ".") && strcmp(e->d_name, "..") && !exists(l->upper, at, &st))
			add(l, at, CHANGE_DELETED);
	}
}

/* itself: is path a mount point? Otherwise: is there a mount point below it? */
static bool for_mount(const struct diff *l, const char *path, bool itself)
{
	size_t n = strlen(path);
	for (size_t i = 0; i < l->made.n; i++) {
		const char *target = l->made.v[i];
		if (!strncmp(target, path, n) && (itself ? !target[n] : target[n] == '/'))
			return true;
	}
	return false;
}

static void walk(struct diff *l, const char *path, bool in_lower);

static void look_at(struct diff *l, const char *path, bool parent_in_lower)
{
	struct stat now, before;
	if (!exists(l->upper, path, &now))
		return;
	bool was = parent_in_lower && exists(l->lower, path, &before);
	if (S_ISCHR(now.st_mode) && !now.st_rdev) { /* an overlayfs whiteout: the file was deleted */
		if (was)
			add(l, path, CHANGE_DELETED);
		return;
	}
	if (!was && for_mount(l, path, true))
		return;
	bool dirs = was && S_ISDIR(now.st_mode) && S_ISDIR(before.st_mode);
	size_t at = l->out->n;
	add(l, path, was ? CHANGE_MODIFIED : CHANGE_ADDED);
	if (S_ISDIR(now.st_mode))
		walk(l, path, dirs);
	/* Drop a directory that is unchanged itself and has no changes below it. */
	if (l->out->n == at + 1 && (dirs ? same_mode_and_owner(&now, &before) : !was && for_mount(l, path, false))) {
		free(l->out->v[at].path);
		l->out->n--;
	}
}

static void walk(struct diff *l, const char *path, bool in_lower)
{
	struct dirent **list;
	CLEAN_FREE char *dir = xasprintf("%s%s", l->upper, path);
	int n = scandir(dir, &list, NULL, alphasort);
	if (in_lower && opaque(dir))
		add_hidden(l, path);
	for (int i = 0; i < n; i++) {
		CLEAN_FREE char *at = xasprintf("%s/%s", path, list[i]->d_name);
		if (strcmp(list[i]->d_name, ".") && strcmp(list[i]->d_name, "..") && l->out->n < AGENT_CHANGES_MAX)
			look_at(l, at, in_lower);
		free(list[i]);
	}
	if (n >= 0)
		free(list);
}

void agent_changes_read(const char *task_dir, const char *lower, struct agent_changes *out)
{
	CLEAN_FREE char *config = xasprintf("%s/config.json", task_dir);
	CLEAN_FREE char *upper = xasprintf("%s/upper", task_dir);
	struct diff l = { .upper = upper, .lower = lower, .out = out };
	(void)agent_mounts_read(config, &l.made); /* without config.json, mount points are reported too */
	walk(&l, "", true);
	strs_clear(&l.made);
}

void agent_changes_clear(struct agent_changes *c)
{
	for (size_t i = 0; i < c->n; i++)
		free(c->v[i].path);
	free(c->v);
	*c = (struct agent_changes){ 0 };
}
