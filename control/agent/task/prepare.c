/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/prepare.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/os/spawn.h"
#include "base/os/syscalls.h"
#include "base/spec/folders.h"
#include "control/agent/task/mount_check.h"
#include "control/agent/volume/fill.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/volume_disk.h"
#include "control/helpers/shared/overlay.h"
#include "control/helpers/shared/crun.h"
#include "control/helpers/shared/subpath.h"
#include "control/model/volumes/stamp.h"

void orphan_clean(const struct agent *a, const char *cg, const char *id)
{
	if (cgroup_kill_wait(&a->cg, cg, 10000))
		log_warn("cgroup of a dead supervisor does not empty cgroup=%s", cg);
	const char *argv[] = { a->runtime, "--root", a->crun_root, "delete", "-f", id, NULL };
	int rc = spawn_run(&(struct spawn){ .argv = argv }, TOOL_TIMEOUT_MS);
	if (rc)
		log_debug("runtime delete failed container=%s rc=%d", id, rc);
	cgroup_remove(&a->cg, cg);
}

static int copy_up(const struct prep *p, const struct oci_copy *c, struct mesh_err *err)
{
	if (strs_has(&p->volumes.arriving, c->path))
		return 0;
	return mesh_about(err, c->target, volume_fill(p->volumes_dir, p->rootfs, c, err));
}

static int write_files(const struct prep *p, struct mesh_err *err)
{
	const struct oci_out *o = &p->out;
	CLEAN_FREE char *name = xasprintf("%s\n", o->hostname), *config = oci_for_runtime(o->json);
	const struct {
		const char *file, *text;
		unsigned mode;
	} files[] = {
		{ "config.json", config, 0600 }, { CRUN_HOOKS, o->late_hooks ? "" : NULL, 0600 },
		{ "hosts", o->hosts, 0644 },     { "resolv.conf", o->resolv, 0644 },
		{ "hostname", name, 0644 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", p->dir, files[i].file);
		const char *text = files[i].text;
		int rc = text ? fs_write(path, text, strlen(text), files[i].mode, FS_CACHED, err) : 0;
		if (rc)
			return rc;
	}
	return 0;
}

/* "/" of the container has the owner and mode of the upper directory. A container that starts again keeps its own. */
static int make_upper(const struct prep *p, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/upper", p->dir);
	bool made = !mkdir(path, 0755);
	if (!made && errno != EEXIST)
		return mesh_fail(err, -errno, "%s", path);
	if (!made && getxattr(path, OVERLAY_WHOLE, NULL, 0) >= 0)
		return 0;
	if (made)
		(void)setxattr(path, OVERLAY_WHOLE, "y", 1, 0); /* without it, commit refuses what it cannot read */
	return chown(path, 0, 0) || chmod(path, 0755) ? mesh_fail(err, -errno, "%s", path) : 0;
}

static void note_files(struct prep *p, const struct str_list *sources)
{
	struct stat st;
	for (size_t i = 0; i < sources->n; i++)
		if (!stat(sources->v[i], &st) && !S_ISDIR(st.st_mode))
			strs_add_once(&p->files, sources->v[i]);
}

/* The managers take an empty source for the place of data, because the task may fill it at its very end. */
static void note_empty(struct prep *p)
{
	for (size_t i = 0; i < p->data_sources.n; i++) {
		const char *path = p->data_sources.v[i];
		if (!folder_is_local(path) || folder_is_system(p->state_dir, path))
			continue;
		if (folder_is_empty(path) && !folder_is_scratch(path))
			strs_add_once(&p->folders, path);
	}
}

/* The shim fills the file when the container starts. */
static int make_file(const char *path, struct mesh_err *err)
{
	CLEAN_FREE char *parent = xstrndup(path, (size_t)(basename(path) - path));
	if (fs_make_dirs(parent, 0755, err))
		return err->code;

	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
	return fd >= 0 || errno == EEXIST ? 0 : mesh_fail(err, -errno, "cannot create '%s'", path);
}

/* No empty directory may take the place of a folder that is missing. */
static int check_folders(const struct prep *p, const struct str_list *sources, struct mesh_err *err)
{
	for (size_t i = 0; p->needs_folders && i < sources->n; i++) {
		CLEAN_FREE char *name = folder_name(sources->v[i]);
		SCH_LOCAL(wire_volume, found);
		if (!volume_find(p->volumes_dir, name, &found) || !found.missing)
			continue;

		int rc = md_copy_usable(sources->v[i], &found, NULL, err);
		return mesh_about(err, sources->v[i], mesh_because(err, CAUSE_VOLUME_COPY, rc));
	}
	return 0;
}

static int provide_sources(struct prep *p, struct mesh_err *err)
{
	struct stat st;
	if (check_folders(p, &p->out.mkdirs, err) || check_folders(p, &p->out.sources, err))
		return err->code;

	for (size_t i = 0; i < p->shipped_files.n; i++)
		if (make_file(p->shipped_files.v[i], err))
			return err->code;
	for (size_t i = 0; i < p->out.mkdirs.n; i++)
		if (fs_make_dirs(p->out.mkdirs.v[i], 0755, err))
			return err->code;
	for (size_t i = 0; i < p->out.sources.n; i++)
		if (stat(p->out.sources.v[i], &st))
			return mesh_about(
				err, p->out.sources.v[i],
				mesh_fail_as(
					err, CAUSE_BIND_SOURCE, MESH_E_INVALID,
					"invalid mount config for type \"bind\": bind source path does not exist: %s",
					p->out.sources.v[i]));

	note_files(p, &p->out.mkdirs);
	note_files(p, &p->out.sources);
	note_empty(p);
	return 0;
}

static int make_task_dirs(struct prep *p, struct mesh_err *err)
{
	static const char *const subs[] = { "work", "rootfs", "files" };
	struct stat st;
	if (stat(p->rootfs, &st))
		return mesh_fail(err, -errno, "image %s", p->rootfs);
	if (make_upper(p, err))
		return err->code;
	for (size_t i = 0; i < ARRAY_SIZE(subs); i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", p->dir, subs[i]);
		if (mkdir(path, 0755) && errno != EEXIST)
			return mesh_fail(err, -errno, "%s", path);
	}
	return 0;
}

/* Programs look for this file to tell that they run in a container. An image that has one keeps it. */
static int write_marker(const struct prep *p, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/upper" OCI_MARKER, p->dir), *own = xasprintf("%s" OCI_MARKER, p->rootfs);
	struct stat st;
	if (!lstat(own, &st))
		return 0;
	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0755);
	return fd >= 0 || errno == EEXIST ? 0 : mesh_fail(err, -errno, "%s", path);
}

