/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A restore unpacks the archive beside the volume, and exchanges the two when the new one is whole and on disk. */
#include <errno.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/agent/task/supervise.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/features/volumes/node/copy_int.h"

#define QUEUE_FULL (512u << 10)

struct volume_restore {
	struct agent *a;
	const struct volume_restore_ops *ops;
	void *arg;
	struct agent_volume meta;
	char *folder; /* It is NULL for "list" and "fill", which need no staging folder. */
	struct volume_job *job;
	enum replace replace;
	bool full;
	size_t queued;
	uint64_t bytes;
	struct buf folders; /* The program prints the archive's top folders, each with a NUL. */
};

void volume_restore_cancel(struct volume_restore *r)
{
	if (r->job)
		volume_job_cancel(r->job);
	volume_holds_drop(r->a, r);
	if (r->meta.path)
		shim_spawn_waiting(r->a);
	staging_discard(r->a, r->folder);

	sch_clear(&agent_volume_schema, &r->meta);
	buf_fini(&r->folders);
	free(r->folder);
	free(r);
}

static void end(void *arg, int code, const struct mesh_err *err)
{
	struct volume_restore *r = arg;
	struct mesh_err why = *err;
	struct volume_restore_facts facts = { .bytes = r->bytes };

	const char *folders = buf_str(&r->folders);
	for (size_t at = 0; at < r->folders.len; at += strlen(folders + at) + 1)
		strs_add(&facts.folders, folders + at);

	if (r->meta.name && code)
		(void)mesh_wrap(&why, code, "restore of volume %s", agent_volume_title(&r->meta));
	else if (r->meta.name)
		log_info("a volume was restored volume=%s bytes=%llu", agent_volume_title(&r->meta),
		         (unsigned long long)r->bytes);

	r->ops->on_end(r->arg, code, &facts, &why);
	strs_clear(&facts.folders);
	volume_restore_cancel(r);
}

/* A move or a backup would go on with the old files. */
static int check_not_held(const struct volume_restore *r, struct mesh_err *err)
{
	const char *why = volume_held(r->a, r->meta.name);
	if (why)
		return mesh_fail(err, MESH_E_CONFLICT, "volume %s %s: try again when that has ended",
		                 agent_volume_title(&r->meta), why);
	return 0;
}

static void on_unpacked(void *arg, int code, const struct mesh_err *err)
{
	struct volume_restore *r = arg;
	struct mesh_err why = *err;

	r->job = NULL;
	volume_holds_drop(r->a, r);
	if (code || !r->folder) {
		end(r, code, &why);
		return;
	}

	code = check_not_held(r, &why);
	if (code) {
		end(r, code, &why);
		return;
	}

	bool holds_starts = r->meta.path != NULL; /* The files of a folder are not exchanged in one step. */
	volume_hold(r->a, r, r->meta.name, "is being restored", holds_starts);
	(void)staging_install(r->a, r->folder, &r->meta, 1, r->replace, end, r);
}

static bool on_folders(void *arg, const uint8_t *p, size_t n)
{
	struct volume_restore *r = arg;
	buf_put(&r->folders, p, n);
	return true;
}

static void on_progress(void *arg, const struct volume_progress *p)
{
	struct volume_restore *r = arg;
	r->bytes = p->done_bytes;
}

static void on_written(void *arg, size_t n)
{
	struct volume_restore *r = arg;
	r->queued -= n;
	if (!r->full || r->queued > QUEUE_FULL / 2)
		return;

	r->full = false;
	r->ops->on_room(r->arg);
}

bool volume_restore_write(struct volume_restore *r, const void *p, size_t n)
{
	if (!r->job)
		return true;

	volume_job_write(r->job, p, n);
	r->queued += n;
	r->full = r->queued > QUEUE_FULL;
	return !r->full;
}

/* If the archive has no entry for the top directory, that keeps its owner and mode. */
static int make_top(const char *work, const char *old, struct mesh_err *err)
{
	struct stat st;
	CLEAN_FREE char *top = xasprintf("%s/" VOLUME_TREE, work);
	int rc = fs_make_dirs(top, 0755, err);
	if (rc)
		return rc;

	if (!old || stat(old, &st))
		return 0;
	if (chown(top, st.st_uid, st.st_gid) || chmod(top, st.st_mode & 07777))
		return mesh_fail(err, -errno, "%s", top);
	return 0;
}

