/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A backup makes its archive of a snapshot, so the client's speed does not matter to the tasks. */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/of_plugin.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/features/volumes/node/snapshot.h"
#include "control/model/volumes/stamp.h"

struct volume_backup {
	struct agent *a;
	const struct volume_backup_ops *ops;
	void *arg;
	struct str_list names, paths; /* Each list has one entry, for the volume. */
	char *title, *top;
	char *folder; /* The snapshot is made here. It is NULL for a direct backup. */
	struct snapshot *snapshot;
	struct freeze *freeze; /* Only a direct backup has a freeze of its own. */
	int64_t frozen_at_ns;
	struct volume_job *job;
	struct volume_backup_facts facts;
	bool begun;
	bool leaves_settled; /* The snapshot lacks the settled files. */
};

void volume_backup_cancel(struct volume_backup *b)
{
	if (b->job)
		volume_job_cancel(b->job);
	snapshot_free(b->snapshot);
	freeze_end(b->freeze);
	volume_holds_drop(b->a, b);
	staging_discard(b->a, b->folder);

	strs_clear(&b->names);
	strs_clear(&b->paths);
	free(b->title);
	free(b->top);
	free(b->folder);
	free(b);
}

static void end(struct volume_backup *b, int code, const struct mesh_err *err)
{
	const struct volume_backup_ops *ops = b->ops;
	void *arg = b->arg;
	struct mesh_err why = { 0 };

	if (code == MESH_E_EXHAUSTED && !ops->on_step)
		(void)mesh_fail(&why, code, "the snapshot does not fit (%s): --no-snapshot does without one", err->msg);
	else if (code == MESH_E_OUT_OF_SEQUENCE)
		(void)mesh_fail(&why, MESH_E_CONFLICT,
		                "%s, though its tasks were frozen: is it also mounted by its path?", err->msg);
	else if (code)
		why = *err;

	if (code == MESH_E_OUT_OF_SEQUENCE && b->leaves_settled) {
		(void)mesh_fail(&why, MESH_E_CONFLICT, "%s", err->msg);
		log_info("a backup has to copy more files first volume=%s reason=\"%s\"", b->title, why.msg);
	} else if (code) {
		(void)mesh_wrap(&why, code, "backup of volume %s", b->title);
		log_warn("a backup has failed reason=\"%s\"", why.msg);
	} else {
		log_info("a volume was backed up volume=%s frozen_tasks=%u frozen_ms=%lld", b->title, b->facts.frozen,
		         (long long)(b->facts.frozen_ns / NS_PER_MS));
	}

	volume_backup_cancel(b);
	ops->on_end(arg, why.code, &why);
}

/* ---- the archive ---- */

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct volume_backup *b = arg;
	if (!b->begun && !b->ops->on_begin(b->arg, &b->facts)) {
		end(b, MESH_E_CLOSED, &(struct mesh_err){ MESH_E_CLOSED, "the client has left" });
		return true;
	}

	b->begun = true;
	return b->ops->on_data(b->arg, p, n);
}

static void on_packed(void *arg, int code, const struct mesh_err *err)
{
	struct volume_backup *b = arg;
	struct mesh_err why = *err;
	b->job = NULL;

	if (b->freeze)
		b->facts.frozen_ns = clock_mono_ns() - b->frozen_at_ns;
	if (b->freeze && !code)
		code = freeze_check(b->freeze, &why);
	end(b, code, &why);
}

static void pack(struct volume_backup *b, const char *const *args)
{
	static const struct volume_job_ops ops = { .on_data = on_data, .on_end = on_packed, .no_input = true };
	struct mesh_err err = { 0 };

	if (volume_job_start(b->a, args, &ops, b, &b->job, &err))
		end(b, err.code, &err);
}

void volume_backup_resume(struct volume_backup *b)
{
	if (b->job)
		volume_job_resume(b->job);
}

/* ---- the files of one moment ---- */

static void on_frozen(void *arg, int code, const struct mesh_err *err)
{
	struct volume_backup *b = arg;
	if (code)
		end(b, code, err);
	else
		pack(b, (const char *[]){ "pack", b->paths.v[0], "still", b->top, NULL });
}

