/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads and merges compose files. */
#include "cli/stack/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "base/os/fs.h"
#include "base/text/path.h"
#include "cli/compose/dotenv.h"
#include "cli/core/api.h"
#include "cli/core/text.h"
#include "cli/stack/ship/written.h"
#include "cli/stack/stack.h"

static const char *env_get(void *, const char *name)
{
	return getenv(name);
}

static const char *given_variable(void *, const char *name)
{
	CLEAN_FREE char *whole = xasprintf(STACK_VARIABLE "%s", name);

	return getenv(whole);
}

static int read_nothing(void *, const char *, size_t, struct buf *, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_INVALID,
	                 "the dashboard reads no files: write the values into the stack (content, environment), or "
	                 "deploy it with meshctl");
}

static int read_fd(int fd, size_t max, struct buf *out)
{
	ssize_t n;

	while ((n = read(fd, buf_reserve(out, 65536), 65536)) != 0) {
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		out->len += (size_t)n;
		if (out->len > max)
			return -EFBIG;
	}
	return 0;
}

static int read_path(void *, const char *path, size_t max, struct buf *out, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct stat st;

	if (fd < 0)
		return mesh_fail(err, -errno, "open %.300s", path);
	if (fstat(fd, &st) == 0 && !S_ISREG(st.st_mode)) {
		int rc = mesh_fail(err, MESH_E_INVALID, "open %.300s: not a regular file", path);
		return S_ISDIR(st.st_mode) ? -EISDIR : rc;
	}
	int rc = read_fd(fd, max, out);
	if (rc == -EFBIG)
		return mesh_fail(err, MESH_E_INVALID, "open %.300s: larger than %zu KiB", path, max / 1024);
	return rc < 0 ? mesh_fail(err, rc, "read %.300s", path) : 0;
}

const struct compose_opts stack_files_machine = { .env = { env_get, NULL }, .read = read_path };

static bool has_only_placeholders(const char *path)
{
	CLEAN_DIR DIR *dir = opendir(path);
	bool found = false;

	for (struct dirent *e; dir && (e = readdir(dir));) {
		if (path_is_placeholder(e->d_name))
			found = true;
		else if (!streq(e->d_name, ".") && !streq(e->d_name, ".."))
			return false;
	}
	return found;
}

static bool path_missing(void *, const char *path)
{
	struct stat st;

	return lstat(path, &st) < 0 ? errno == ENOENT : has_only_placeholders(path);
}

void stack_files_fini(struct stack_files *in)
{
	for (size_t i = 0; i < in->files.len; i++) {
		free((char *)in->files.data[i].name);
		free((char *)in->files.data[i].text);
	}
	vec_fini(&in->files);
	compose_fini(&in->compose);
	strs_clear(&in->profiles);
	strs_clear(&in->warnings);
	strs_clear(&in->recalled);
	strs_clear(&in->named.warnings);
	strs_clear(&in->beside.warnings);
	arena_fini(&in->arena);
	json_decref(in->source);
	json_decref(in->replayed);
}

/* ---- variables ----------------------------------------------------------------------------------- */

static const char *dotenv_variable(struct stack_files *in, struct stack_dotenv *d, const char *name)
{
	if (d->fault.code && !d->wanted && !streq(name, "COMPOSE_PROFILES"))
		d->wanted = arena_str(&in->arena, name, strlen(name));
	if (!cv_get(d->variables, name))
		return NULL;
	d->used = true;
	return cv_at(d->variables, name);
}

bool stack_files_is_project(const struct stack_files *in, const char *name)
{
	return in->as_compose && in->stack && streq(name, STACK_PROJECT);
}

static const char *variable(void *arg, const char *name)
{
	struct stack_files *in = arg;
	const char *value = in->env.get(in->env.arg, name);

	if (stack_files_is_project(in, name))
		return in->stack;
	if (value)
		return value;
	if (in->as_compose && streq(name, STACK_PROJECT))
		in->lacks_project = true;
	if (cv_get(in->variables, name))
		return cv_at(in->variables, name);

	value = dotenv_variable(in, &in->named, name);
	if (!value && in->reads_beside)
		value = dotenv_variable(in, &in->beside, name);
	if (value)
		return value;
	if (cv_get(in->beside.variables, name))
		cv_set(&in->arena, in->passed_over, name, cv_get(in->beside.variables, name));

	value = json_string_value(json_object_get(in->remembered, name));
	if (value)
		strs_add_once(&in->recalled, name);
	return value;
}

