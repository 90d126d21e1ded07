/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A backup copies the volume to a snapshot while its tasks run, freezes them, copies what has changed, and thaws them.
 * The archive is made of the snapshot, so the client's speed does not matter to the tasks.
 */
#include "base/clock.h"
#include "base/log.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/of_plugin.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/features/volumes/node/copy_int.h"

#define QUICK_NS (500 * NS_PER_MS) /* after a pass that took longer, another one catches up first */
#define LIVE_PASSES_MAX 3
#define FREEZES_MAX 3

struct volume_backup {
	struct agent *a;
	const struct volume_backup_ops *ops;
	void *arg;
	char *name, *data;
	char *folder; /* of the snapshot; NULL: none is made */
	int freeze_max_s;
	struct volume_job *job;
	struct freeze *freeze;
	unsigned live_passes, freezes;
	int64_t since_ns; /* when the pass or the freeze began */
	struct volume_backup_facts facts;
	bool begun;
};

static void copy_live(struct volume_backup *b);
static void freeze(struct volume_backup *b);

void volume_backup_cancel(struct volume_backup *b)
{
	if (b->job)
		volume_job_cancel(b->job);
	freeze_end(b->freeze);
	volume_holds_drop(b->a, b);
	staging_discard(b->a, b->folder);
	free(b->name);
	free(b->data);
	free(b->folder);
	free(b);
}

static void end(struct volume_backup *b, int code, const struct mesh_err *err)
{
	const struct volume_backup_ops *ops = b->ops;
	void *arg = b->arg;
	struct mesh_err why = { 0 };
	if (code == MESH_E_EXHAUSTED)
		(void)mesh_fail(&why, code, "the snapshot does not fit (%s): --no-snapshot does without one", err->msg);
	else if (code == MESH_E_OUT_OF_SEQUENCE)
		(void)mesh_fail(&why, MESH_E_CONFLICT,
		                "%s, though its tasks were frozen: is it also mounted by its path?", err->msg);
	else if (code)
		why = *err;
	if (code) {
		(void)mesh_wrap(&why, code, "backup of volume %s", b->name);
		log_warn("a backup has failed reason=\"%s\"", why.msg);
	} else {
		log_info("a volume was backed up volume=%s frozen_tasks=%u frozen_ms=%lld", b->name, b->facts.frozen,
		         (long long)(b->facts.frozen_ns / NS_PER_MS));
	}
	volume_backup_cancel(b);
	ops->on_end(arg, why.code, &why);
}

static void run(struct volume_backup *b, const char *const *args, const struct volume_job_ops *ops)
{
	struct mesh_err err = { 0 };
	if (volume_job_start(b->a, args, ops, b, &b->job, &err))
		end(b, err.code, &err);
}

/* Returns the result of the work that was done while the tasks were frozen. */
static int thaw(struct volume_backup *b, int code, struct mesh_err *err)
{
	if (!code && !freeze_intact(b->freeze))
		code = mesh_fail(err, MESH_E_OUT_OF_SEQUENCE, "a task has run while the files were read");
	b->facts.frozen_ns += clock_mono_ns() - b->since_ns;
	freeze_end(TAKE(b->freeze));
	return code;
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
	end(b, b->freeze ? thaw(b, code, &why) : code, &why);
}

static void pack(struct volume_backup *b)
{
	static const struct volume_job_ops ops = { .on_data = on_data, .on_end = on_packed };
	CLEAN_FREE char *snapshot = b->folder ? xasprintf("%s/" VOLUME_TREE, b->folder) : NULL;
	run(b, (const char *[]){ "pack", snapshot ? snapshot : b->data, snapshot ? "live" : "still", NULL }, &ops);
}

void volume_backup_resume(struct volume_backup *b)
{
	if (b->job)
		volume_job_resume(b->job);
}

/* ---- the snapshot ---- */

static void on_progress(void *arg, const struct volume_progress *p)
{
	((struct volume_backup *)arg)->facts.bytes = p->total_bytes;
}

static void on_copied_still(void *arg, int code, const struct mesh_err *err)
{
	struct volume_backup *b = arg;
	struct mesh_err why = *err;
	b->job = NULL;
	code = thaw(b, code, &why);
	if (code == MESH_E_OUT_OF_SEQUENCE && b->freezes < FREEZES_MAX) /* a task was starting or stopping */
		copy_live(b);
	else if (code)
		end(b, code, &why);
	else
		pack(b);
}

static void on_frozen(void *arg, int code, const struct mesh_err *err)
{
	static const struct volume_job_ops ops = { .on_progress = on_progress, .on_end = on_copied_still };
	struct volume_backup *b = arg;
	if (code)
		end(b, code, err);
	else if (b->folder)
		run(b, (const char *[]){ "snapshot", b->data, b->folder, "still", NULL }, &ops);
	else
		pack(b);
}

static void freeze(struct volume_backup *b)
{
	b->freezes++;
	b->since_ns = clock_mono_ns();
	b->freeze = freeze_start(b->a, b->name, b->freeze_max_s, on_frozen, b);
	b->facts.frozen = freeze_count(b->freeze);
}

static void on_copied_live(void *arg, int code, const struct mesh_err *err)
{
	struct volume_backup *b = arg;
	b->job = NULL;
	if (code)
		end(b, code, err);
	else if (clock_mono_ns() - b->since_ns > QUICK_NS && ++b->live_passes < LIVE_PASSES_MAX)
		copy_live(b);
	else
		freeze(b);
}

static int start_live(struct volume_backup *b, struct mesh_err *err)
{
	static const struct volume_job_ops ops = { .on_end = on_copied_live };
	b->since_ns = clock_mono_ns();
	return volume_job_start(b->a, (const char *[]){ "snapshot", b->data, b->folder, "live", NULL }, &ops, b,
	                        &b->job, err);
}

static void copy_live(struct volume_backup *b)
{
	struct mesh_err err = { 0 };
	if (start_live(b, &err))
		end(b, err.code, &err);
}

/* The directory with the volume's files. The caller frees it. */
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
	else
		data = xstrdup(kind == VOLUME_BIND ? smap_get(&v.options, "device") : v.mountpoint);
	sch_clear(&agent_volume_schema, &v);
	return data;
}

int agent_volume_backup(struct agent *a, const struct volume_backup_spec *spec, const struct volume_backup_ops *ops,
                        void *arg, struct volume_backup **out, struct mesh_err *err)
{
	char *data = data_of(a, spec->name, err);
	if (!data)
		return err->code;
	struct volume_backup *b = XNEW(struct volume_backup);
	*b = (struct volume_backup){ .a = a,
		                     .ops = ops,
		                     .arg = arg,
		                     .name = xstrdup(spec->name),
		                     .data = data,
		                     .freeze_max_s = spec->freeze_max_s };
	volume_hold(a, b, b->name, "is being backed up", false);
	if (spec->direct) {
		freeze(b);
	} else if (!(b->folder = staging_make(a, STAGING_BACKUP, NULL, err)) || start_live(b, err)) {
		volume_backup_cancel(b);
		return err->code;
	}
	*out = b;
	return 0;
}
