/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: copies files into and out of containers. The program mesh-files (helpers/files/files.h) works inside the container's
 *       file system; this file starts it and passes its data on.
 */
#include <errno.h>
#include <jansson.h>
#include <stdio.h>

#include "base/text/path.h"
#include "control/agent/core/work.h"
#include "control/agent/files.h"
#include "control/agent/plugin/tasks.h"
#include "control/agent/task/events.h"
#include "control/agent/task/oci_ctx.h"
#include "control/agent/task/table.h"
#include "control/model/volumes/plugins.h"
#include "control/process/child_uv.h"

#define HEAD_MAX (3 * 4096)

struct agent_files {
	struct agent *a;
	const struct agent_files_ops *ops; /* NULL: closed */
	void *arg;
	enum agent_files_verb verb;
	struct child *child;
	bool head_done;
	struct buf head; /* output until the header is complete */
	struct mesh_err err;
	int code;
};

static void on_done(void *arg, int status, struct buf *, struct buf *)
{
	CLEAN_FREE struct agent_files *f = arg;
	if (!f->code && status == UV_ETIMEDOUT)
		f->code = mesh_fail(&f->err, MESH_E_TIMEOUT, "the container's disk or share does not answer");
	if (!f->code && status)
		f->code = mesh_fail(&f->err, MESH_E_RUNTIME, "the container's files cannot be read to their end");
	if (f->ops)
		f->ops->on_end(f->arg, f->code, &f->err);
	buf_fini(&f->head);
	agent_unpend(f->a);
}

/* ---- output of mesh-files ---- */

static int code_of(int error)
{
	switch (error) {
	case ENOENT:
		return MESH_E_NOT_FOUND;
	case EROFS:
	case EACCES:
	case EPERM:
		return MESH_E_FORBIDDEN;
	case EINVAL:
	case ENOTDIR:
	case ENAMETOOLONG:
		return MESH_E_INVALID;
	default:
		return MESH_E_RUNTIME;
	}
}

/* Parses the header "CODE MODE SIZE MTIME\0NAME\0TEXT\0". Returns its length, 0 while it is incomplete. */
static size_t take_head(struct agent_files *f)
{
	const char *p = (const char *)f->head.data, *end = p + f->head.len;
	const char *name = memchr(p, 0, (size_t)(end - p));
	const char *text = name ? memchr(name + 1, 0, (size_t)(end - name - 1)) : NULL;
	const char *last = text ? memchr(text + 1, 0, (size_t)(end - text - 1)) : NULL;
	int code;
	unsigned mode;
	long long size, mtime;
	if (!last)
		return 0;
	if (sscanf(p, "%d %u %lld %lld", &code, &mode, &size, &mtime) != 4)
		f->code = mesh_fail(&f->err, MESH_E_RUNTIME, "mesh-files says nothing that is known");
	else if (code == ENOTDIR && f->verb == FILES_PUT)
		f->code = mesh_fail(&f->err, MESH_E_INVALID, "extraction point is not a directory");
	else if (code)
		f->code = mesh_fail(&f->err, code_of(code), "%s", text + 1);
	f->head_done = true;
	struct agent_files_head h = { mode, size, mtime, name + 1, text + 1 };
	if (!f->code && f->ops)
		f->ops->on_head(f->arg, &h);
	return (size_t)(last + 1 - p);
}

static bool pass_data(struct agent_files *f, const uint8_t *p, size_t n)
{
	return !n || !f->ops || f->code || f->ops->on_data(f->arg, p, n);
}

static bool on_out(void *arg, const uint8_t *p, size_t n)
{
	struct agent_files *f = arg;
	if (f->head_done)
		return pass_data(f, p, n);
	buf_put(&f->head, p, n);
	size_t used = take_head(f);
	if (!used && f->head.len > HEAD_MAX)
		child_cancel(f->child);
	return !used || pass_data(f, f->head.data + used, f->head.len - used);
}

void agent_files_resume(struct agent_files *f)
{
	child_resume(f->child);
}

/* ---- input of mesh-files ---- */

static void on_room(void *arg)
{
	struct agent_files *f = arg;
	f->ops->on_drain(f->arg);
}

bool agent_files_write(struct agent_files *f, const void *p, size_t n)
{
	return child_write(f->child, p, n);
}

