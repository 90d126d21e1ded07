/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Replaces bind mounts of the stack's own files by the configs and secrets that bring those files to the nodes. */
#include "base/spec/folders.h"
#include "base/spec/shipped.h"

#include "base/core/mem.h"
#include "base/text/path.h"
#include "cli/compose/translate.h"
#include "cli/core/api.h"

struct shipping {
	struct plan *p;
	struct arena *a;
	const char *name;
	struct cv *service;
	struct cv *mount;
};

bool translate_is_own(const struct compose_opts *o, const struct cv *mount)
{
	if (!streq(cv_at(mount, "type"), "bind") || *cv_at(mount, "target") != '/')
		return false;
	if (mount->flags & CV_RELATIVE)
		return true;
	const char *pwd = o->env.get(o->env.arg, "PWD");
	return pwd && *pwd == '/' && pwd[1] && path_below(cv_at(mount, "source"), pwd);
}

static bool is_writable(const struct cv *mount)
{
	return !cv_true(cv_get(mount, "read_only"));
}

static const json_t *deployed_container(const struct shipping *s)
{
	return jo(plan_deployed(s->p, s->name), "Spec.TaskTemplate.ContainerSpec");
}

/* Does the cluster know the data that the service has at the mount's target? Then the service keeps it (folders.c). */
static bool is_kept_by_cluster(const struct shipping *s)
{
	CLEAN_FREE char *label = xasprintf(FOLDER_LABEL "%s", cv_at(s->mount, "target"));
	const json_t *labels = jo(plan_deployed(s->p, s->name), "Spec.Labels");

	return streq(json_string_value(json_object_get(labels, label)), "true") && plan_keeps_folders(s->p);
}

/* A task must not start without the data that the tasks before it have written. */
static int check_data(const struct shipping *s, bool ships, struct mesh_err *err)
{
	const char *source = cv_at(s->mount, "source"), *target = cv_at(s->mount, "target");
	const json_t *now = list_find(jo(deployed_container(s), "Mounts"), "Target", target);
	const char *was = js(now, "Source");

	if (!streq(js(now, "Type"), "bind") || jb(now, "ReadOnly") || !is_writable(s->mount))
		return 0;
	if (!ships && (is_kept_by_cluster(s) || path_is_scratch(target)))
		return 0;
	if (streq(was, source) ? !ships : !ships && !streq(basename(was), basename(source)))
		return 0;
	const char *keep = streq(was, source) ? "remove that folder's files from git (git rm -r --cached)"
	                   : jb(now, "BindOptions.CreateMountpoint")
	                           ? "mount that path in the long form, with bind.create_host_path: true"
	                           : "mount that path";
	return cv_fail(s->mount, err,
	               "services.%.80s: its tasks have their data for %.100s in %.150s, and would start without it. To "
	               "keep it, %s. To go on without it, deploy once with :ro",
	               s->name, target, was, keep);
}

/* Else the node would make an empty folder in place of the files. */
static bool has_lost_its_files(const struct shipping *s)
{
	const char *target = cv_at(s->mount, "target");
	CLEAN_FREE char *label = xasprintf(SHIPPED_LABEL "%s", target);
	const json_t *now = deployed_container(s);
	const char *shipped = json_string_value(json_object_get(jo(now, "Labels"), label));

	if (list_find(jo(now, "Secrets"), "File.Name", target))
		return true;
	if (!shipped || starts_with(shipped, "folder "))
		return false;
	/* A name with a dot is taken for a file. A folder that has lost its last file is one for data. */
	return !is_writable(s->mount) || strchr(basename(target), '.');
}

/* ---- folders that have both files of the release and data ---- */

/* Does the label with which the service has files at the mount's target now begin with this word? */
static bool ships_now(const struct shipping *s, const char *word)
{
	CLEAN_FREE char *label = xasprintf(SHIPPED_LABEL "%s", cv_at(s->mount, "target"));

	return starts_with(json_string_value(json_object_get(jo(deployed_container(s), "Labels"), label)) ?: "", word);
}

static bool is_disposable(const struct cv *service)
{
	return streq(cv_at(cv_get(cv_get(service, "deploy"), "labels"), "mesh.volumes"), "disposable");
}

/* Returns the path below the stack's root that stands for the mount's source. */
static const char *source_below_root(const struct shipping *s)
{
	const char *source = cv_at(s->mount, "source");
	const char *root = arena_printf(s->a, SHIPPED_ROOT, s->p->stack);

	if (path_below(source, root))
		return source;
	return arena_printf(s->a, "%s%s", root, path_below(source, s->p->c->opts->workdir) ?: source);
}

/* Has an earlier deploy shipped files into a folder at this target, and does the service still mount that? */
static bool mounts_below_root(const struct shipping *s)
{
	const json_t *now = list_find(jo(deployed_container(s), "Mounts"), "Target", cv_at(s->mount, "target"));
	const char *own = source_below_root(s);

	if (!streq(js(now, "Source"), own))
		return false;
	return ships_now(s, "folder ") || ships_now(s, "file ") || !streq(own, cv_at(s->mount, "source"));
}

