/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/compose/imports.h"

#include <errno.h>
#include <string.h>

#include "base/core/mem.h"
#include "cli/compose/dotenv.h"

struct trail {
	const struct trail *up;
	const char *file, *service; /* service "": an include */
};

static int check_totals(const struct loader *l, const struct cv *at, struct mesh_err *err)
{
	if (l->files <= IMPORT_MAX_FILES && l->bytes <= IMPORT_MAX_BYTES && l->ck.a->nodes <= IMPORT_MAX_NODES &&
	    l->ck.a->text <= COMPOSE_MAX_TEXT)
		return 0;
	return cv_fail(at, err,
	               "include and extends add up to more than %u files, %u MiB in files, %u values or %u MiB of "
	               "text: split the stack",
	               IMPORT_MAX_FILES, IMPORT_MAX_BYTES >> 20, IMPORT_MAX_NODES, COMPOSE_MAX_TEXT >> 20);
}

static int check_trail(const struct trail *step, const struct cv *at, struct mesh_err *err)
{
	const char *key = *step->service ? "extends" : "include";
	unsigned depth = 1;

	for (const struct trail *t = step->up; t; t = t->up, depth++)
		if (streq(t->file, step->file) && streq(t->service, step->service))
			return cv_fail(at, err, "%s goes in a circle at %.300s", key,
			               *t->service ? t->service : t->file);
	return depth > IMPORT_MAX_DEPTH ? cv_fail(at, err, "%s is more than %u levels deep", key, IMPORT_MAX_DEPTH) : 0;
}

static const char *folder_of(struct loader *l, const char *path)
{
	const char *slash = strrchr(path, '/');

	return arena_str(l->ck.a, path, slash ? (size_t)(slash - path) : 0);
}

static int refuse_address(const struct cv *path, struct mesh_err *err)
{
	return cv_fail(path, err, "%.200s is an address: fetch the file, and write its path", path->s);
}

/* All who name a file get the same tree, so they change only a copy. */
static int tree_of(struct loader *l, const char *path, const struct cv *at, struct cv **out, struct mesh_err *err)
{
	const struct compose_opts *o = l->ck.c->opts;
	CLEAN_BUF struct buf text = { 0 };
	struct mesh_err why = { 0 };

	*out = cv_get(l->trees, path);
	if (is_address(at->s))
		return refuse_address(at, err);
	if (!*out && o->read(o->arg, path, COMPOSE_MAX_FILE, &text, &why) < 0)
		return cv_fail(at, err, "%s", why.msg);
	l->files++;
	l->bytes += text.len;
	int rc = check_totals(l, at, err);
	if (rc < 0 || *out)
		return rc;
	rc = load_yaml(&l->ck, &(struct compose_file){ path, buf_str(&text), text.len }, out, err);
	if (!rc)
		cv_set(l->ck.a, l->trees, path, *out);
	return rc;
}

/* Makes the paths absolute that would otherwise start at the folder of the importing file. */
static void anchor_paths(struct check *ck, struct cv *service)
{
	struct cv *context = cv_get(cv_get(service, "build"), "context");

	if (cv_is(context, CV_STR) && !is_address(context->s))
		context->s = clean_path(ck, context->s);
	CV_EACH(cv_get(service, "env_file"), it) {
		struct cv *path = cv_get(it->v, "path");
		if (cv_is(path, CV_STR))
			path->s = clean_path(ck, path->s);
	}
}

/* ---- extends ------------------------------------------------------------------------------------- */

/* Where an extends without a file looks: in the file at path, or else among these checked services. */
struct siblings {
	const char *path;
	const struct cv *own, *included;
	const char *section; /* "services" or "jobs" */
};

static int extend(struct loader *l, const struct siblings *near, struct cv *service, struct mesh_err *err);

/* Only the named service is checked: the rest of its file may need other variables. */
static int base_in_file(struct loader *l, const char *section, const struct cv *extends, struct cv **out,
                        struct mesh_err *err)
{
	const char *path = l->trail->file, *name = l->trail->service;
	const struct compose_opts *outer = l->ck.c->opts;
	struct compose_opts inner = *outer;
	struct cv *tree = NULL;
	int rc = tree_of(l, path, cv_get(extends, "file") ?: extends, &tree, err);
	const struct cv *found = rc < 0 ? NULL : checked_map(checked_map(tree, section), name);

