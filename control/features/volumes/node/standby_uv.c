/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Sets up the folders and programs of both ends of a standby. An order's folder has two folders for each volume: NAME has
 * the source's snapshot or the target's spare tree, and .NAME has what that end remembers of the last pass.
 */
#include <errno.h>
#include <fcntl.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/agent/core/work.h"
#include "control/features/volumes/node/snapshot.h"

#define FREEZE_MAX_S 60

static char *folder_of(const struct agent *a, const char *id)
{
	return xasprintf("%s/" STAGING_STANDBY "%s", a->volumes_dir, id);
}

static void discard_former_volumes(struct agent *a, const struct wire_move *o)
{
	CLEAN_FREE char *folder = folder_of(a, o->id);
	CLEAN_DIR DIR *d = opendir(folder);
	if (!d)
		return;

	for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
		const char *name = e->d_name;
		if (name[0] == '.')
			name++;

		CLEAN_FREE char *path = xasprintf("%s/%s", folder, e->d_name);
		if (volume_name_ok(name) && !strs_has(&o->volumes, name))
			staging_discard(a, path);
	}
}

void agent_standbys_follow(struct agent *a, const struct wire_moves *orders)
{
	CLEAN_STRS struct str_list ids = { 0 };
	LIST_EACH(&orders->moves, const struct wire_move, o) {
		if (!o->every_ns || !volume_name_ok(o->id))
			continue;
		strs_add(&ids, o->id);
		discard_former_volumes(a, o);
	}

	staging_discard_all(a, STAGING_STANDBY, &ids);
}

/* ---- the source ---- */

struct standby_snapshot {
	struct agent *a;
	struct wire_move order;
	char *folder;
	struct str_list paths;
	struct VEC(int) opened; /* The folder of each volume stays open, so that no other one gets its inode. */
	struct snapshot *snapshot;
	int64_t taken_at;
	agent_done_fn cb;
	void *arg;
};

static void close_volumes(struct standby_snapshot *s)
{
	while (s->opened.len)
		close(s->opened.data[--s->opened.len]);
}

/* A standby holds no volume, so a user may have removed or restored one while it was read. */
static int check_same_volumes(const struct standby_snapshot *s, struct mesh_err *err)
{
	for (size_t i = 0; i < s->opened.len; i++) {
		CLEAN_FREE char *path = xasprintf("%s/%s", s->a->volumes_dir, s->order.volumes.v[i]);
		struct stat before, now;
		if (fstat(s->opened.data[i], &before) || stat(path, &now) || before.st_ino != now.st_ino)
			return mesh_fail(err, MESH_E_CONFLICT, "volume %s was replaced while it was read",
			                 s->order.volumes.v[i]);
	}
	return 0;
}

static void on_taken(void *arg, int code, const struct mesh_err *err)
{
	struct standby_snapshot *s = arg;
	struct volume_backup_facts facts = snapshot_facts(s->snapshot);
	struct mesh_err why = *err;

	if (code == MESH_E_EXHAUSTED) /* The tasks need the room more than the snapshot does. */
		staging_discard(s->a, s->folder);
	if (code) {
		(void)mesh_wrap(&why, code, "its snapshot");
	} else if (!check_same_volumes(s, &why)) {
		s->taken_at = snapshot_time(s->snapshot);
		log_info("a snapshot was taken for a standby volume=%s frozen_tasks=%u frozen_ms=%lld",
		         s->order.volumes.v[0], facts.frozen, (long long)(facts.frozen_ns / NS_PER_MS));
	}

	close_volumes(s);
	s->cb(s->arg, why.code, &why);
}

static int open_volume(struct standby_snapshot *s, const char *name, struct mesh_err *err)
{
	SCH_LOCAL(agent_volume, v);
	if (move_source_get(s->a, &s->order, name, &v, err))
		return err->code;

	CLEAN_FREE char *path = xasprintf("%s/%s", s->a->volumes_dir, name);
	int fd = open(path, O_PATH | O_CLOEXEC);
	if (fd < 0)
		return mesh_fail(err, -errno, "%s", path);

	vec_push(&s->opened, fd);
	strs_add(&s->paths, v.mountpoint);
	return 0;
}

static int start(struct standby_snapshot *s, struct mesh_err *err)
{
	for (size_t i = 0; i < s->order.volumes.n; i++)
		if (open_volume(s, s->order.volumes.v[i], err))
			return err->code;

	s->folder = staging_make(s->a, STAGING_STANDBY, s->order.id, err);
	if (!s->folder)
		return err->code;

	const struct snapshot_spec spec = {
		.freeze = { .volumes = &s->order.volumes,
		            .max_s = FREEZE_MAX_S,
		            .advice = "the files that change are too large for a standby" },
		.paths = &s->paths,
		.folder = s->folder,
		.on_end = on_taken,
		.arg = s,
	};
	return snapshot_start(s->a, &spec, &s->snapshot, err);
}

