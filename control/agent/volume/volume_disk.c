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

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/lock.h"

#define META_MAX (1u << 20)
#define BLOCK_MIN 1024
#define KNOWN ".known"
#define MARKER "/.disk" /* This empty file is in a directory that has had a noted volume. */

#define T agent_volume
SCHEMA(SF(1, STR, "Name", name, 0),
       SF(2, STR, "Driver", driver, 0),
       SF(3, MAP, "Labels", labels, 0),
       SF(4, MAP, "Options", options, 0),
       SF(5, TIME, "CreatedAt", created_at, 0),
       SF(6, STR, "Mountpoint", mountpoint, SCH_READONLY),
       SF_OBJ(7, "stamp", stamp, md_stamp, SCH_INTERNAL),
       SF(8, I64, "taken_at", taken_at, SCH_INTERNAL),
       SF_OBJ(9, "pass", pass, md_pass, SCH_INTERNAL),
       SF_LIST(10, "passes", passes, md_pass, SCH_INTERNAL),
       SF(11, STR, "path", path, SCH_INTERNAL),
       SF_OBJ(12, "proof", proof, folder_proof, SCH_INTERNAL),
       SF(13, BOOL, "restored", restored, SCH_INTERNAL));
#undef T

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
	out->mountpoint = out->path ? xstrdup(out->path) : xasprintf("%s/%s/_data", dir, name);
	return 0;
}

/* A share that is mounted there may not answer, so the kernel's cache is asked. */
static bool is_absent(const char *path)
{
	struct statx st;
	return statx(AT_FDCWD, path, AT_STATX_DONT_SYNC | AT_SYMLINK_NOFOLLOW, 0, &st) && errno == ENOENT;
}

char *volume_title(const char *dir, const char *name)
{
	SCH_LOCAL(agent_volume, v);
	if (!folder_is_name(name) || !volume_name_ok(name) || volume_read(dir, name, &v))
		return xstrdup(name);
	return xstrdup(agent_volume_title(&v));
}

/* The owner deletes the files that a move has left in a folder. */
bool volume_is_missing(const struct agent_volume *v)
{
	if (!v->path)
		return is_absent(v->mountpoint);
	return v->stamp.role == COPY_CURRENT && folder_proof_missing(&v->proof, v->path);
}

int volume_check_directory(const struct agent_volume *v, struct mesh_err *err)
{
	struct stat st;
	if (v->path || stat(v->mountpoint, &st) || S_ISDIR(st.st_mode))
		return 0;
	return mesh_fail(err, MESH_E_CONFLICT, "%s is not a directory", v->mountpoint);
}

struct wire_volume *volume_find(const char *dir, const char *name, struct wire_volume *out)
{
	SCH_LOCAL(agent_volume, v);
	CLEAN_FREE char *note = xasprintf("%s" KNOWN "/%s", dir, name);
	*out = (struct wire_volume){ .size = -1 };
	if (!volume_name_ok(name))
		return NULL;
	/* The note is made after the volume and removed before it, and another thread may be doing either. */
	bool known = !access(note, F_OK);
	int rc = volume_read(dir, name, &v);
	if (rc == MESH_E_NOT_FOUND && (!known || access(note, F_OK)))
		return NULL;
	out->name = xstrdup(name);
	out->missing = rc || volume_is_missing(&v);
	out->deleted = out->missing && v.path && folder_proof_deleted(&v.proof, v.path);
	out->written = v.proof.written;
	if (out->missing)
		return out;
	out->created_at = v.created_at;
	out->taken_at = v.taken_at;
	out->pass = v.pass;
	md_passes_set(&out->passes, &v.passes);
	sch_copy(&md_stamp_schema, &out->stamp, &v.stamp);
	return out;
}

static bool add_names(const char *dir, struct map *names)
{
	CLEAN_DIR DIR *d = opendir(dir);
	if (!d)
		return errno == ENOENT;
	for (const struct dirent *e; (e = readdir(d));)
		if (volume_name_ok(e->d_name))
			map_put(names, e->d_name, names);
	return true;
}

bool volumes_list(const char *dir, struct str_list *out)
{
	CLEAN_FREE char *known = xasprintf("%s" KNOWN, dir);
	CLEAN_MAP struct map names = { 0 };
	bool whole = add_names(dir, &names) && add_names(known, &names);
	MAP_FOREACH(&names, e)
		strs_add(out, e->key);
	strs_sort(out);
	return whole;
}

