/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/volume.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mount.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/spec/folders.h"
#include "control/agent/core/work.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/stamps.h"
#include "control/agent/volume/volume_keep.h"
#include "control/agent/volume/volume_options.h"
#include "control/agent/volume/written.h"
#include "control/blocking/remote.h"
#include "control/model/volumes/standby.h"
#include "control/model/volumes/volumes.h"

/* ---- users ------------------------------------------------------------------------------------ */

/* rec.volumes is set when the task is prepared; before that, only its spec names volumes. */
static bool uses(const struct atask *t, const char *name)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	if (t->rec.removed || t->forget)
		return false;
	if (folder_is_name(name))
		return t->sm.phase != TK_END && md_task_mounts(&t->rec.task, name, MD_MOUNTS_ALL);
	for (size_t i = 0; c && i < c->mounts.n; i++) {
		const struct md_mount *m = &c->mounts.v[i];
		if ((m->type == MD_MOUNT_VOLUME || m->type == MD_MOUNT_UNSET) && streq(m->source, name))
			return true;
	}
	return strs_has(&t->rec.volumes, name);
}

/* A task that uses the volume, or NULL. alive: ended ones do not count. */
static const struct atask *user_of(struct agent *a, const char *name, bool alive)
{
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (uses(t, name) && (!alive || t->sm.phase != TK_END))
			return t;
	}
	return NULL;
}

/* A container that keeps the volume from being removed, or NULL. */
static const struct atask *holder_of(struct agent *a, const char *name)
{
	bool old = agent_volume_old(a, name);
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (uses(t, name) && (!old || t->sm.phase != TK_END || md_task_standalone(&t->rec.task)))
			return t;
	}
	return NULL;
}

bool agent_volume_in_use(struct agent *a, const char *name)
{
	return volume_held(a, name) || strs_has(&a->kept_volumes, name) || holder_of(a, name);
}

/* ---- mounts ----------------------------------------------------------------------------------- */

bool volume_remote(const struct agent *a, const char *path)
{
	return remote_path(getpid(), a->volumes_dir, path) || (remote_link(path) && !remote_link(a->volumes_dir));
}

struct detached {
	struct work w;
	int fd;
};

static void detached_close(struct work *w)
{
	close(TAKE_FD(CONTAINER_OF(w, struct detached, w)->fd));
}

static void on_detached(struct work *, int status)
{
	if (status == MESH_E_TIMEOUT)
		log_warn("the file system of a volume that was unmounted does not answer");
}

static void detached_free(struct work *w)
{
	CLEAN_FREE struct detached *d = CONTAINER_OF(w, struct detached, w);
	mesh_clean_close(&d->fd);
}

/*
 * Running containers have their own mount of the volume. Whoever drops the last reference to a file system waits until it
 * has written its data, even with MNT_DETACH. So a descriptor keeps a reference, and a thread closes it.
 */
static int unmount(struct agent *a, const char *path, struct mesh_err *err)
{
	while (volume_mounted(path)) {
		CLEAN_CLOSE int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
		if (umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW))
			return mesh_fail(err, -errno, "cannot unmount '%s'", path);
		if (fd < 0)
			continue;
		struct detached *d = XNEW(struct detached);
		*d = (struct detached){ .w.release = detached_free, .fd = TAKE_FD(fd) };
		work_group_start(&a->work, &d->w, WORK_USER, detached_close, on_detached);
	}
	return 0;
}

/* ---- Engine API ------------------------------------------------------------------------------- */

void agent_each_volume(struct agent *a, bool (*fn)(void *arg, const struct agent_volume *v), void *arg)
{
	CLEAN_STRS struct str_list names = { 0 };
	(void)volumes_list(a->volumes_dir, &names); /* it lists what it can */
	bool more = true;
	for (size_t i = 0; i < names.n && more; i++) {
		struct agent_volume v;
		if (folder_is_name(names.v[i]) || volume_read(a->volumes_dir, names.v[i], &v))
			continue;
		more = fn(arg, &v);
		sch_clear(&agent_volume_schema, &v);
	}
}

