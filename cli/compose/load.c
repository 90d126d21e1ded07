/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Loads files into one checked tree: YAML, variables, checks, env files, merging, and checks that need all files. */
#include "cli/compose/load.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/spec/stack_text.h"
#include "cli/compose/dialect.h"
#include "cli/compose/dotenv.h"
#include "cli/compose/imports.h"
#include "cli/core/text.h"

struct cv *checked_map(const struct cv *map, const char *key)
{
	struct cv *v = cv_get(map, key);

	return cv_is(v, CV_MAP) && !(v->flags & CV_RESET) ? v : NULL;
}

const struct compose_opts *secret_opts(const struct compose_opts *o)
{
	return o->secret ? o->secret : o;
}

/* ---- env files ----------------------------------------------------------------------------------- */

const char *file_path(struct check *ck, const char *path)
{
	const struct compose_opts *o = ck->c->opts;

	if (path[0] == '~' && path[1] == '/')
		return arena_printf(ck->a, "%s%s", o->home ? o->home : "/root", path + 1);
	return path[0] == '/' ? path
	                      : arena_printf(ck->a, "%s/%s", o->workdir ? o->workdir : "",
	                                     !strncmp(path, "./", 2) ? path + 2 : path);
}

enum env_rules {
	AS_STACK,
	AS_COMPOSE,
	AS_BOTH, /* as Compose, but a running stack may have the values of docker stack's rules */
};

struct env_reader {
	struct check *ck;
	struct cv *env;
	const struct cv *at;
	enum env_rules rules;
	const struct cv *own; /* the service's environment */
};

/* In Compose, the variables of an env file can also come from the service's environment. */
static const char *env_file_variable(void *arg, const char *name)
{
	const struct env_reader *r = arg;
	const struct compose_opts *o = r->ck->c->opts;
	const char *value = o->env.get(o->env.arg, name);

	if (value || !o->as_compose || !cv_is(cv_get(r->own, name), CV_STR))
		return value;
	return cv_at(r->own, name);
}

static int env_file_line(void *arg, const char *name, const char *value, struct mesh_err *err)
{
	struct env_reader *r = arg;
	const struct compose_env *e = &r->ck->c->opts->env;

	if (r->env->n >= COMPOSE_MAX_KEYS)
		return mesh_fail(err, MESH_E_INVALID, "more than %u variables", COMPOSE_MAX_KEYS);
	if (!value)
		value = e->get(e->arg, name);
	if (value && !utf8_ok(value))
		return mesh_fail(err, MESH_E_INVALID, "the value of %.100s here is not UTF-8", name);
	if (value)
		cv_set(r->ck->a, r->env, arena_str(r->ck->a, name, strlen(name)),
		       cv_str(r->ck->a, arena_str(r->ck->a, value, strlen(value)), r->at));
	return 0;
}

static int any_line(void *, const char *, const char *, struct mesh_err *)
{
	return 0;
}

/* Reads the text as Compose does, and remembers the values that differ by the other rules. False: Compose refuses it. */
static bool parse_both_ways(struct env_reader *r, const struct buf *text, const char *path)
{
	struct check *ck = r->ck;
	struct env_reader literal = { ck, cv_new(ck->a, CV_MAP, r->at), r->at };
	struct cv *parsed = cv_copy(ck->a, r->env);
	CLEAN_BUF struct buf first = { 0 }, second = { 0 };

	buf_put(&first, text->data, text->len);
	buf_put(&second, text->data, text->len);
	if (dotenv_parse(ck->a, &first, path, &ck->c->opts->env, parsed, &ck->c->warnings, NULL) < 0)
		return false;
	*r->env = *parsed;
	if (env_text_read(&second, path, env_file_line, &literal, NULL, NULL))
		return true;

	CV_EACH(literal.env, it) {
		struct cv *v = cv_get(r->env, it->key);
		if (!v || streq(v->s, it->v->s))
			continue;
		v->flags |= CV_HAS_LITERAL;
		cv_set(ck->a, ck->c->literals, arena_printf(ck->a, "%s=%s", it->key, v->s), it->v);
	}
	return true;
}