/* Folders do not count, because their files are elsewhere, and they are described without the disk too. */
static bool is_disk_absent(const char *dir)
{
	CLEAN_FREE char *marker = xasprintf("%s" MARKER, dir);
	if (!is_absent(marker))
		return false;

	CLEAN_FREE char *known = xasprintf("%s" KNOWN, dir);
	CLEAN_MAP struct map names = { 0 };
	(void)add_names(known, &names); /* Notes that cannot be read prove no absence. */

	bool any_absent = false;
	MAP_FOREACH(&names, e) {
		if (folder_is_name(e->key))
			continue;

		CLEAN_FREE char *path = xasprintf("%s/%s", dir, e->key);
		if (!is_absent(path))
			return false;
		any_absent = true;
	}
	return any_absent;
}

int volumes_check_disk(const char *dir, struct mesh_err *err)
{
	if (!is_disk_absent(dir))
		return 0;
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "all volumes of this node are missing from %s: mount their disk. If it is lost for good, "
	                 "remove or restore them: see meshctl why",
	                 dir);
}

static void mark_disk(const char *dir)
{
	CLEAN_FREE char *marker = xasprintf("%s" MARKER, dir);
	(void)mknod(marker, S_IFREG | 0600, 0); /* Without it, the disk is known by its volumes. */
}

int volume_remember(const char *dir, const struct agent_volume *v, struct mesh_err *err)
{
	if (smap_get(&v->labels, VOLUME_ANONYMOUS) && !v->stamp.generation)
		return 0;
	if (!v->path)
		mark_disk(dir);

	CLEAN_FREE char *known = xasprintf("%s" KNOWN, dir), *note = xasprintf("%s/%s", known, v->name);
	if (!access(note, F_OK))
		return 0;
	if ((mkdir(known, 0700) && errno != EEXIST) || (mknod(note, S_IFREG | 0600, 0) && errno != EEXIST))
		return mesh_fail(err, -errno, "cannot create '%s'", note);
	return fs_sync_dir(known, err);
}

bool volume_disown(const char *dir, const char *name)
{
	CLEAN_FREE char *note = volume_name_ok(name) ? xasprintf("%s" KNOWN "/%s", dir, name) : NULL;
	return note && !unlink(note);
}

/* The file has its block already, so this works on a full disk. */
static bool overwrite(const char *path, const struct buf *b)
{
	CLEAN_CLOSE int fd = b->len <= BLOCK_MIN ? open(path, O_WRONLY | O_CLOEXEC) : -1;
	return fd >= 0 && !write_all(fd, b->data, b->len) && !ftruncate(fd, (off_t)b->len) && !fdatasync(fd);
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
	if (b.len > META_MAX)
		return mesh_fail(err, MESH_E_INVALID,
		                 "labels and options of volume %s take %zu bytes; at most %u are stored", v->name,
		                 b.len, META_MAX);
	int rc = fs_write(path, b.data, b.len, 0600, FS_SYNC, err);
	return (rc == -ENOSPC || rc == -EDQUOT) && overwrite(path, &b) ? 0 : rc;
}

int volume_rewrite(const char *dir, const struct agent_volume *v, struct mesh_err *err)
{
	return write_meta(dir, v->name, v, err);
}

/* The owner has said what becomes of a missing folder. Its files are not touched. */
static int settle_missing_folder(const char *dir, const struct md_stamp *stamp, struct mesh_err *err)
{
	SCH_LOCAL(agent_volume, v);
	int rc = volume_read(dir, stamp->name, &v);
	if (rc == MESH_E_NOT_FOUND && stamp->accepts)
		(void)volume_disown(dir, stamp->name); /* The leader then asks for a new description. */
	if (rc || !v.path || !volume_is_missing(&v) || stamp->generation <= v.stamp.generation)
		return 0;

	if (md_stamp_gives_up(stamp)) {
		(void)volume_disown(dir, stamp->name);
		return volume_hide(dir, stamp->name, err);
	}
	if (!stamp->accepts)
		return 0;

	folder_proof_reset(&v.proof);
	v.proof.written = false;
	if (!v.proof.file && access(v.path, F_OK) && fs_make_dirs(v.path, 0755, err))
		return err->code;
	return volume_rewrite(dir, &v, err);
}

/* It writes through a descriptor, because the volume may be removed and created again meanwhile. */
static int write_stamp(const char *dir, const struct md_stamp *stamp, struct mesh_err *err)
{
	SCH_LOCAL(wire_volume, found);
	SCH_LOCAL(agent_volume, v);
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, stamp->name);
	CLEAN_CLOSE int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	CLEAN_FREE char *own = xasprintf("/proc/self/fd/%d", fd);
	bool applies = md_stamp_applies(volume_find(dir, stamp->name, &found), stamp);
	if (found.missing && md_stamp_gives_up(stamp))
		(void)volume_disown(dir, stamp->name);
	if (!applies || fd < 0 || volume_read(dir, stamp->name, &v))
		return 0;
	sch_replace(&md_stamp_schema, &v.stamp, stamp);
	if (stamp->role == COPY_CURRENT) {
		v.taken_at = 0;
		md_passes_add(&v.passes, v.pass);
		v.pass = (struct md_pass){ 0 };
	}
	int rc = write_meta(own, ".", &v, err);
	return rc || found.stamp.generation || is_absent(path) ? rc : volume_remember(dir, &v, err);
}