void agent_files_close(struct agent_files *f)
{
	f->ops = NULL;
	child_cancel(f->child);
}

/* ---- start ---- */

static void add_plugin_target(void *arg, const struct agent_mount *m)
{
	CLEAN_FREE char *target = path_in_root(m->target);
	if (md_driver_is_plugin(m->driver))
		strs_add(arg, target);
}

/* Lists where a stopped container has plugins' volumes, which are not mounted, and refuses to copy their files. */
static int list_unmounted(const struct atask *t, const struct agent_files_spec *spec, struct str_list *out,
                          struct mesh_err *err)
{
	CLEAN_FREE char *path = path_in_root(spec->path ? spec->path : "/");
	struct agent_container c;
	atask_container(t, &c);
	agent_each_mount(t->a, &c, add_plugin_target, out);
	for (size_t i = 0; spec->verb != FILES_STAT && i < out->n; i++)
		if (path_below(path, out->v[i]) ||
		    (spec->verb == FILES_GET && (streq(path, "/") || path_below(out->v[i], path))))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "%.200s is a plugin's volume, which is not mounted: start the container first",
			                 out->v[i]);
	return 0;
}

/* The bind mounts of config.json: volumes, host directories, the container's own hosts and resolv.conf. */
static void add_binds(const struct atask *t, const struct str_list *unmounted, struct str_list *args)
{
	CLEAN_FREE char *empty = xasprintf("%s/" PLUGIN_UNMOUNTED, t->dir);
	CLEAN_FREE char *path = xasprintf("%s/config.json", t->dir);
	json_t *config = json_load_file(path, JSON_DECODE_INT_AS_REAL, NULL), *m, *o;
	size_t i, k;
	json_array_foreach(json_object_get(config, "mounts"), i, m) {
		const char *type = json_string_value(json_object_get(m, "type"));
		const char *source = json_string_value(json_object_get(m, "source"));
		const char *target = json_string_value(json_object_get(m, "destination"));
		bool read_only = false;
		if (!streq(type, "bind") || !source || !target)
			continue;
		json_array_foreach(json_object_get(m, "options"), k, o)
			read_only |= streq(json_string_value(o), "ro") || streq(json_string_value(o), "rro");
		CLEAN_FREE char *at = path_in_root(target);
		if (strs_has(unmounted, at)) {
			source = empty;
			read_only = true;
		}
		strs_add(args, "bind");
		strs_add(args, source);
		strs_add(args, target);
		strs_add(args, read_only ? "ro" : "rw");
	}
	json_decref(config);
}

static int add_owner(struct atask *t, struct str_list *args, struct mesh_err *err)
{
	const struct image *im = atask_image(t);
	const char *user = t->rec.task.spec.container->user;
	struct oci_ctx c;
	struct oci_user u;
	user = user && *user ? user : im ? im->config.user : NULL;
	if (!user || !*user) /* the owners are those of the archive */
		return 0;
	bool live = t->rec.pid > 0 && !atask_users_remote(t); /* else the image tells, as it did at the start */
	const char *rootfs = live || !im ? "/nonexistent" : image_rootfs(im, err);
	if (!rootfs)
		return err->code;
	CLEAN_FREE char *root = live ? xasprintf("/proc/%d/root", (int)t->rec.pid) : xstrdup(rootfs);
	oci_ctx_init(&c, t, im, root);
	int rc = oci_user_resolve(user, NULL, c.passwd, c.group, &u, err);
	oci_ctx_fini(&c);
	if (rc)
		return rc;
	CLEAN_FREE char *owner = xasprintf("%u:%u", u.uid, u.gid);
	strs_add(args, "owner");
	strs_add(args, owner);
	return 0;
}