/* A file that docker stack refuses, such as one with export, is read as docker compose reads it. */
static int parse_env_file(struct env_reader *r, struct buf *text, const char *path, struct mesh_err *err)
{
	const struct compose_env *env = &(struct compose_env){ env_file_variable, r };
	CLEAN_BUF struct buf trial = { 0 };

	if (streq(cv_at(r->at, "format"), "raw"))
		return env_text_read(text, path, env_file_line, r, NULL, err);
	if (r->rules == AS_COMPOSE)
		return dotenv_parse(r->ck->a, text, path, env, r->env, &r->ck->c->warnings, err);
	if (r->rules == AS_BOTH && parse_both_ways(r, text, path))
		return 0;
	buf_put(&trial, buf_str(text), text->len);
	int rc = env_text_read(&trial, path, any_line, NULL, NULL, err);
	if (!rc)
		return env_text_read(text, path, env_file_line, r, &r->ck->c->warnings, err);
	if (dotenv_parse(r->ck->a, text, path, env, r->env, &r->ck->c->warnings, NULL) < 0)
		return rc;
	warn_at(r->ck, r->at, "%.400s, so all of that file is read as docker compose reads it", err->msg);
	return 0;
}

static int read_env_file(struct env_reader *reader, struct mesh_err *err)
{
	struct check *ck = reader->ck;
	const struct cv *entry = reader->at;
	const struct cv *required = cv_get(entry, "required");
	const char *path = file_path(ck, cv_at(entry, "path"));
	const struct compose_opts *o = ck->c->opts;
	struct mesh_err why = { 0 };
	struct buf text = { 0 };
	int rc = o->read(o->arg, path, ENV_FILE_MAX, &text, &why);

	if (rc == -ENOENT && cv_is(required, CV_BOOL) && !required->i)
		rc = 0;
	else if (!rc)
		rc = parse_env_file(reader, &text, path, &why);
	if (!rc && ck->a->text > 4 * COMPOSE_MAX_TEXT)
		rc = mesh_fail(&why, MESH_E_INVALID, "the env files of all services are too large together");
	if (rc < 0)
		rc = cv_fail(entry, err, "%s", why.msg);
	buf_fini(&text);
	return rc;
}

/* Values of "environment" have priority over env files, and later env files over earlier ones. */
static int env_files(struct check *ck, struct cv *service, enum env_rules rules, struct mesh_err *err)
{
	struct cv *files = cv_get(service, "env_file"), *own = cv_get(service, "environment");

	if (!files)
		return 0;
	struct cv *env = cv_new(ck->a, CV_MAP, files);
	CV_EACH(files, it) {
		int rc = read_env_file(&(struct env_reader){ ck, env, it->v, rules, own }, err);
		if (rc < 0)
			return rc;
	}
	CV_EACH(cv_is(own, CV_MAP) ? own : NULL, it)
		cv_set(ck->a, env, it->key, it->v);
	cv_set(ck->a, service, "environment", env);
	cv_del(service, "env_file");
	return 0;
}

static int all_env_files(struct check *ck, const struct cv *root, enum env_rules rules, struct mesh_err *err)
{
	static const char *const sections[] = { "services", "jobs" };

	if (ck->c->opts->raw)
		return 0;
	for (size_t i = 0; i < ARRAY_SIZE(sections); i++)
		CV_EACH(cv_get(root, sections[i]), it) {
			int rc = env_files(ck, it->v, rules, err);
			if (rc < 0)
				return rc;
		}
	return 0;
}

/* ---- restarts ------------------------------------------------------------------------------------ */

/*
 * Compose does not start a service without restart again. Here a task that fails or loses its node is still replaced.
 * A service whose completion another one awaits becomes a job, which needs no policy for that.
 */
static void default_restarts(struct check *ck, const struct cv *services)
{
	struct cv *awaited = cv_new(ck->a, CV_MAP, NULL);

	CV_EACH(services, service)
		CV_EACH(cv_get(service->v, "depends_on"), it)
			if (streq(cv_at(it->v, "condition"), "service_completed_successfully") &&
			    cv_get(services, it->key))
				cv_set(ck->a, awaited, it->key, it->v);
	CV_EACH(services, it)
		if (cv_is(it->v, CV_MAP) && !*cv_at(it->v, "restart") && !cv_get(it->v, "deploy") &&
		    !cv_get(awaited, it->key))
			cv_set(ck->a, it->v, "restart", cv_str(ck->a, "on-failure", it->v));
}