static void on_step(void *arg)
{
	struct volume_backup *b = arg;
	b->facts = snapshot_facts(b->snapshot);
	if (b->ops->on_step)
		b->ops->on_step(b->arg, &b->facts);
}

void volume_backup_proceed(struct volume_backup *b)
{
	snapshot_proceed(b->snapshot);
}

static void on_snapshot(void *arg, int code, const struct mesh_err *err)
{
	struct volume_backup *b = arg;
	if (code) {
		end(b, code, err);
		return;
	}

	CLEAN_FREE char *work = xasprintf("%s/%s", b->folder, b->names.v[0]);
	CLEAN_FREE char *data = xasprintf("%s/" VOLUME_TREE, work);
	on_step(b);
	if (b->leaves_settled)
		pack(b, (const char *[]){ "pack-settled", work, b->paths.v[0], b->top, NULL });
	else
		pack(b, (const char *[]){ "pack", data, "live", b->top, NULL });
}

static int start(struct volume_backup *b, const struct volume_backup_spec *spec, struct mesh_err *err)
{
	const struct freeze_spec freeze = {
		.volumes = &b->names,
		.max_s = spec->freeze_max_s,
		.advice = "--max-freeze allows more",
	};
	if (spec->direct) {
		b->frozen_at_ns = clock_mono_ns();
		b->freeze = freeze_start(b->a, &freeze, on_frozen, b);
		b->facts.frozen = freeze_count(b->freeze);
		return 0;
	}

	b->folder = staging_make_unique(b->a, STAGING_BACKUP, err);
	if (!b->folder)
		return err->code;

	b->leaves_settled = spec->settled_s > 0;
	const struct snapshot_spec snapshot = {
		.settled_s = spec->settled_s,
		.freeze = freeze,
		.paths = &b->paths,
		.folder = b->folder,
		.on_step = b->ops->on_step ? on_step : NULL,
		.on_end = on_snapshot,
		.arg = b,
	};
	return snapshot_start(b->a, &snapshot, &b->snapshot, err);
}

/* Returns the directory with the volume's files. The caller frees it. */
static char *data_of(struct agent *a, const char *name, struct mesh_err *err)
{
	struct agent_volume v;
	char *data = NULL;
	if (volume_check_local(a, name, err) || agent_volume_get(a, name, &v, err))
		return NULL;

	enum volume_kind kind = volume_kind_of(&v.options);
	if (kind == VOLUME_MOUNTED && !volume_mounted(v.mountpoint))
		(void)mesh_fail(err, MESH_E_CONFLICT, "volume %s is mounted from %s only while a container uses it",
		                name, smap_get(&v.options, "device"));
	else if (v.path && (volume_is_missing(&v) || (v.proof.file && access(v.path, F_OK))))
		(void)md_copy_usable(v.path, &(struct wire_volume){ .missing = true }, NULL, err);
	else if (v.path && !folder_is_shared(v.path) && access(v.path, F_OK)) /* It has never had a file. */
		data = xasprintf("%s/%s/" VOLUME_TREE, a->volumes_dir, name);
	else if (kind != VOLUME_PLAIN || volume_remote(a, v.mountpoint) || !volume_check_directory(&v, err))
		data = xstrdup(kind == VOLUME_BIND ? smap_get(&v.options, "device") : v.mountpoint);

	sch_clear(&agent_volume_schema, &v);
	return data;
}

int agent_volume_backup(struct agent *a, const struct volume_backup_spec *spec, const struct volume_backup_ops *ops,
                        void *arg, struct volume_backup **out, struct mesh_err *err)
{
	CLEAN_FREE char *data = data_of(a, spec->name, err);
	if (!data)
		return err->code;

	struct volume_backup *b = XNEW(struct volume_backup);
	*b = (struct volume_backup){ .a = a, .ops = ops, .arg = arg };
	strs_add(&b->names, spec->name);
	strs_add(&b->paths, data);
	b->title = volume_title(a->volumes_dir, spec->name);
	str_set(&b->top, spec->top);

	volume_hold(a, b, spec->name, "is being backed up", false);
	if (start(b, spec, err)) {
		volume_backup_cancel(b);
		return err->code;
	}
	*out = b;
	return 0;
}