int standby_snapshot_take(struct agent *a, const struct wire_move *o, agent_done_fn cb, void *arg,
                          struct standby_snapshot **out, struct mesh_err *err)
{
	struct standby_snapshot *s = XNEW(struct standby_snapshot);
	*s = (struct standby_snapshot){ .a = a, .cb = cb, .arg = arg };
	sch_copy(&wire_move_schema, &s->order, o);

	if (start(s, err)) {
		standby_snapshot_free(s);
		return err->code;
	}
	*out = s;
	return 0;
}

int64_t standby_snapshot_time(const struct standby_snapshot *s)
{
	return s->taken_at;
}

bool standby_snapshot_is_for(const struct standby_snapshot *s, const struct wire_move *o)
{
	return strs_same_set(&s->order.volumes, &o->volumes);
}

int standby_snapshot_send(const struct standby_snapshot *s, const struct wire_move *o, const char *name,
                          const struct volume_job_ops *ops, void *arg, struct agent_volume *meta,
                          struct volume_job **out, struct mesh_err *err)
{
	if (move_source_get(s->a, o, name, meta, err))
		return err->code;
	meta->taken_at = s->taken_at;

	CLEAN_FREE char *data = xasprintf("%s/%s/" VOLUME_TREE, s->folder, name);
	CLEAN_FREE char *work = xasprintf("%s/.%s", s->folder, name);
	const char *args[] = { "send", data, work, "live", NULL };
	return volume_job_start(s->a, args, ops, arg, out, err);
}

void standby_snapshot_free(struct standby_snapshot *s)
{
	if (!s)
		return;

	snapshot_free(s->snapshot);
	close_volumes(s);
	vec_fini(&s->opened);
	strs_clear(&s->paths);
	sch_clear(&wire_move_schema, &s->order);
	free(s->folder);
	free(s);
}

struct pass_stamping {
	struct work w;
	struct agent_volume meta;
	agent_done_fn cb; /* It is NULL after a cancel. */
	void *arg;
	struct mesh_err err;
};

static void stamping_run(struct work *w)
{
	struct pass_stamping *p = CONTAINER_OF(w, struct pass_stamping, w);
	const struct agent_volume *v = &p->meta;
	p->err.code = volume_write_pass(agent_of(w)->volumes_dir, v->name, v->created_at, v->pass, &p->err);
}

static void stamping_done(struct work *w, int status)
{
	CLEAN_FREE struct pass_stamping *p = CONTAINER_OF(w, struct pass_stamping, w);
	if (status)
		p->err.code = work_fail(&p->err, status, "stamping the pass");

	if (p->cb)
		p->cb(p->arg, p->err.code, &p->err);
	sch_clear(&agent_volume_schema, &p->meta);
}

struct pass_stamping *pass_stamping_start(struct agent *a, const struct agent_volume *meta, agent_done_fn cb, void *arg)
{
	struct pass_stamping *p = XNEW(struct pass_stamping);
	*p = (struct pass_stamping){ .cb = cb, .arg = arg };
	sch_copy(&agent_volume_schema, &p->meta, meta);
	work_group_start(&a->work, &p->w, WORK_DISK, stamping_run, stamping_done);
	return p;
}

void pass_stamping_cancel(struct pass_stamping *p)
{
	p->cb = NULL;
}

/* ---- the target ---- */

int agent_standby_receive(struct agent *a, const char *id, const struct agent_volume *meta,
                          const struct volume_job_ops *ops, void *arg, struct volume_job **out, struct mesh_err *err)
{
	if (staging_check_names(id, meta->name, err) || staging_may_install(a, meta, REPLACE_STANDBY, err))
		return err->code;

	CLEAN_FREE char *folder = staging_make(a, STAGING_STANDBY, id, err);
	if (!folder || staging_forget_renames(folder, err))
		return err->code;

	CLEAN_FREE char *work = xasprintf("%s/.%s", folder, meta->name);
	CLEAN_FREE char *spare = xasprintf("%s/%s", folder, meta->name);
	CLEAN_FREE char *current = xasprintf("%s/%s/" VOLUME_TREE, a->volumes_dir, meta->name);
	const char *args[] = { "standby", work, spare, current, NULL };
	return volume_job_start(a, args, ops, arg, out, err);
}

struct volume_install *agent_standby_install(struct agent *a, const char *id, const struct agent_volume *metas,
                                             size_t n, agent_done_fn cb, void *arg)
{
	CLEAN_FREE char *folder = folder_of(a, id);
	return staging_install(a, folder, metas, n, REPLACE_STANDBY, cb, arg);
}