int agent_volume_get(struct agent *a, const char *name, struct agent_volume *out, struct mesh_err *err)
{
	if (volume_name_ok(name) && !volume_read(a->volumes_dir, name, out))
		return 0;
	return mesh_fail(err, MESH_E_NOT_FOUND, "get %s: no such volume", name ? name : "");
}

void volume_emit(struct agent *a, const char *action, const struct agent_volume *v)
{
	CLEAN_SMAP struct str_map m = { 0 };
	if (!a->ops->on_event)
		return;
	smap_set(&m, "driver", v->driver ? v->driver : "local");
	a->ops->on_event(a->arg, "volume", action, v->name, &m);
}

static int check(const struct agent_volume *v, struct mesh_err *err)
{
	if (!volume_name_ok(v->name))
		return mesh_fail(err, MESH_E_INVALID,
		                 "create %.64s: \"%.64s\" includes invalid characters for a local volume name, only "
		                 "\"[a-zA-Z0-9][a-zA-Z0-9_.-]\" are allowed",
		                 v->name, v->name);
	if (folder_is_name(v->name))
		return mesh_fail(err, MESH_E_INVALID, "create %s: such a name stands for a folder: mount its path",
		                 v->name);
	int rc = volume_options_check(&v->options, err);
	return rc ? mesh_wrap(err, rc, "create %s", v->name) : 0;
}

char *volume_random_name(struct agent *a)
{
	struct buf name = { 0 };
	for (int i = 0; i < 4; i++)
		buf_printf(&name, "%016llx", (unsigned long long)mesh_rng_next(&a->rng));
	return buf_take_str(&name);
}

void volume_name_anonymous(struct agent *a, struct agent_volume *v)
{
	if (v->name && *v->name)
		return;
	free(v->name);
	v->name = volume_random_name(a);
	smap_set(&v->labels, VOLUME_ANONYMOUS, "");
}

/* Copies spec and sets name, driver and time of a new volume. */
static void complete(struct agent *a, const struct agent_volume *spec, struct agent_volume *out)
{
	sch_copy(&agent_volume_schema, out, spec);
	volume_name_anonymous(a, out);
	str_set(&out->driver, "local");
	str_set(&out->mountpoint, NULL);
	out->created_at = clock_wall_ns();
}

struct making {
	struct work w;
	struct agent_volume v;
	agent_volume_fn cb;
	void *arg;
	int rc;
	struct mesh_err err;
};

static void make_run(struct work *w)
{
	struct making *m = CONTAINER_OF(w, struct making, w);
	m->rc = volume_make(agent_of(w)->volumes_dir, &m->v, &m->err);
}

static void make_done(struct work *w, int status)
{
	CLEAN_FREE struct making *m = CONTAINER_OF(w, struct making, w);
	if (status)
		m->rc = work_fail(&m->err, status, "creating the volume");
	if (!m->rc) {
		m->v.mountpoint = xasprintf("%s/%s/_data", agent_of(w)->volumes_dir, m->v.name);
		volume_emit(agent_of(w), "create", &m->v);
	}
	m->cb(m->arg, m->rc, m->rc ? NULL : &m->v, &m->err);
	sch_clear(&agent_volume_schema, &m->v);
}

static int check_new(const struct agent *a, const struct agent_volume *v, struct mesh_err *err)
{
	SCH_LOCAL(wire_volume, found);
	struct md_standby standby;
	if (check(v, err))
		return err->code;
	if (md_standby_parse(&v->labels, &standby, err))
		return mesh_wrap(err, err->code, "create %s", v->name);
	if (standby.every_ns && v->options.n)
		return mesh_fail(err, MESH_E_INVALID, "create %s: a volume with driver options can have no standby",
		                 v->name);
	return volume_find(a->volumes_dir, v->name, &found) && found.missing
	               ? md_copy_usable(v->name, &found, NULL, err)
	               : 0;
}