static int read_variables(struct stack_files *in, const struct compose_opts *from, const char *path, struct cv *map,
                          struct str_list *warnings, struct mesh_err *err)
{
	struct buf text = { 0 };
	int rc = streq(path, "/dev/null") ? 0 : from->read(from->arg, path, ENV_FILE_MAX, &text, err);

	if (!rc)
		rc = dotenv_parse(&in->arena, &text, path, &from->env, map, warnings, err);
	buf_fini(&text);
	return rc;
}

/* The .env beside the first file, as the user would name it. */
static const char *dotenv_name(struct stack_files *in)
{
	const char *first = in->files.data[0].name, *slash = strrchr(first, '/');

	return arena_printf(&in->arena, "%.*s.env", slash ? (int)(slash + 1 - first) : 0, first);
}

static const char *dotenv_advice(struct stack_files *in)
{
	uint32_t more = in->passed_over->n - 1;

	return arena_printf(&in->arena, "%s is not read, but sets %.100s%s: add --env-file %s", dotenv_name(in),
	                    in->passed_over->items[0].key, more ? arena_printf(&in->arena, " and %u more", more) : "",
	                    dotenv_name(in));
}

static bool passes_over(const struct stack_files *in)
{
	return !in->reads_beside && in->passed_over && in->passed_over->n;
}

static bool dotenv_matters(struct stack_files *in)
{
	struct compose other = { 0 };

	if (!passes_over(in))
		return false;
	in->reads_beside = true;
	bool differs = compose_load(&other, in->files.data, in->files.len, &in->recorder.from, NULL) < 0 ||
	               !cv_equal(other.root, in->compose.root);
	in->reads_beside = false;
	compose_fini(&other);
	return differs;
}

/* Adds the advice to an error that a variable of .env may have caused. */
static int with_advice(struct stack_files *in, int rc, struct mesh_err *err)
{
	if (!err || !passes_over(in) || strs_has(&in->compose.warnings, dotenv_advice(in)))
		return rc;
	size_t n = strlen(err->msg);
	snprintf(err->msg + n, sizeof(err->msg) - n, " (%s)", dotenv_advice(in));
	return rc;
}

/* A directory with the name .env is often a virtual environment of Python. */
static void read_dotenv(struct stack_files *in, const struct compose_opts *from, const char *path,
                        struct stack_dotenv *d)
{
	d->variables = cv_new(&in->arena, CV_MAP, NULL);
	int rc = read_variables(in, from, path, d->variables, &d->warnings, &d->fault);
	if (rc == -ENOENT || rc == -EISDIR)
		d->fault = (struct mesh_err){ 0 };
}

/* ---- loading ------------------------------------------------------------------------------------- */

/* An env_file or include may have read the same .env, by its absolute path. */
static void warn_of_beside(struct stack_files *in)
{
	for (size_t i = 0; i < in->beside.warnings.n; i++) {
		const char *text = in->beside.warnings.v[i];
		CLEAN_FREE char *absolute = xasprintf("%s/%s", in->opts.workdir, strstr(text, ".env:") ?: text);
		if (!strs_has(&in->compose.warnings, absolute))
			strs_add(&in->compose.warnings, text);
	}
}

static int load(struct stack_files *in, const struct compose_opts *from, struct mesh_err *err)
{
	in->env = from->env;
	in->as_compose = from->as_compose;
	in->recorder.from = *from;
	in->recorder.from.env = (struct compose_env){ variable, in };
	in->recorder.from.profiles = &in->profiles;
	in->opts = source_record(&in->recorder, in->files.data, in->files.len);
	in->source = in->recorder.record;
	int rc = compose_load(&in->compose, in->files.data, in->files.len, &in->opts, err);
	source_hide(in->source, &in->compose, in->files.data);
	const struct stack_dotenv *faulty = in->named.wanted ? &in->named : &in->beside;
	if (faulty->wanted)
		return mesh_fail(err, MESH_E_INVALID, "cannot look up the variable %.100s: %s", faulty->wanted,
		                 faulty->fault.msg);
	if (rc < 0)
		return with_advice(in, rc, err);

	if (in->read_as)
		jset(in->source, "Options.ReadAs", json_string(in->read_as));
	if (in->named.used)
		strs_add_all(&in->compose.warnings, &in->named.warnings);
	if (in->reads_beside)
		warn_of_beside(in);
	strs_add_all(&in->compose.warnings, &in->warnings);
	if (dotenv_matters(in))
		in->dotenv_advice = dotenv_advice(in);
	return 0;
}