/* ---- external objects ---------------------------------------------------------------------------- */

static int external_named(struct check *ck, const char *section, const char *name, struct cv *v, struct mesh_err *err)
{
	struct cv *e = cv_get(v, "external");

	if (cv_true(e) && !cv_get(v, "name"))
		cv_set(ck->a, v, "name", cv_str(ck->a, name, e));
	if (!cv_is(e, CV_MAP))
		return 0;
	if (cv_get(e, "name")) {
		if (cv_get(v, "name"))
			return cv_fail(e, err,
			               "%.10s.external.name and %.10s.name conflict; only use %.10s.name (%.80s)",
			               section, section, section, name);
		cv_set(ck->a, v, "name", cv_get(e, "name"));
	}
	cv_set(ck->a, v, "external", cv_bool(ck->a, true, e));
	if (!cv_get(v, "name"))
		cv_set(ck->a, v, "name", cv_str(ck->a, name, e));
	return 0;
}

static int external_alone(struct check *ck, const char *kind, const char *name, const struct cv *v,
                          struct mesh_err *err)
{
	if (!cv_true(cv_get(v, "external")))
		return 0;
	CV_EACH(v, it) {
		bool said = it->v->kind == CV_BOOL ? it->v->i : it->v->kind < CV_LIST ? *it->v->s != 0 : it->v->n != 0;
		if (!said || word_matches("external name x-*", it->key))
			continue;
		if (streq(kind, "volume"))
			return cv_fail(it->v, err,
			               "conflicting parameters \"external\" and \"%s\" specified for %s \"%.80s\"",
			               it->key, kind, name);
		warn_at(ck, it->v, "%ss.%.80s.%s is ignored: an external %s stays as it is", kind, name, it->key, kind);
	}
	return 0;
}

/* Makes the paths of secrets and configs absolute, so that the printed configuration can be read in any directory. */
static void absolute_files(struct check *ck, struct cv *root)
{
	static const char *const sections[] = { "secrets", "configs" };

	for (size_t i = 0; i < ARRAY_SIZE(sections); i++)
		CV_EACH(cv_get(root, sections[i]), it) {
			struct cv *file = cv_get(it->v, "file");
			if (cv_is(file, CV_STR) && *file->s)
				file->s = file_path(ck, file->s);
		}
}

static int externals(struct check *ck, struct cv *root, struct mesh_err *err)
{
	static const struct {
		const char *section, *kind;
	} sections[] = {
		{ "networks", "network" }, { "volumes", "volume" }, { "secrets", "secret" }, { "configs", "config" }
	};

	for (size_t i = 0; i < ARRAY_SIZE(sections); i++)
		CV_EACH(checked_map(root, sections[i].section), it) {
			int rc = external_named(ck, sections[i].kind, it->key, it->v, err);
			if (!rc)
				rc = external_alone(ck, sections[i].kind, it->key, it->v, err);
			if (rc < 0)
				return rc;
		}
	return 0;
}

/* ---- profiles ------------------------------------------------------------------------------------ */

static bool profile_active(const struct compose_opts *o, const char *profile)
{
	if (o->profiles && o->profiles->n)
		return strs_has(o->profiles, profile) || strs_has(o->profiles, "*");
	CLEAN_FREE char *words = xstrdup(o->env.get(o->env.arg, "COMPOSE_PROFILES") ?: "");
	char *save = NULL;
	for (const char *w = strtok_r(words, ",", &save); w; w = strtok_r(NULL, ",", &save))
		if (streq(w, profile) || streq(w, "*"))
			return true;
	return false;
}

static void profiles(struct check *ck, struct cv *services)
{
	for (uint32_t i = 0; services && i < services->n;) {
		const char *name = services->items[i].key;
		struct cv *wanted = cv_get(services->items[i].v, "profiles");
		bool on = !wanted || !wanted->n;
		CV_EACH(wanted, it)
			on = on || profile_active(ck->c->opts, it->v->s);
		if (on) {
			i++;
			continue;
		}
		warn_at(ck, wanted, "services.%.100s is left out: none of its profiles is %s", name,
		        ck->c->opts->keep_secrets ? "active in this stack" : "in COMPOSE_PROFILES or --profile");
		cv_set(ck->a, ck->c->left_out, name, wanted->items[0].v);
		cv_del(services, name);
	}
}