/* The shim mounts them when the container starts: until then other containers may still make them. */
static int write_subpaths(const struct prep *p, struct mesh_err *err)
{
	CLEAN_BUF struct buf b = { 0 };
	CLEAN_FREE char *path = xasprintf("%s/" SUBPATH_LIST, p->dir);
	for (size_t i = 0; i < p->out.subpaths.n; i++)
		buf_put(&b, p->out.subpaths.v[i], strlen(p->out.subpaths.v[i]) + 1);
	return b.len ? fs_write(path, b.data, b.len, 0600, FS_CACHED, err) : 0;
}

/* Does the kernel know, without asking any file system, that path is on a block device? */
static bool is_on_disk(const char *path)
{
	struct open_how how = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_CACHED };
	struct statx st;
	CLEAN_CLOSE int fd = sys_openat2(AT_FDCWD, path, &how);
	return fd >= 0 && !statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) && st.stx_dev_major;
}

/*
 * A child asks, because no signal ends the wait for a request that a FUSE server has read: with such a thread the daemon
 * could not exit. Unlike stat(2), statfs(2) is not answered from a cache. timeout(1) ends even if its child
 * cannot, and also after the daemon.
 */
int prep_await_path(const char *path)
{
	if (is_on_disk(path))
		return 0;
	const char *argv[] = { "timeout", "-s", "KILL", "60", "stat", "-f", "--", path, NULL };
	int rc = spawn_run(&(struct spawn){ .argv = argv }, -1);
	return rc == 128 + SIGKILL ? MESH_E_TIMEOUT : 0;
}

void prep_run(struct prep *p, const struct work *w)
{
	p->rc = provide_sources(p, &p->err);
	for (size_t i = 0; i < p->volumes.make.n && !p->rc; i++) {
		p->rc = mesh_because(&p->err, CAUSE_MOUNT, volume_make(p->volumes_dir, &p->volumes.make.v[i], &p->err));
		mesh_about(&p->err, p->volumes.make.v[i].name, p->rc);
	}
	if (!p->rc)
		p->rc = make_task_dirs(p, &p->err);
	if (!p->rc)
		p->rc = write_marker(p, &p->err);
	if (!p->rc)
		p->rc = write_subpaths(p, &p->err);
	if (!p->rc) {
		oci_read_only_files(&p->out.json);
		p->rc = write_files(p, &p->err);
	}
	for (size_t i = 0; i < p->out.copies.n && !p->rc; i++)
		p->rc = work_cancelled(w)
		                ? MESH_E_CLOSED
		                : mesh_because(&p->err, CAUSE_MOUNT, copy_up(p, &p->out.copies.v[i], &p->err));
	if (!p->rc && p->check_kinds)
		p->rc = mount_check_kinds(p->out.json, p->dir, p->rootfs, &p->err);
	if (!p->rc && p->check_subpaths)
		p->rc = mesh_because(&p->err, CAUSE_MOUNT, mount_check_subpaths(&p->out.subpaths, &p->err));
	/* Kill processes of an earlier run that are still in the cgroup. */
	int one;
	if (!p->rc && cgroup_pids(&p->host, p->cg, &one, 1) && cgroup_kill_wait(&p->host, p->cg, 10000))
		p->rc = mesh_fail(&p->err, -EBUSY, "cgroup %s", p->cg);
}