void stack_split_commas(const struct str_list *given, struct str_list *out)
{
	for (size_t i = 0; i < given->n; i++) {
		CLEAN_FREE char *names = xstrdup(given->v[i]);
		char *save = NULL;
		for (char *name = strtok_r(names, ",", &save); name; name = strtok_r(NULL, ",", &save))
			strs_add(out, name);
	}
}

static int add_files(struct stack_files *in, const struct str_list *given, const struct compose_opts *from,
                     struct mesh_err *err)
{
	struct str_list names = { 0 };

	stack_split_commas(given, &names);
	int rc = names.n ? 0 : mesh_fail(err, MESH_E_INVALID, "specify a Compose file (with --compose-file)");
	for (size_t i = 0; i < names.n && !rc; i++) {
		struct buf text = { 0 };
		rc = from->read(from->arg, names.v[i], COMPOSE_MAX_FILE, &text, err);
		struct compose_file f = { .name = xstrdup(streq(names.v[i], "-") ? "stdin" : names.v[i]),
			                  .len = text.len };
		f.text = buf_take_str(&text);
		vec_push(&in->files, f);
	}
	strs_clear(&names);
	return rc;
}

static bool has_path(const struct str_list *paths, const char *path)
{
	for (size_t i = 0; i < paths->n; i++) {
		CLEAN_FREE char *clean = path_clean(paths->v[i]);
		if (streq(clean, path))
			return true;
	}
	return false;
}

static int choose_meaning(struct stack_files *in, const struct stack_names *names, struct compose_opts *opts,
                          struct mesh_err *err)
{
	const char *choice = names->read_as ?: opts->env.get(opts->env.arg, STACK_READ_AS);

	if (!choice || !*choice)
		choice = names->read_as_before;
	if (!choice) {
		opts->as_compose = !compose_is_for_swarm(in->files.data, in->files.len);
		return 0;
	}
	if (!streq(choice, "compose") && !streq(choice, "swarm"))
		return mesh_fail(err, MESH_E_USAGE, "--read-as and " STACK_READ_AS " take compose or swarm");
	opts->as_compose = streq(choice, "compose");
	in->read_as = opts->as_compose ? "compose" : "swarm";
	return 0;
}

static int load_named(struct stack_files *in, const struct stack_names *names, const struct compose_opts *from,
                      struct mesh_err *err)
{
	struct compose_opts opts = *from, with_dotenv = *from;
	int rc = choose_meaning(in, names, &opts, err);

	if (rc < 0)
		return rc;
	stack_split_commas(names->profiles, &in->profiles);
	if (names->dotenv && !has_path(names->env_files, names->dotenv))
		read_dotenv(in, from, names->dotenv, &in->named);

	in->env = from->env;
	in->variables = cv_new(&in->arena, CV_MAP, NULL);
	with_dotenv.env = (struct compose_env){ variable, in };
	for (size_t i = 0; i < names->env_files->n; i++) {
		const char *path = names->env_files->v[i];
		rc = read_variables(in, &with_dotenv, path, in->variables, &in->warnings, err);
		if (rc < 0)
			return rc;
		if (in->named.wanted)
			return mesh_fail(err, MESH_E_INVALID, "cannot look up a variable for %.100s: %s", path,
			                 in->named.fault.msg);
	}

	CLEAN_FREE char *beside = path_clean(dotenv_name(in));
	if (!names->env_files->n && !from->no_folder && !streq(beside, names->dotenv)) {
		read_dotenv(in, from, dotenv_name(in), &in->beside);
		in->passed_over = cv_new(&in->arena, CV_MAP, NULL);
	}
	in->reads_beside = opts.as_compose;
	in->remembered = names->remembered;
	return load(in, &opts, err);
}

int stack_files_read(struct stack_files *in, const struct stack_names *names, const struct compose_opts *from,
                     struct mesh_err *err)
{
	int rc = add_files(in, names->files, from, err);