static bool keeps_writes(const struct shipping *s, const json_t *what)
{
	if (!is_writable(s->mount))
		return false;

	/* The data stays in use when the last file of the release has gone, also in later deploys. */
	if (mounts_below_root(s))
		return !json_object_get(jo(what, "Secrets"), "");
	if (!jo(what, "Parts") || is_disposable(s->service))
		return false;

	const struct compose *c = s->p->c;
	return jb(what, "Folder") ? plan_keeps_folders(s->p) : c->keeps_files && c->keeps_files(c->deployed_arg);
}

/* Finds the first mount of the stack that writes the same source. Earlier mounts may be below the root already. */
static bool find_writer(const struct shipping *s, struct shipping *out)
{
	const char *source = source_below_root(s);

	CV_EACH(cv_get(s->p->c->root, "services"), service) {
		if (is_disposable(service->v))
			continue;

		CV_EACH(cv_get(service->v, "volumes"), it) {
			*out = (struct shipping){ s->p, s->a, service->key, service->v, it->v };
			bool writes = translate_is_own(s->p->c->opts, it->v) && is_writable(it->v);
			if (writes && streq(source_below_root(out), source))
				return true;
		}
	}
	return false;
}

bool translate_has_writer(struct plan *p, struct cv *mount)
{
	struct shipping writer;

	return find_writer(&(struct shipping){ .p = p, .a = &p->c->arena, .mount = mount }, &writer);
}

/* Whoever mounts a folder that keeps the writes of another mount must see them, and not a copy of the release's files. */
static bool joins_writer(const struct shipping *s, json_t **what)
{
	const struct compose_opts *o = s->p->c->opts;
	const char *source = cv_at(s->mount, "source");
	struct mesh_err ignored = { 0 }; /* The mount asks again by itself, and reports the error then. */
	struct shipping writer;

	if (is_disposable(s->service) || !find_writer(s, &writer) || writer.mount == s->mount)
		return false;
	if (o->ship(o->arg, s->p->stack, source, true, what, &ignored) < 0)
		return false;

	bool was_moved = !streq(cv_at(writer.mount, "source"), source) &&
	                 streq(cv_at(writer.mount, "source"), source_below_root(s));
	return was_moved || keeps_writes(&writer, *what);
}

/* A node must not write into the work tree from which the stack is deployed. */
static void move_below_root(const struct shipping *s)
{
	cv_set(s->a, s->mount, "source", cv_str(s->a, source_below_root(s), s->mount));
	s->mount->flags |= CV_RELATIVE;
	cv_set(s->a, cv_member(s->a, s->mount, "bind"), "create_host_path", cv_bool(s->a, true, s->mount));
}

/* Earlier versions have given each task a copy of such a folder, which ends with the task. */
static int check_copies(const struct shipping *s, struct mesh_err *err)
{
	const struct compose *c = s->p->c;
	const char *target = cv_at(s->mount, "target");
	if (!ships_now(s, "rw ") || !c->written)
		return 0;

	const char *file = c->written(c->deployed_arg, plan_deployed(s->p, s->name), target);
	if (!file)
		return 0;
	return cv_fail(
		s->mount, err,
		"services.%.60s: a task has written %.100s, and this deploy would delete its copy of the "
		"files. Save that first: "
		"meshctl cp %.*s:%.80s DIRECTORY && meshctl service scale %s_%s=0. Then deploy again. If such files "
		"may go, add "
		"mesh.volumes: disposable under deploy.labels",
		s->name, file, (int)strcspn(file, ":"), file, target, s->p->stack, s->name);
}

/* The key cannot be one of the file, where keys have no colon. */
static void refer(const struct shipping *s, const char *section, const char *name, const char *target)
{
	const char *key = arena_printf(s->a, ":%s", name);
	struct cv *object = cv_new(s->a, CV_MAP, s->mount), *ref = cv_new(s->a, CV_MAP, s->mount);

	cv_set(s->a, object, "external", cv_bool(s->a, true, s->mount));
	cv_set(s->a, object, "name", cv_str(s->a, key + 1, s->mount));
	cv_set(s->a, cv_member(s->a, s->p->c->root, section), key, object);
	if (!cv_is(cv_get(s->service, section), CV_LIST))
		cv_set(s->a, s->service, section, cv_new(s->a, CV_LIST, s->mount));
	CV_EACH(cv_get(s->service, section), it)
		if (streq(cv_at(it->v, "source"), key) && streq(cv_at(it->v, "target"), target))
			return;
	cv_set(s->a, ref, "source", cv_str(s->a, key, s->mount));
	cv_set(s->a, ref, "target", cv_str(s->a, arena_printf(s->a, "%s", target), s->mount));
	cv_add(s->a, cv_get(s->service, section), ref);
}