static void note_hidden(struct check *ck, const char *file, const char *text, const struct cv *root)
{
	CLEAN_FREE char *hidden = cv_get(root, "secrets") ? stack_text_hide(text) : NULL;

	if (hidden)
		smap_set(&ck->c->hidden, file, hidden);
}

int load_yaml(struct check *ck, const struct compose_file *f, struct cv **root, struct mesh_err *err)
{
	struct buf text = { 0 };
	int rc;

	if (f->len > COMPOSE_MAX_FILE)
		return mesh_fail(err, MESH_E_INVALID, "%s: larger than %u MiB, which no stack file is", f->name,
		                 COMPOSE_MAX_FILE >> 20);
	buf_put(&text, f->text, f->len);
	rc = text_plain(&text, f->name, err);
	if (!rc && stack_text_plain_indent(&text)) {
		CLEAN_FREE char *w =
			xasprintf("%s: indented with non-breaking spaces, which are read as spaces", f->name);
		strs_add(&ck->c->warnings, w);
	}
	if (!rc)
		rc = yaml_read(ck->a, f->name, buf_str(&text), text.len, root, err);
	if (!rc && !cv_is(*root, CV_MAP))
		rc = mesh_fail(err, MESH_E_INVALID, "%s: top-level object must be a mapping", f->name);
	if (!rc)
		note_hidden(ck, f->name, buf_str(&text), *root);
	buf_fini(&text);
	return rc;
}

/* ---- loading ------------------------------------------------------------------------------------- */

struct secret_reader {
	const struct compose_env *env;
	bool lacks;
};

static const char *secret_variable(void *arg, const char *name)
{
	struct secret_reader *r = arg;
	const char *value = r->env->get(r->env->arg, name);

	r->lacks |= !value;
	return value;
}

/* The variables in a secret's content are secret. A text with a fault is left for interpolate to report. */
static void fill_secrets(struct check *ck, struct cv *root, struct str_list *unset)
{
	const struct compose_opts *o = ck->c->opts;
	struct str_list unknown = { 0 };

	CV_EACH(checked_map(root, "secrets"), it) {
		struct secret_reader reader = { &secret_opts(o)->env, false };
		const struct compose_env env = { secret_variable, &reader };
		struct cv *v = cv_get(it->v, "content");
		const char *need;
		if (!cv_is(v, CV_STR))
			continue;
		if (streq(v->s, HIDDEN_CONTENT))
			v->flags |= CV_UNKNOWN;
		if (!interpolate_text(ck->a, v->s, &env, o->keep_secrets ? &unknown : unset, &v->s, &need))
			v->flags |= CV_FILLED;
		if (!reader.lacks || !o->keep_secrets)
			continue;
		v->flags |= CV_FILLED | CV_UNKNOWN;
		warn_at(ck, v, "secret %.80s stays as it is: its content has a variable that is not kept", it->key);
	}
	strs_clear(&unknown);
}

int load_checked(struct check *ck, struct cv *root, struct mesh_err *err)
{
	struct str_list unset = { 0 };
	int rc = 0;

	if (!ck->c->opts->raw) {
		fill_secrets(ck, root, &unset);
		rc = interpolate(ck->a, root, &ck->c->opts->env, &unset, err);
	}
	for (size_t i = 0; i < unset.n; i++) {
		CLEAN_FREE char *w = xasprintf("%s: the variable \"%.100s\" is not set, an empty text takes its place",
		                               root->file, unset.v[i]);
		if (!strs_has(&ck->c->warnings, w))
			strs_add(&ck->c->warnings, w);
	}
	strs_clear(&unset);
	return rc < 0 ? rc : schema_check(ck, root, err);
}

static enum dialect dialect_of(const struct loader *l, const struct cv *root)
{
	const char *version = cv_at(root, "version");

	if (l->only_compose || l->trail || *version == '2')
		return DIALECT_COMPOSE;
	return *version ? DIALECT_STACK : DIALECT_EITHER;
}

