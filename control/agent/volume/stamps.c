/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/stamps.h"

#include "base/os/log.h"
#include "base/spec/folders.h"
#include "control/agent/core/work.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/of_plugin.h"
#include "control/agent/volume/volume.h"
#include "control/blocking/fstab.h"

struct stamping {
	struct work w;
	struct md_stamps stamps;
	void (*done)(struct agent *a, void *arg);
	void *arg;
};

static void stamp_run(struct work *w)
{
	struct mesh_err err = { 0 };
	LIST_EACH(&CONTAINER_OF(w, struct stamping, w)->stamps, const struct md_stamp, stamp)
		if (!work_cancelled(w) && volume_write_stamp(agent_of(w)->volumes_dir, stamp, &err))
			log_warn("cannot write the generation of a volume volume=%s reason=\"%s\"", stamp->name,
			         err.msg);
}

static void stamp_done(struct work *w, int status)
{
	CLEAN_FREE struct stamping *s = CONTAINER_OF(w, struct stamping, w);
	(void)status; /* whoever depends on a stamp reads the disk */
	s->done(agent_of(w), s->arg);
	sch_list_clear(&md_stamp_schema, &s->stamps);
}

void volumes_stamp(struct agent *a, const struct md_stamps *stamps, void (*done)(struct agent *a, void *arg), void *arg)
{
	struct stamping *s = XNEW(struct stamping);
	*s = (struct stamping){ .done = done, .arg = arg };
	md_stamps_set(&s->stamps, stamps);
	work_group_start(&a->work, &s->w, WORK_DISK, stamp_run, stamp_done);
}

void volumes_doubt_empty(struct agent *a)
{
	CLEAN_STRS struct str_list names = { 0 };
	CLEAN_MAP struct map running = { 0 };
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		int pid;
		if (!t->rec.volumes.n || !cgroup_pids(&a->cg, t->cg, &pid, 1))
			continue;
		for (size_t i = 0; i < t->rec.volumes.n; i++)
			map_put(&running, t->rec.volumes.v[i], t);
	}

	(void)volumes_list(a->volumes_dir, &names); /* what cannot be listed cannot be sent either */
	for (size_t i = 0; i < names.n; i++) {
		if (folder_is_name(names.v[i])) /* It has no standby. */
			continue;

		CLEAN_FREE char *data = xasprintf("%s/%s/_data", a->volumes_dir, names.v[i]);
		CLEAN_FREE char *late = fstab_missing(data, false); /* no pass reads the volume without that disk */
		if (!late && !map_has(&running, names.v[i]) && !volume_remote(a, data))
			volume_forget_passes(a->volumes_dir, names.v[i]);
	}
}

static bool needs_stamp(const struct atask *t, bool of_standby)
{
	LIST_EACH(&t->rec.task.copies, const struct md_stamp, stamp) {
		SCH_LOCAL(wire_volume, found);
		if (md_stamp_applies(volume_find(t->a->volumes_dir, stamp->name, &found), stamp) &&
		    (!of_standby || found.stamp.role == COPY_STANDBY))
			return true;
	}
	return false;
}

bool volumes_need_stamps(const struct atask *t)
{
	return needs_stamp(t, false);
}

bool volumes_take_over(const struct atask *t)
{
	return needs_stamp(t, true);
}

int volume_check(const struct atask *t, const char *name, bool writes, struct mesh_err *err)
{
	SCH_LOCAL(wire_volume, disk);
	const struct wire_volume *found = volume_find(t->a->volumes_dir, name, &disk);
	if (volume_of_plugin(t->a, name))
		return 0;
	/* That is how a user gets files out of an old copy. */
	if (disk.stamp.role != COPY_CURRENT && !writes && md_task_standalone(&t->rec.task))
		return 0;
	CLEAN_FREE char *title = volume_title(t->a->volumes_dir, name);
	return md_copy_usable(title, found, md_stamp_named(&t->rec.task.copies, name), err);
}

int volumes_check_start(const struct atask *t, struct mesh_err *err)
{
	for (size_t i = 0; i < t->rec.volumes.n; i++)
		if (volume_check(t, t->rec.volumes.v[i], volume_written_by(t, t->rec.volumes.v[i]), err))
			return err->code;
	LIST_EACH(&t->rec.task.copies, const struct md_stamp, stamp)
		if (folder_is_name(stamp->name) && volume_check(t, stamp->name, volume_written_by(t, stamp->name), err))
			return err->code;
	if (!volumes_need_stamps(t) || volumes_take_over(t))
		return 0;

	CLEAN_FREE char *title = volume_title(t->a->volumes_dir, t->rec.task.copies.v[0].name);
	return mesh_fail(err, MESH_E_RUNTIME, "volume %s: cannot write to the disk of this node (its log says why)",
	                 title);
}