	if (!found)
		return rc;
	struct cv *root = cv_new(l->ck.a, CV_MAP, found);
	*out = cv_copy(l->ck.a, found);
	cv_set(l->ck.a, cv_member(l->ck.a, root, section), name, *out);
	inner.workdir = folder_of(l, path);
	l->ck.c->opts = &inner;
	rc = load_checked(&l->ck, root, err);
	if (!rc)
		rc = extend(l, &(struct siblings){ .path = path, .section = section }, *out, err);
	anchor_paths(&l->ck, *out);
	l->ck.c->opts = outer;
	return rc;
}

static int base_nearby(struct loader *l, const struct siblings *near, struct cv **out, struct mesh_err *err)
{
	const char *name = l->trail->service;
	struct cv *found = checked_map(near->own, name) ?: checked_map(near->included, name);
	int rc = extend(l, near, found, err);

	if (found && !rc)
		*out = cv_copy(l->ck.a, found);
	return rc;
}

static int extend(struct loader *l, const struct siblings *near, struct cv *service, struct mesh_err *err)
{
	const struct cv *extends = checked_map(service, "extends");
	struct cv *base = NULL;

	if (!extends)
		return 0;
	const char *path = *cv_at(extends, "file") ? clean_path(&l->ck, cv_at(extends, "file")) : near->path;
	const struct trail step = { l->trail, path ? path : extends->file, cv_at(extends, "service") };
	int rc = check_trail(&step, extends, err);
	if (rc < 0)
		return rc;
	l->trail = &step;
	rc = path ? base_in_file(l, near->section, extends, &base, err) : base_nearby(l, near, &base, err);
	l->trail = step.up;
	if (rc < 0)
		return rc;
	if (!base)
		return cv_fail(extends, err, "extends: %.300s has no service \"%.80s\"", step.file, step.service);
	drop_resets(base);
	cv_del(service, "extends");
	merge_services(&l->ck, base, service);
	service->items = base->items;
	service->n = base->n;
	service->cap = base->cap;
	return check_totals(l, extends, err);
}

static int extend_section(struct loader *l, const char *section, struct cv *root, const struct cv *included,
                          struct mesh_err *err)
{
	const struct siblings near = { NULL, checked_map(root, section), checked_map(included, section), section };

	CV_EACH(near.own, it) {
		int rc = extend(l, &near, checked_map(near.own, it->key), err);
		if (rc < 0)
			return rc;
	}
	return 0;
}

int import_extended(struct loader *l, struct cv *root, const struct cv *included, struct mesh_err *err)
{
	int rc = extend_section(l, "services", root, included, err);

	return rc < 0 ? rc : extend_section(l, "jobs", root, included, err);
}

/* ---- include ------------------------------------------------------------------------------------- */

/* The variables of the including file have priority over those of the included one. */
struct scope {
	const struct compose_opts *outer;
	struct cv *variables;
};

static const char *scope_variable(void *arg, const char *name)
{
	const struct scope *s = arg;
	const char *value = s->outer->env.get(s->outer->env.arg, name);
	const struct cv *own = value ? NULL : cv_get(s->variables, name);

	if (own && s->outer->took)
		s->outer->took(s->outer->arg, own->file, name, own->s);
	return own ? own->s : value;
}

/* A file that no text of the stack file names may be missing. */
static int scope_read(struct loader *l, struct scope *s, const char *path, const struct cv *at, struct mesh_err *err)
{
	const struct compose_opts *o = secret_opts(s->outer);
	CLEAN_BUF struct buf text = { 0 };
	struct mesh_err why = { 0 };
	int rc = streq(path, "/dev/null") ? 0 : o->read(o->arg, path, COMPOSE_MAX_FILE, &text, &why);

	if (rc < 0)
		return rc == -ENOENT && at->kind != CV_STR ? 0 : cv_fail(at, err, "%s", why.msg);
	if (s->outer->took)
		s->outer->took(s->outer->arg, path, NULL, NULL);
	l->files++;
	l->bytes += text.len;
	rc = check_totals(l, at, err);
	return rc < 0 ? rc : dotenv_parse(l->ck.a, &text, path, &o->env, s->variables, &l->ck.c->warnings, err);
}

static int scope_fill(struct loader *l, struct scope *s, const struct cv *entry, const char *folder,
                      struct mesh_err *err)
{
	const struct cv *files = cv_get(entry, "env_file");