void agent_volume_create(struct agent *a, const struct agent_volume *spec, agent_volume_fn cb, void *arg)
{
	struct agent_volume v, old;
	struct mesh_err err = { 0 };
	complete(a, spec, &v);
	int rc = check_new(a, &v, &err);
	if (!rc && !volume_read(a->volumes_dir, v.name, &old)) {
		/* As with docker, creating a volume again succeeds, but not with other options. */
		if (spec->options.n && !volume_options_same(&spec->options, &old.options))
			rc = mesh_fail(&err, MESH_E_CONFLICT,
			               "create %s: the volume exists with other driver options: take another name, or "
			               "remove it first, which deletes its files on this node",
			               v.name);
		cb(arg, rc, rc ? NULL : &old, &err);
		sch_clear(&agent_volume_schema, &old);
	} else if (rc) {
		cb(arg, rc, NULL, &err);
	} else {
		struct making *m = XNEW(struct making);
		*m = (struct making){ .v = v, .cb = cb, .arg = arg };
		work_group_start(&a->work, &m->w, WORK_DISK, make_run, make_done);
		return;
	}
	sch_clear(&agent_volume_schema, &v);
}

static void sweep_run(struct work *w)
{
	volumes_sweep(agent_of(w)->volumes_dir);
}

static void sweep_done(struct work *w, int status)
{
	(void)status; /* the next daemon deletes what is left */
	free(w);
}

void volumes_sweep_soon(struct agent *a)
{
	struct work *w = XNEW(struct work);
	work_group_start(&a->work, w, WORK_DISK, sweep_run, sweep_done);
}

int volume_check_unused(struct agent *a, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *title = volume_title(a->volumes_dir, name);
	const struct atask *t = holder_of(a, name);
	if (t)
		return mesh_fail(err, MESH_E_CONFLICT, "remove %s: volume is in use - [%s]", title,
		                 t->rec.container_id ? t->rec.container_id : t->rec.task.meta.id);
	if (volume_held(a, name))
		return mesh_fail(err, MESH_E_CONFLICT, "remove %s: volume %s", title, volume_held(a, name));
	return 0;
}

int agent_volume_remove(struct agent *a, const char *name, bool force, struct mesh_err *err)
{
	struct agent_volume v;
	int rc = agent_volume_get(a, name, &v, err);
	if (rc && volume_disown(a->volumes_dir, name)) {
		volume_emit(a, "destroy", &(struct agent_volume){ .name = (char *)(uintptr_t)name });
		return 0;
	}
	if (rc)
		return force ? 0 : rc;
	rc = volume_check_unused(a, name, err);
	/* The files of a folder stay where they are. */
	if (!rc && !v.path)
		rc = unmount(a, v.mountpoint, err);
	if (!rc && !v.path && remote_path(getpid(), a->volumes_dir, v.mountpoint))
		rc = mesh_fail(err, MESH_E_CONFLICT, "remove %s: a share is mounted in %s: unmount it first", name,
		               v.mountpoint);
	if (!rc) {
		(void)volume_disown(a->volumes_dir, name);
		rc = volume_hide(a->volumes_dir, name, err);
	}
	if (!rc) {
		volumes_sweep_soon(a);
		volume_emit(a, "destroy", &v);
	}
	sch_clear(&agent_volume_schema, &v);
	return rc;
}

int agent_volume_remove_old(struct agent *a, const struct md_stamp *expected, struct mesh_err *err)
{
	SCH_LOCAL(wire_volume, found);
	/* The manager that asks may be behind the leader. */
	if (!agent_volume_old(a, expected->name))
		return mesh_fail(err, MESH_E_CONFLICT, "the leader has not called this copy old");
	if (md_copy_prunable(volume_find(a->volumes_dir, expected->name, &found), expected, err))
		return err->code;
	return agent_volume_remove(a, expected->name, true, err);
}

/* ---- tasks ------------------------------------------------------------------------------------ */

/*
 * The volume exists with other options than the task's spec has. Replaces them, unless that would lose or hide data.
 * Running tasks keep their mounts.
 */