int load_into(struct loader *l, struct cv *root, struct cv **all, struct mesh_err *err)
{
	struct check *ck = &l->ck;
	struct cv *included = NULL;
	enum env_rules rules = l->only_compose ? AS_BOTH : AS_STACK;

	ck->c->dialect = dialect_of(l, root);
	int rc = load_checked(ck, root, err);
	if (l->trail || *cv_at(root, "version") == '2')
		rules = AS_COMPOSE;
	if (!rc)
		rc = import_included(l, root, &included, err);
	if (!rc)
		rc = import_extended(l, root, included, err);
	/* Compose reads the env files of a project when all its files are merged. */
	if (!rc && (l->trail || !ck->c->opts->as_compose))
		rc = all_env_files(ck, root, rules, err);
	if (!rc)
		rc = externals(ck, root, err);
	if (rc < 0)
		return rc;
	absolute_files(ck, root);
	struct cv *layers[] = { included, root };
	for (size_t i = 0; i < ARRAY_SIZE(layers); i++) {
		if (!*all)
			*all = layers[i];
		else if (layers[i])
			merge_trees(ck, *all, layers[i]);
	}
	return 0;
}

/* A file may extend its own services by its name, and its text may be newer than what is read by that name. */
static void remember_first(struct loader *l, const struct compose_file *f, const struct cv *tree)
{
	const char *slash = strrchr(f->name, '/');

	if (memmem(f->text, f->len, "extends", 7))
		cv_set(l->ck.a, l->trees, clean_path(&l->ck, slash ? slash + 1 : f->name), cv_copy(l->ck.a, tree));
}

static bool names_pwd(const struct compose_file *f)
{
	return memmem(f->text, f->len, "$PWD", strlen("$PWD")) || memmem(f->text, f->len, "${PWD", strlen("${PWD"));
}

int compose_load(struct compose *c, const struct compose_file *files, size_t n, const struct compose_opts *opts,
                 struct mesh_err *err)
{
	struct loader l = { .ck = { c, &c->arena } };

	*c = (struct compose){ .opts = opts };
	c->contents = cv_new(&c->arena, CV_MAP, NULL);
	c->left_out = cv_new(&c->arena, CV_MAP, NULL);
	l.trees = cv_new(&c->arena, CV_MAP, NULL);
	c->literals = cv_new(&c->arena, CV_MAP, NULL);
	CLEAN_FREE struct cv **trees = xcalloc(n + 1, sizeof(*trees));
	for (size_t i = 0; i < n; i++) {
		int rc = load_yaml(&l.ck, &files[i], &trees[i], err);
		if (rc < 0)
			return rc;
		l.only_compose |= only_compose_takes(trees[i]);
		c->names_pwd |= names_pwd(&files[i]);
	}

	if (n)
		remember_first(&l, files, trees[0]);
	for (size_t i = 0; i < n; i++) {
		int rc = load_into(&l, trees[i], &c->root, err);
		if (rc < 0)
			return rc;
	}
	if (!c->root)
		return mesh_fail(err, MESH_E_INVALID, "specify a Compose file (with --compose-file)");
	drop_resets(c->root);
	int rc = externals(&l.ck, c->root, err);
	if (!rc)
		rc = jobs_to_services(&l.ck, c->root, err);
	if (rc < 0)
		return rc;

	profiles(&l.ck, cv_get(c->root, "services"));
	if (!opts->as_compose)
		return 0;
	default_restarts(&l.ck, cv_get(c->root, "services"));
	return all_env_files(&l.ck, c->root, AS_COMPOSE, err);
}

bool compose_is_for_swarm(const struct compose_file *files, size_t n)
{
	bool found = false;

	for (size_t i = 0; i < n && !found; i++) {
		struct compose c = { 0 };
		struct mesh_err err = { 0 };
		struct cv *root = NULL;
		found = !load_yaml(&(struct check){ &c, &c.arena }, &files[i], &root, &err) &&
		        word_matches("3 3.*", cv_at(root, "version"));
		compose_fini(&c);
	}
	return found;
}

void compose_fini(struct compose *c)
{
	strs_clear(&c->warnings);
	strs_clear(&c->grave);
	strs_clear(&c->refusals);
	smap_clear(&c->hidden);
	arena_fini(&c->arena);
	c->root = NULL;
}