static int make_args(struct atask *t, const struct agent_files_spec *spec, struct str_list *args, struct mesh_err *err)
{
	static const char *const verbs[] = { "stat", "get", "export", "put" };
	const struct md_container_spec *c = t->rec.task.spec.container;
	const struct image *im = atask_image(t);
	CLEAN_STRS struct str_list unmounted = { 0 };
	if (t->rec.pid <= 0 && list_unmounted(t, spec, &unmounted, err))
		return MESH_E_CONFLICT;
	strs_add(args, "mesh-files");
	strs_add(args, verbs[spec->verb]);
	strs_add(args, spec->path ? spec->path : "/");
	if (t->rec.pid > 0) {
		CLEAN_FREE char *pid = xasprintf("%lld", (long long)t->rec.pid);
		strs_add(args, "pid");
		strs_add(args, pid);
	} else if (!im) {
		return mesh_fail(err, MESH_E_NOT_FOUND, "container %.12s: its image was removed", t->rec.container_id);
	} else {
		strs_add(args, "dir");
		strs_add(args, t->dir);
		strs_add(args, "lower");
		strs_add(args, im->lower);
		if (c && c->dir && *c->dir == '/' && !t->rec.started_at) {
			strs_add(args, "workdir");
			strs_add(args, c->dir);
		}
		if (c && c->read_only) {
			strs_add(args, "read_only");
			strs_add(args, "1");
		}
		if (spec->verb != FILES_EXPORT)
			add_binds(t, &unmounted, args);
	}
	if (spec->keep) {
		strs_add(args, "keep");
		strs_add(args, "1");
	}
	return spec->owned ? add_owner(t, args, err) : 0;
}

/* Takes args. */
static struct agent_files *start(struct agent *a, enum agent_files_verb verb, struct str_list *args, void *arg,
                                 struct mesh_err *err)
{
	CLEAN_FREE struct agent_files *f = XNEW(struct agent_files);
	*f = (struct agent_files){ .a = a, .verb = verb, .arg = arg };
	CLEAN_FREE const char **argv = xcalloc(args->n + 1, sizeof(*argv));
	memcpy(argv, args->v, args->n * sizeof(*argv));
	const struct child_spec spec = {
		{ a->shim, argv },  .owner = a, .input = verb == FILES_PUT, .on_out = on_out, .on_room = on_room,
		.on_done = on_done, .arg = f,   .stall_ms = CHILD_STALL_MS
	};
	int rc = child_start(a->loop, &spec, &f->child);
	strs_clear(args);
	if (rc) {
		(void)mesh_fail(err, rc, "%s", a->shim);
		return NULL;
	}
	a->pending++;
	return TAKE(f);
}

/* Takes args. rc: the result of making them. */
static int start_archive(struct agent *a, int rc, struct str_list *args, const struct agent_files_ops *ops, void *arg,
                         struct agent_files **out, struct mesh_err *err)
{
	if (rc) {
		strs_clear(args);
		return rc;
	}
	struct agent_files *f = start(a, FILES_EXPORT, args, arg, err);
	if (!f)
		return err->code;
	f->ops = ops;
	*out = f;
	return 0;
}

int agent_images_open(struct agent *a, const struct str_list *refs, const struct agent_files_ops *ops, void *arg,
                      struct agent_files **out, struct mesh_err *err)
{
	struct mesh_err local = { 0 };
	struct str_list args = { 0 };
	err = err ? err : &local;
	return start_archive(a, images_save_args(a->images, refs, "-", &args, err), &args, ops, arg, out, err);
}

int agent_image_share(struct agent *a, const struct images_share *want, const struct agent_files_ops *ops, void *arg,
                      struct agent_files **out, struct mesh_err *err)
{
	struct str_list args = { 0 };
	return start_archive(a, images_share_args(a->images, want, &args, err), &args, ops, arg, out, err);
}

int agent_files_open(struct agent *a, const char *container, const struct agent_files_spec *spec,
                     const struct agent_files_ops *ops, void *arg, struct agent_files **out, struct mesh_err *err)
{
	struct mesh_err local = { 0 };
	struct str_list args = { 0 };
	err = err ? err : &local;
	struct atask *t = agent_task_of(a, container, err);
	if (!t)
		return err->code;
	if (t->sm.state < MD_TASK_READY) /* unlike the phase, the state outlives a restart of meshd */
		return mesh_fail(err, MESH_E_CONFLICT, "container %.12s is still being made", t->rec.container_id);
	int rc = make_args(t, spec, &args, err);
	if (rc) {
		strs_clear(&args);
		return rc;
	}
	struct agent_files *f = start(a, spec->verb, &args, arg, err);
	if (!f)
		return err->code;
	f->ops = ops;
	if (spec->verb != FILES_STAT)
		agent_emit(t,
		           spec->verb == FILES_PUT   ? "extract-to-dir"
		           : spec->verb == FILES_GET ? "archive-path"
		                                     : "export",
		           NULL, NULL);
	*out = f;
	return 0;
}