static int renew(struct agent *a, struct agent_volume *v, const struct str_map *options, struct mesh_err *err)
{
	enum volume_kind kind = volume_kind_of(&v->options);
	bool hides = kind == VOLUME_PLAIN && (volume_remote(a, v->mountpoint) || !volume_empty(v->mountpoint)),
	     loses = volume_is_tmpfs(&v->options) && user_of(a, v->name, true) && volume_mounted(v->mountpoint);
	if (hides)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "volume %s exists on this node with other driver options, and has data of its own. "
		                 "Give the new one another name, or save and remove this one: "
		                 "meshctl volume backup --node NODE %s FILE && meshctl volume rm --node NODE %s",
		                 v->name, v->name, v->name);
	if (loses)
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"volume %s exists on this node with other driver options, and a running task has data in it. "
			"Give the new one another name, or stop that task",
			v->name);
	int rc = kind == VOLUME_MOUNTED ? unmount(a, v->mountpoint, err) : 0;
	if (rc)
		return rc;
	smap_clear(&v->options);
	smap_set_all(&v->options, options);
	log_info("other driver options of a volume are in force for tasks that start volume=%s device=%s", v->name,
	         smap_get(options, "device"));
	return volume_write_options(a->volumes_dir, v, err);
}

/* Sets the volume's path in out, and adds to needs what must be created or mounted first. */
static int locate(struct agent *a, const struct agent_volume *v, bool there, struct volume_needs *needs,
                  struct oci_volume *out, struct mesh_err *err)
{
	const char *device = smap_get(&v->options, "device");
	enum volume_kind kind = volume_kind_of(&v->options);
	out->must_exist = kind == VOLUME_BIND;
	/* A directory is not mounted at the volume's own, so its options go to the container's mount. */
	out->read_only = kind == VOLUME_BIND && volume_has_flag(&v->options, "ro");
	out->no_exec = kind == VOLUME_BIND && volume_has_flag(&v->options, "noexec");
	out->no_suid = kind == VOLUME_BIND && volume_has_flag(&v->options, "nosuid");
	out->no_dev = kind == VOLUME_BIND && volume_has_flag(&v->options, "nodev");
	if (kind == VOLUME_BIND)
		snprintf(out->path, sizeof(out->path), "%s", device ? device : "");
	else
		snprintf(out->path, sizeof(out->path), "%s/%s/_data", a->volumes_dir, v->name);
	strs_add(&needs->names, v->name);
	if (kind == VOLUME_MOUNTED || (kind == VOLUME_PLAIN && there))
		strs_add(&needs->paths, out->path);
	if (kind == VOLUME_MOUNTED) {
		strs_add(&needs->mount, v->name);
		if (!there) { /* the mount needs its directory */
			int rc = volume_make(a->volumes_dir, v, err);
			if (rc)
				return rc;
			volume_emit(a, "create", v);
		}
	} else if (!there) {
		sch_copy(&agent_volume_schema, LIST_ADD(&needs->make), v);
	}
	return 0;
}

struct agent_volume volume_spec_of(const struct md_mount *m)
{
	const struct md_volume_options *o = m->volume;
	return (struct agent_volume){ .name = m->source,
		                      .driver = o && o->driver ? o->driver->name : NULL,
		                      .labels = o ? o->labels : (struct str_map){ 0 },
		                      .options = o && o->driver ? o->driver->options : (struct str_map){ 0 } };
}

int volume_resolve(const struct atask *t, struct volume_needs *needs, const struct md_mount *m, struct oci_volume *out,
                   struct mesh_err *err)
{
	struct agent *a = t->a;
	const struct md_stamp *expected = md_stamp_named(&t->rec.task.copies, m->source);
	const struct agent_volume spec = volume_spec_of(m);
	struct agent_volume v = { 0 };
	int rc = check(&spec, err);
	if (rc)
		return rc;
	if (*t->rec.task.move && expected) {
		snprintf(out->path, sizeof(out->path), "%s/%s/_data", a->volumes_dir, spec.name);
		strs_add(&needs->names, spec.name);
		strs_add(&needs->arriving, out->path);
		return 0;
	}
	if (volume_check(t, spec.name, !m->read_only, err))
		return err->code;
	bool there = !volume_read(a->volumes_dir, spec.name, &v);
	if (!there)
		complete(a, &spec, &v);
	else if (spec.options.n && !volume_options_same(&spec.options, &v.options))
		rc = renew(a, &v, &spec.options, err);
	if (!there && expected)
		sch_replace(&md_stamp_schema, &v.stamp, expected);
	if (!rc)
		rc = locate(a, &v, there, needs, out, err);
	sch_clear(&agent_volume_schema, &v);
	return rc;
}

