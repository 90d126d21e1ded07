/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/volume_disk.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/fs.h"
#include "base/io.h"
#include "base/log.h"
#include "base/mem.h"

#define META_MAX (1u << 20)

#define T struct agent_volume
static const struct sch_field agent_volume_fields[] = {
	SF(1, STR, "Name", name, 0),
	SF(2, STR, "Driver", driver, 0),
	SF(3, MAP, "Labels", labels, 0),
	SF(4, MAP, "Options", options, 0),
	SF(5, TIME, "CreatedAt", created_at, 0),
	SF(6, STR, "Mountpoint", mountpoint, SCH_READONLY),
};
#undef T
SCHEMA(agent_volume_schema, agent_volume, agent_volume_fields);

bool volume_name_ok(const char *name)
{
	if (!name || !isalnum((unsigned char)name[0]) || strlen(name) > 200)
		return false;
	for (const char *p = name; *p; p++)
		if (!isalnum((unsigned char)*p) && !strchr("_.-", *p))
			return false;
	return true;
}

int volume_read(const char *dir, const char *name, struct agent_volume *out)
{
	CLEAN_FREE char *path = xasprintf("%s/%s/meta", dir, name);
	struct buf b = { 0 };
	int rc = fs_read(path, META_MAX, &b, NULL);
	*out = (struct agent_volume){ 0 };
	if (rc)
		rc = MESH_E_NOT_FOUND;
	else if (!b.len || sch_decode(&agent_volume_schema, out, b.data, b.len) || !streq(out->name, name))
		rc = MESH_E_CORRUPT;
	buf_fini(&b);
	if (rc) {
		sch_clear(&agent_volume_schema, out);
		return rc;
	}
	free(out->mountpoint);
	out->mountpoint = xasprintf("%s/%s/_data", dir, name);
	return 0;
}

static int write_meta(const char *dir, const char *folder, const struct agent_volume *v, struct mesh_err *err)
{
	struct agent_volume copy;
	CLEAN_BUF struct buf b = { 0 };
	CLEAN_FREE char *path = xasprintf("%s/%s/meta", dir, folder);
	sch_copy(&agent_volume_schema, &copy, v);
	str_set(&copy.mountpoint, NULL);
	sch_encode(&agent_volume_schema, &copy, &b);
	sch_clear(&agent_volume_schema, &copy);
	return fs_write(path, b.data, b.len, 0600, FS_SYNC, err);
}

int volume_rewrite(const char *dir, const struct agent_volume *v, struct mesh_err *err)
{
	return write_meta(dir, v->name, v, err);
}

int volume_make(const char *dir, const struct agent_volume *v, struct mesh_err *err)
{
	static atomic_uint made;
	CLEAN_FREE char *folder = xasprintf(".new-%u-%s", atomic_fetch_add(&made, 1), v->name);
	CLEAN_FREE char *tmp = xasprintf("%s/%s", dir, folder);
	CLEAN_FREE char *data = xasprintf("%s/_data", tmp);
	CLEAN_FREE char *final = xasprintf("%s/%s", dir, v->name);
	if (access(final, F_OK) == 0)
		return 0;
	fs_remove_tree(tmp); /* left by a meshd that was killed */
	int rc = fs_make_dirs(data, 0755, err);
	if (!rc)
		rc = write_meta(dir, folder, v, err);
	if (!rc && rename(tmp, final) && errno != EEXIST && errno != ENOTEMPTY)
		rc = mesh_fail(err, -errno, "cannot make the volume '%s'", final);
	fs_remove_tree(tmp); /* after an error, or if the volume was created meanwhile */
	if (!rc && (rc = fs_sync_dir(dir, NULL)))
		(void)mesh_fail(err, rc, "cannot write '%s'", dir);
	return rc;
}

int volume_hide(const char *dir, const char *name, struct mesh_err *err)
{
	static atomic_uint hidden;
	CLEAN_FREE char *from = xasprintf("%s/%s", dir, name);
	CLEAN_FREE char *to = xasprintf("%s/.gone-%lld-%u-%.100s", dir, (long long)clock_wall_ns(),
	                                atomic_fetch_add(&hidden, 1), name);
	return rename(from, to) ? mesh_fail(err, -errno, "cannot remove the volume '%s'", from) : 0;
}

static void each_folder(const char *dir, void (*fn)(const char *dir, const char *name))
{
	CLEAN_STRS struct str_list names = { 0 };
	DIR *d = opendir(dir);
	for (struct dirent *e; d && (e = readdir(d));)
		strs_add(&names, e->d_name);
	if (d)
		closedir(d);
	for (size_t i = 0; i < names.n; i++)
		fn(dir, names.v[i]);
}

static void sweep_one(const char *dir, const char *name)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	if (starts_with(name, ".gone-"))
		fs_remove_tree(path);
}

void volumes_sweep(const char *dir)
{
	each_folder(dir, sweep_one);
}

static void recover_one(const char *dir, const char *name)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	CLEAN_FREE char *data = xasprintf("%s/_data", path);
	struct agent_volume v = { 0 };
	struct mesh_err err = { 0 };
	struct statx st;
	if (starts_with(name, ".new-"))
		fs_remove_tree(path);
	if (!volume_name_ok(name))
		return;
	int rc = volume_read(dir, name, &v);
	sch_clear(&agent_volume_schema, &v);
	/* A share that is mounted there may not answer. */
	if (!rc || statx(AT_FDCWD, data, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_MTIME, &st) || !S_ISDIR(st.stx_mode))
		return;
	struct agent_volume again = { .name = (char *)(uintptr_t)name,
		                      .driver = (char *)(uintptr_t) "local",
		                      .created_at = st.stx_mtime.tv_sec * NS_PER_SEC };
	rc = volume_rewrite(dir, &again, &err);
	log_warn("the description of a volume was lost: it has its data, but no labels and options volume=%s%s%s", name,
	         rc ? " reason=" : "", rc ? err.msg : "");
}

void volumes_recover(const char *dir)
{
	each_folder(dir, recover_one);
}

/* ---- data ---- */

bool volume_empty(const char *path)
{
	CLEAN_DIR DIR *d = opendir(path);
	int n = 0;
	if (!d)
		return errno == ENOENT;
	errno = 0;
	while (n < 3 && readdir(d))
		n++;
	return n < 3 && !errno;
}

bool volume_mounted(const char *path)
{
	CLEAN_FILE FILE *f = fopen("/proc/self/mountinfo", "re");
	char *line = NULL;
	size_t cap = 0;
	bool found = false;
	/* "ID PARENT MAJOR:MINOR ROOT MOUNTPOINT ..."; volume names have no characters that are escaped there */
	while (f && !found && getline(&line, &cap, f) > 0) {
		char *save = NULL, *word = strtok_r(line, " ", &save);
		for (int i = 0; i < 4 && word; i++)
			word = strtok_r(NULL, " ", &save);
		found = streq(word, path);
	}
	free(line);
	return found;
}