	return rc < 0 ? rc : load_named(in, names, from, err);
}

static int read_argument(void *arg, const char *name, size_t max, struct buf *out, struct mesh_err *err)
{
	if (!streq(name, "-"))
		return read_path(arg, name, max, out, err);
	int rc = read_fd(0, max, out);
	if (rc == -EFBIG)
		return mesh_fail(err, MESH_E_INVALID, "the stack file is larger than %zu MiB", max >> 20);
	return rc < 0 ? mesh_fail(err, rc, "standard input") : 0;
}

static int find_workdir(struct stack_files *in, struct mesh_err *err)
{
	const char *first = in->files.data[0].name, *slash = strrchr(first, '/');
	CLEAN_FREE char *dir = slash ? xstrndup(first, (size_t)(slash + 1 - first)) : xstrdup(".");

	return realpath(dir, in->workdir) ? 0 : mesh_fail(err, -errno, "%.300s", dir);
}

int stack_files_load(struct stack_files *in, const struct stack_names *names, bool raw, struct mesh_err *err)
{
	const struct compose_opts arguments = { .read = read_argument };
	const struct compose_opts isolated = {
		.env = { given_variable, NULL }, .read = read_nothing, .raw = raw, .no_folder = true
	};
	const struct compose_opts machine = {
		.env = { env_get, NULL },
		.read = read_path,
		.missing = path_missing,
		.ship = in->ship,
		.arg = in->ship_arg,
		.workdir = in->workdir,
		.home = getenv("HOME"),
		.raw = raw,
	};
	int rc = add_files(in, names->files, &arguments, err);

	if (!rc)
		rc = find_workdir(in, err);
	if (rc < 0)
		return rc;
	return load_named(in, names, getenv(STACK_ISOLATED) ? &isolated : &machine, err);
}

int stack_files_replay(struct stack_files *in, const json_t *source, struct mesh_err *err)
{
	static const char *const kept[] = { "Options.EnvFiles", "Options.Files", "Options.FilesFound",
		                            "Options.Environment", "Options.ReadAs" };

	in->replayed = json_deep_copy(source);
	EACH(one, jo(source, "Files")) {
		struct compose_file f = { xstrdup(js(one, "Name")), xstrdup(js(one, "Text")), strlen(js(one, "Text")) };
		vec_push(&in->files, f);
	}
	EACH(one, jo(source, "Options.Profiles"))
		strs_add(&in->profiles, json_string_value(one) ?: "");

	/* Only a deploy can give a stack the meaning of Compose, because it asks first. */
	struct compose_opts from = source_replay(in->replayed);
	if (!jo(source, "Options.ReadAs") && compose_is_for_swarm(in->files.data, in->files.len))
		from.as_compose = false;
	int rc = load(in, &from, err);

	for (size_t i = 0; i < ARRAY_SIZE(kept); i++)
		if (jo(source, kept[i]))
			jset(in->source, kept[i], json_deep_copy(jo(source, kept[i])));
	return rc;
}

/* The stack's services, which are listed when the plan first asks for one. */
struct deployed {
	struct cli *c;
	const char *stack;
	json_t *services;
	json_t *about; /* This is the answer about the stack itself. */
	char *written;
	int rc;
	struct mesh_err err;
};

static const json_t *deployed_service(void *arg, const char *name)
{
	struct deployed *d = arg;

	if (!d->services && !d->rc) {
		CLEAN_FREE char *label = xasprintf(STACK_LABEL "=%s", d->stack);
		CLEAN_FREE char *filter = api_filter1("label", label);
		d->rc = api_get(d->c, &d->services, &d->err, "/services?status=true&filters=%s", filter);
	}
	EACH(one, d->services)
		if (streq(js(one, "Spec.Name"), name))
			return one;
	return NULL;
}

/* Docker's engine lacks the route. */
static bool keeps_folders(void *arg)
{
	struct deployed *d = arg;
	CLEAN_FREE char *name = url_dup(d->stack);
	struct mesh_err err = { 0 };

	if (d->about)
		return jb(d->about, "KeepsFolders");

	int rc = api_get(d->c, &d->about, &err, "/_mesh/stacks/%s", name);
	if (rc && rc != MESH_E_NOT_FOUND && !d->rc) {
		d->rc = rc;
		d->err = err;
	}
	if (!d->about)
		d->about = json_object();
	return jb(d->about, "KeepsFolders");
}