static const struct volume_job_ops job_ops = {
	.on_data = on_folders,
	.on_written = on_written,
	.on_progress = on_progress,
	.on_end = on_unpacked,
};

/* Restores into a volume that is a directory of the machine, which cannot be exchanged. */
static int start_fill(struct volume_restore *r, const char *folder, struct mesh_err *err)
{
	const char *args[] = { "fill", smap_get(&r->meta.options, "device"), folder, NULL };
	if (check_not_held(r, err) || staging_check_stopped(r->a, r->meta.name, err))
		return err->code;

	volume_hold(r->a, r, r->meta.name, "is being restored", false);
	return volume_job_start(r->a, args, &job_ops, r, &r->job, err);
}

static int start_unpack(struct volume_restore *r, const struct volume_restore_spec *spec, struct mesh_err *err)
{
	if (check_not_held(r, err) || staging_may_install(r->a, &r->meta, r->replace, err))
		return err->code;

	r->folder = staging_make_unique(r->a, STAGING_RESTORE, err);
	if (!r->folder)
		return err->code;
	CLEAN_FREE char *work = staging_work(r->folder, &r->meta, err);
	if (!work || make_top(work, r->meta.proof.file ? NULL : r->meta.mountpoint, err))
		return err->code;

	const char *args[] = { "unpack", work, spec->folder, NULL };
	volume_hold(r->a, r, spec->name, "is being restored", false);
	return volume_job_start(r->a, args, &job_ops, r, &r->job, err);
}

static int set_path(struct agent_volume *meta, const char *path, struct mesh_err *err)
{
	CLEAN_FREE char *name = path && *path == '/' ? folder_name(path) : NULL;
	if (!streq(name, meta->name))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s stands for a folder that this node does not have: name its path", meta->name);

	meta->path = path_clean(path);
	if (!path_keeps_data(meta->path) || streq(meta->path, "/"))
		return mesh_fail(err, MESH_E_INVALID, "%s belongs to the system, and is no folder for data",
		                 meta->path);
	return 0;
}

static bool is_file(const char *path)
{
	struct stat st;
	return !folder_is_shared(path) && !stat(path, &st) && S_ISREG(st.st_mode);
}

static int start(struct volume_restore *r, const struct volume_restore_spec *spec, struct mesh_err *err)
{
	if (!spec->name)
		return volume_job_start(r->a, (const char *[]){ "list", NULL }, &job_ops, r, &r->job, err);
	if (!volume_name_ok(spec->name))
		return mesh_fail(err, MESH_E_INVALID, "\"%.64s\" is not the name of a volume", spec->name);

	if (volume_read(r->a->volumes_dir, spec->name, &r->meta)) {
		r->meta = (struct agent_volume){ .name = xstrdup(spec->name),
			                         .driver = xstrdup("local"),
			                         .created_at = clock_wall_ns() };
		smap_set_all(&r->meta.labels, &spec->labels);
	}
	if (folder_is_name(spec->name) && !r->meta.path && set_path(&r->meta, spec->path, err))
		return err->code;
	if (r->meta.path) {
		r->meta.proof.file = spec->file || r->meta.proof.file || is_file(r->meta.path);
		r->meta.proof.written |= spec->written;
	}
	r->meta.restored = true;

	switch (volume_kind_of(&r->meta.options)) {
	case VOLUME_BIND:
		return start_fill(r, spec->folder, err);
	case VOLUME_MOUNTED:
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "volume %s is a mount of %s, which is not replaced: restore under another name",
		                 spec->name, smap_get(&r->meta.options, "device"));
	default:
		return start_unpack(r, spec, err);
	}
}

int agent_volume_restore(struct agent *a, const struct volume_restore_spec *spec, const struct volume_restore_ops *ops,
                         void *arg, struct volume_restore **out, struct mesh_err *err)
{
	struct volume_restore *r = XNEW(struct volume_restore);
	*r = (struct volume_restore){
		.a = a, .ops = ops, .arg = arg, .replace = spec->replace ? REPLACE_ALL : REPLACE_NONE
	};

	if (start(r, spec, err)) {
		volume_restore_cancel(r);
		return err->code;
	}
	*out = r;
	return 0;
}