	if (!files || !files->n)
		return scope_read(l, s, arena_printf(l->ck.a, "%s/.env", folder), entry, err);
	CV_EACH(files, it) {
		int rc = scope_read(l, s, clean_path(&l->ck, it->v->s), it->v, err);
		if (rc < 0)
			return rc;
	}
	return 0;
}

static void keep_contents(struct check *ck, const struct cv *root, const char *section, const struct compose_env *env)
{
	CV_EACH(checked_map(root, section), it) {
		struct cv *variable = cv_get(it->v, "environment");
		const char *value = cv_is(variable, CV_STR) ? env->get(env->arg, variable->s) : NULL;
		if (value && ck->a->text <= COMPOSE_MAX_TEXT)
			cv_set(ck->a, cv_member(ck->a, ck->c->contents, variable->file), variable->s,
			       cv_str(ck->a, value, variable));
	}
}

static void anchor_section(struct check *ck, const struct cv *section)
{
	CV_EACH(section, it) {
		struct cv *build = checked_map(it->v, "build");
		if (build && !cv_get(build, "context"))
			cv_set(ck->a, build, "context", cv_str(ck->a, ".", build));
		anchor_paths(ck, it->v);
	}
}

/* Resolves what needs the folder or the variables of the included files, and leaves only their sections. */
static void detach(struct check *ck, struct cv *root)
{
	drop_resets(root);
	anchor_section(ck, cv_get(root, "services"));
	anchor_section(ck, cv_get(root, "jobs"));
	keep_contents(ck, root, "configs", &ck->c->opts->env);
	keep_contents(ck, root, "secrets", &ck->c->opts->secret->env);
	for (uint32_t i = root->n; i--;)
		if (word_matches("version name x-*", root->items[i].key))
			cv_del(root, root->items[i].key);
}

static int include_file(struct loader *l, const struct cv *path, struct cv **all, struct mesh_err *err)
{
	const struct trail step = { l->trail, path->s, "" };
	struct cv *tree = NULL;
	int rc = check_trail(&step, path, err);

	if (!rc)
		rc = tree_of(l, path->s, path, &tree, err);
	if (rc < 0)
		return rc;
	l->trail = &step;
	rc = load_into(l, cv_copy(l->ck.a, tree), all, err);
	l->trail = step.up;
	return rc;
}

static int include_entry(struct loader *l, const struct cv *entry, struct cv **out, struct mesh_err *err)
{
	const struct compose_opts *outer = l->ck.c->opts;
	const struct cv *paths = cv_get(entry, "path");
	const char *folder = cv_at(entry, "project_directory");
	struct scope scope = { outer, cv_new(l->ck.a, CV_MAP, entry) },
		     hidden = { secret_opts(outer), scope.variables };
	struct compose_opts inner = *outer, secret = *hidden.outer;

	if (!cv_is(paths, CV_LIST) || !paths->n)
		return cv_fail(entry, err, "include needs the path of a file");
	CV_EACH(paths, it) {
		if (is_address(it->v->s))
			return refuse_address(it->v, err);
		it->v->s = clean_path(&l->ck, it->v->s);
	}
	inner.workdir = *folder ? clean_path(&l->ck, folder) : folder_of(l, paths->items[0].v->s);
	inner.env = (struct compose_env){ scope_variable, &scope };
	secret.env = (struct compose_env){ scope_variable, &hidden };
	inner.secret = &secret;
	int rc = scope_fill(l, &scope, entry, inner.workdir, err);
	l->ck.c->opts = &inner;
	CV_EACH(paths, it)
		if (!rc)
			rc = include_file(l, it->v, out, err);
	if (!rc)
		detach(&l->ck, *out);
	l->ck.c->opts = outer;
	return rc < 0 ? rc : check_totals(l, entry, err);
}

int import_included(struct loader *l, struct cv *root, struct cv **out, struct mesh_err *err)
{
	struct cv *entries = cv_get(root, "include");

	cv_del(root, "include");
	if (!entries || (entries->flags & CV_RESET))
		return 0;
	drop_resets(entries);
	CV_EACH(entries, it) {
		struct cv *one = NULL;
		int rc = include_entry(l, it->v, &one, err);
		if (rc < 0)
			return rc;
		if (*out)
			merge_trees(&l->ck, one, *out);
		*out = one;
	}
	return 0;
}