void volume_needs_clear(struct volume_needs *n)
{
	sch_list_clear(&agent_volume_schema, &n->make);
	strs_clear(&n->mount);
	strs_clear(&n->names);
	strs_clear(&n->paths);
	strs_clear(&n->arriving);
	*n = (struct volume_needs){ 0 };
}

void volumes_made(struct agent *a, const struct volume_needs *n)
{
	for (size_t i = 0; i < n->make.n; i++)
		volume_emit(a, "create", &n->make.v[i]);
}

static bool has_other_user(const struct atask *t, const char *name)
{
	MAP_FOREACH(&t->a->tasks, e) {
		const struct atask *o = e->value;
		bool was_rejected = o->sm.phase == TK_END && !o->rec.started_at && !md_task_standalone(&o->rec.task);
		if (o != t && !was_rejected && uses(o, name))
			return true;
	}
	return volume_held(t->a, name);
}

void volumes_unmake(const struct atask *t, const struct volume_needs *n)
{
	struct agent *a = t->a;
	if (md_task_standalone(&t->rec.task))
		return;

	LIST_EACH(&n->make, const struct agent_volume, made) {
		SCH_LOCAL(agent_volume, v);
		if (volume_read(a->volumes_dir, made->name, &v) || v.created_at != made->created_at ||
		    has_other_user(t, v.name))
			continue;

		struct mesh_err err = { 0 };
		(void)volume_disown(a->volumes_dir, v.name);
		if (volume_hide(a->volumes_dir, v.name, &err))
			log_warn("the volume of a rejected task stays volume=%s reason=\"%s\"", v.name, err.msg);
		volumes_sweep_soon(a);
		volume_emit(a, "destroy", &v);
	}
}

void volumes_release(const struct atask *t)
{
	struct agent *a = t->a;
	struct agent_volume v;
	struct mesh_err err = { 0 };
	for (size_t i = 0; i < t->rec.volumes.n; i++) {
		const char *name = t->rec.volumes.v[i];
		if (user_of(a, name, true) || volume_read(a->volumes_dir, name, &v))
			continue;
		if (volume_kind_of(&v.options) == VOLUME_MOUNTED && unmount(a, v.mountpoint, &err))
			log_warn("a volume stays mounted volume=%s reason=\"%s\"", name, err.msg);
		sch_clear(&agent_volume_schema, &v);
	}
}

/* Does another task of t's slot share it? That keeps the volume even if its container was removed. */
static bool taken_over(const struct atask *t, const char *name)
{
	MAP_FOREACH(&t->a->tasks, e) {
		const struct atask *o = e->value;
		if (!o->forget && !md_task_standalone(&o->rec.task) &&
		    ID_EQ(o->rec.task.service, t->rec.task.service) && strs_has(&o->rec.volumes, name))
			return true;
	}
	return false;
}

bool volume_goes_with(const struct atask *t, const struct agent_volume *v)
{
	const struct md_attachment_spec *at = t->rec.task.spec.attachment;
	bool go = !md_task_standalone(&t->rec.task) || (at && at->auto_remove) || t->drop_volumes;
	/* Another container may use it by name. */
	return go && smap_get(&v->labels, VOLUME_ANONYMOUS) && !agent_volume_in_use(t->a, v->name) &&
	       !user_of(t->a, v->name, false) && !taken_over(t, v->name);
}

void volumes_forget(const struct atask *t)
{
	struct agent_volume v;
	struct mesh_err err = { 0 };
	for (size_t i = 0; i < t->rec.volumes.n; i++) {
		if (volume_read(t->a->volumes_dir, t->rec.volumes.v[i], &v))
			continue;
		/* The leader gives a generation to the volumes that a service may keep. */
		bool may_have_data = v.stamp.generation && v.stamp.role != COPY_MOVED;
		bool goes = volume_goes_with(t, &v);
		if (goes && may_have_data)
			volume_remove_unwritten(t->a, v.name);
		else if (goes && agent_volume_remove(t->a, v.name, false, &err))
			log_warn("an anonymous volume stays volume=%s reason=\"%s\"", v.name, err.msg);
		sch_clear(&agent_volume_schema, &v);
	}
}