static bool keeps_files(void *arg)
{
	const struct deployed *d = arg;
	return keeps_folders(arg) && jb(d->about, "KeepsFiles");
}

/* A user who may only read gets no answer, and cannot deploy either. */
static json_t *folders(void *arg, json_t *question)
{
	struct deployed *d = arg;
	JSON_CLEAN answer = NULL;
	struct mesh_err err = { 0 };

	int rc = api_post(d->c, question, &answer, &err, "/_mesh/folders");
	if (rc && rc != MESH_E_FORBIDDEN && !d->rc) {
		d->rc = rc;
		d->err = err;
	}
	return json_incref(jo(answer, "Mounts"));
}

static const char *written(void *arg, const json_t *service, const char *target)
{
	struct deployed *d = arg;

	free(d->written);
	d->written = written_file(d->c, service, target);
	return d->written;
}

int stack_files_compare(struct cli *c, struct stack_files *in, const char *stack, json_t **plan, struct mesh_err *err)
{
	struct deployed d = { .c = c, .stack = stack };

	in->compose.deployed = c ? deployed_service : NULL;
	in->compose.keeps_folders = c ? keeps_folders : NULL;
	in->compose.keeps_files = c ? keeps_files : NULL;
	in->compose.written = c ? written : NULL;
	in->compose.folders = c ? folders : NULL;
	in->compose.deployed_arg = &d;
	int rc = compose_plan(&in->compose, stack, plan, err);
	in->compose.deployed = NULL;
	in->compose.keeps_folders = NULL;
	in->compose.keeps_files = NULL;
	in->compose.written = NULL;
	in->compose.folders = NULL;
	in->compose.deployed_arg = NULL;
	json_decref(d.services);
	json_decref(d.about);
	free(d.written);
	if (rc < 0)
		return with_advice(in, rc, err);
	if (d.rc < 0 && err)
		*err = d.err;
	return d.rc;
}

static int try_plan(struct deployed *d, const struct stack_files *in, const struct compose_opts *opts, json_t **plan)
{
	struct compose trial = { 0 };
	struct mesh_err err = { 0 };
	int rc = compose_load(&trial, in->files.data, in->files.len, opts, &err);

	trial.deployed = deployed_service;
	trial.deployed_arg = d;
	json_decref(TAKE(*plan));
	if (!rc)
		rc = compose_plan(&trial, d->stack, plan, &err);
	compose_fini(&trial);
	return rc;
}

int stack_files_try(struct cli *c, struct stack_files *in, const char *stack, bool as_compose, json_t **plan)
{
	struct deployed d = { .c = c, .stack = stack };
	struct compose_opts opts = in->recorder.from;
	struct str_list recalled = in->recalled;
	bool reads_beside = in->reads_beside;

	opts.as_compose = as_compose;
	opts.ship = NULL;
	in->recalled = (struct str_list){ 0 };
	in->reads_beside = as_compose;
	in->as_compose = as_compose;
	int rc = try_plan(&d, in, &opts, plan);
	if (rc < 0 && !as_compose) { /* The files may need a variable of .env. */
		in->reads_beside = true;
		rc = try_plan(&d, in, &opts, plan);
	}

	strs_clear(&in->recalled);
	in->recalled = recalled;
	in->reads_beside = reads_beside;
	in->as_compose = in->opts.as_compose;
	json_decref(d.services);
	return rc;
}

int stack_files_plan(struct cli *c, struct stack_files *in, const char *stack, json_t **plan, struct mesh_err *err)
{
	const struct str_list *refusals = &in->compose.refusals;
	int rc = stack_files_compare(c, in, stack, plan, err);
	if (rc || !refusals->n)
		return rc;

	/* An error has room for one. */
	for (size_t i = 0; i + 1 < refusals->n; i++)
		fprintf(stderr, "%s\n", refusals->v[i]);
	return mesh_fail(err, MESH_E_INVALID, "%s", refusals->v[refusals->n - 1]);
}

void stack_print_warnings(struct compose *compose)
{
	for (size_t i = 0; i < compose->warnings.n; i++)
		fprintf(stderr, "warning: %s\n", compose->warnings.v[i]);
	strs_clear(&compose->warnings);
	fflush(stderr);
}