/* word is the first one of the label (base/spec/shipped.h). */
static void add_parts(const struct shipping *s, const char *word, const json_t *parts)
{
	struct check ck = { s->p->c, s->a };
	CLEAN_BUF struct buf value = { 0 };

	buf_puts(&value, word);
	EACH(part, parts) {
		buf_printf(&value, " %s", js(part, ""));
		refer(s, "configs", js(part, ""), js(part, ""));
	}
	cv_set(s->a, cv_member(s->a, s->service, "labels"),
	       arena_printf(s->a, SHIPPED_LABEL "%s", cv_at(s->mount, "target")),
	       cv_str(s->a, arena_printf(s->a, "%s", buf_str(&value)), s->mount));
	if (streq(word, "rw"))
		warn_gravely_at(
			&ck, s->mount,
			"services.%.80s: each task gets its own copy of the files at %.200s, and what it writes there "
			"is "
			"not kept. Add :ro, or use a named volume for data",
			s->name, cv_at(s->mount, "target"));
}

static void refer_to_secrets(const struct shipping *s, const json_t *what)
{
	const char *rest;
	json_t *secret;

	json_object_foreach(jo(what, "Secrets"), rest, secret)
		refer(s, "secrets", js(secret, ""), arena_printf(s->a, "%s%s", cv_at(s->mount, "target"), rest));
}

/* The mount stays, and its node writes the files of the release into it. */
static int ship_into_folder(const struct shipping *s, const json_t *what, struct mesh_err *err)
{
	struct check ck = { s->p->c, s->a };
	const char *target = cv_at(s->mount, "target");
	const json_t *now = list_find(jo(deployed_container(s), "Mounts"), "Target", target);
	bool stays = streq(js(now, "Source"), source_below_root(s));

	int rc = stays ? 0 : check_data(s, true, err);
	if (!rc)
		rc = check_copies(s, err);
	if (rc)
		return rc;

	move_below_root(s);
	if (!stays && is_writable(s->mount))
		warn_at(&ck, s->mount,
		        "services.%.80s: the files for %.200s are written into %.300s on the task's node, which also "
		        "keeps what the task writes there. If it only reads them, add :ro",
		        s->name, target, cv_at(s->mount, "source"));
	refer_to_secrets(s, what);
	if (jo(what, "Parts"))
		add_parts(s, jb(what, "Folder") ? "folder" : "file", jo(what, "Parts"));
	return 0;
}

/* Returns 1 if the mount has been replaced. */
static int ship(const struct shipping *s, struct mesh_err *err)
{
	const struct compose_opts *o = s->p->c->opts;
	struct check ck = { s->p->c, s->a };
	struct mesh_err why = { 0 };
	JSON_CLEAN of_writer = NULL;
	JSON_CLEAN what = NULL;

	if (joins_writer(s, &of_writer))
		return ship_into_folder(s, of_writer, err);
	if (o->ship(o->arg, s->p->stack, cv_at(s->mount, "source"), is_writable(s->mount), &what, &why) < 0)
		return cv_fail(s->mount, err, "services.%.80s: %s", s->name, why.msg);
	if (keeps_writes(s, what))
		return ship_into_folder(s, what, err);

	/* A folder that a task may write to has its data beside the secrets. */
	bool all_secret = json_object_get(jo(what, "Secrets"), "") ||
	                  (json_object_size(jo(what, "Secrets")) && !is_writable(s->mount));
	int rc = all_secret ? 0 : check_data(s, jo(what, "Parts"), err);
	if (rc < 0)
		return rc;
	if (jo(what, "Warning") && has_lost_its_files(s))
		return cv_fail(s->mount, err, "services.%.80s: its tasks would lose their files at %.100s: %s", s->name,
		               cv_at(s->mount, "target"), js(what, "Warning"));

	/* The folder has lost its last tracked file, so an empty one takes the place of the copies. */
	bool becomes_folder = !all_secret && !jo(what, "Parts") && is_writable(s->mount) && !is_disposable(s->service);
	rc = becomes_folder ? check_copies(s, err) : 0;
	if (rc < 0)
		return rc;

	if (jo(what, "Warning"))
		warn_at(&ck, s->mount, "services.%.80s: %s", s->name, js(what, "Warning"));
	refer_to_secrets(s, what);
	if (jo(what, "Parts"))
		add_parts(s, is_writable(s->mount) ? "rw" : "ro", jo(what, "Parts"));
	return all_secret || jo(what, "Parts");
}

int translate_shipped(struct plan *p, const char *name, struct cv *service, struct mesh_err *err)
{
	struct shipping s = { p, &p->c->arena, name, service };
	struct cv *mounts = p->c->opts->ship ? cv_get(service, "volumes") : NULL;
	uint32_t kept = 0;

	CV_EACH(mounts, it) {
		s.mount = it->v;
		int rc = translate_is_own(p->c->opts, it->v) ? ship(&s, err) : 0;
		if (rc < 0)
			return rc;
		if (!rc)
			mounts->items[kept++] = *it;
	}
	if (mounts)
		mounts->n = kept;
	return 0;
}