int volume_write_stamp(const char *dir, const struct md_stamp *stamp, struct mesh_err *err)
{
	if (!volume_name_ok(stamp->name))
		return 0;
	volume_lock(&stamp->name, 1);
	int rc = settle_missing_folder(dir, stamp, err);
	if (!rc)
		rc = write_stamp(dir, stamp, err);
	volume_unlock(&stamp->name, 1);
	return rc;
}

static int write_pass(const char *dir, const char *name, int64_t id, struct md_pass pass, struct mesh_err *err)
{
	SCH_LOCAL(agent_volume, v);
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	CLEAN_CLOSE int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	CLEAN_FREE char *own = xasprintf("/proc/self/fd/%d", fd);
	if (fd < 0 || volume_read(dir, name, &v) || v.created_at != id)
		return mesh_fail(err, MESH_E_CONFLICT, "volume %s was replaced while it was read", name);
	md_passes_add(&v.passes, pass);
	return write_meta(own, ".", &v, err);
}

int volume_write_pass(const char *dir, const char *name, int64_t id, struct md_pass pass, struct mesh_err *err)
{
	char *key = (char *)(uintptr_t)name;
	volume_lock(&key, 1);
	int rc = write_pass(dir, name, id, pass, err);
	volume_unlock(&key, 1);
	return rc;
}

void volume_forget_passes(const char *dir, const char *name)
{
	SCH_LOCAL(agent_volume, v);
	struct mesh_err err = { 0 };
	if (volume_read(dir, name, &v) || !v.passes.n || is_absent(v.mountpoint) || !volume_empty(v.mountpoint))
		return;
	sch_list_clear(&md_pass_schema, &v.passes);
	if (volume_rewrite(dir, &v, &err))
		log_error("an empty volume may overwrite its standby volume=%s reason=\"%s\"", name, err.msg);
}

int volume_write_options(const char *dir, const struct agent_volume *v, struct mesh_err *err)
{
	SCH_LOCAL(agent_volume, now);
	if (!volume_try_lock(v->name))
		return mesh_fail(err, MESH_E_CONFLICT, "volume %s is being changed: try again", v->name);
	struct agent_volume next = *v;
	if (!volume_read(dir, v->name, &now)) {
		next.stamp = now.stamp;
		next.passes = now.passes;
	}
	int rc = volume_rewrite(dir, &next, err);
	volume_unlock(&v->name, 1);
	return rc;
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
	if (!v->path && volumes_check_disk(dir, err))
		return MESH_E_CONFLICT;

	fs_remove_tree(tmp); /* left by a meshd that was killed */
	int rc = fs_make_dirs(data, 0755, err);
	if (!rc)
		rc = write_meta(dir, folder, v, err);
	if (!rc && rename(tmp, final) && errno != EEXIST && errno != ENOTEMPTY)
		rc = mesh_fail(err, -errno, "cannot make the volume '%s'", final);
	fs_remove_tree(tmp); /* after an error, or if the volume was created meanwhile */
	if (!rc && (rc = fs_sync_dir(dir, NULL)))
		(void)mesh_fail(err, rc, "cannot write '%s'", dir);
	return rc ? rc : volume_remember(dir, v, err);
}

int volume_hide(const char *dir, const char *name, struct mesh_err *err)
{
	static atomic_uint hidden;
	CLEAN_FREE char *from = xasprintf("%s/%s", dir, name);
	CLEAN_FREE char *to = xasprintf("%s/.gone-%lld-%u-%.100s", dir, (long long)clock_wall_ns(),
	                                atomic_fetch_add(&hidden, 1), strrchr(from, '/') + 1);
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
	if (!starts_with(name, ".gone-"))
		return;

	folder_discard_incoming(path);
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
	if (!rc && volume_remember(dir, &v, &err))
		log_warn("the loss of a volume would not be noticed reason=\"%s\"", err.msg);
	sch_clear(&agent_volume_schema, &v);
	/* A share that is mounted there may not answer. */
	if (!rc || statx(AT_FDCWD, data, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_MTIME, &st) || !S_ISDIR(st.stx_mode))
		return;
	struct agent_volume again = { .name = (char *)(uintptr_t)name,
		                      .driver = (char *)(uintptr_t)"local",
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
	CLEAN_STRS struct str_list points = { 0 };
	fs_mounts_below(path, &points);
	return strs_has(&points, path);
}
