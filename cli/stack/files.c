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
	if (fstat(fd, &st) == 0 && !S_ISREG(st.st_mode))
		return mesh_fail(err, MESH_E_INVALID, "open %.300s: not a regular file", path);
	int rc = read_fd(fd, max, out);
	if (rc == -EFBIG)
		return mesh_fail(err, MESH_E_INVALID, "open %.300s: larger than %zu KiB", path, max / 1024);
	return rc < 0 ? mesh_fail(err, rc, "read %.300s", path) : 0;
}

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
	strs_clear(&in->dotenv.warnings);
	arena_fini(&in->arena);
	json_decref(in->source);
	json_decref(in->replayed);
}

/* ---- variables ----------------------------------------------------------------------------------- */

static const char *variable(void *arg, const char *name)
{
	struct stack_files *in = arg;
	const char *value = in->env.get(in->env.arg, name);

	if (value)
		return value;
	if (cv_get(in->variables, name))
		return cv_at(in->variables, name);

	if (in->dotenv.fault.code && !in->dotenv.wanted && !streq(name, "COMPOSE_PROFILES"))
		in->dotenv.wanted = arena_str(&in->arena, name, strlen(name));
	if (cv_get(in->dotenv.variables, name)) {
		in->dotenv.used = true;
		return cv_at(in->dotenv.variables, name);
	}

	if (cv_get(in->unread, name))
		cv_set(&in->arena, in->passed_over, name, cv_get(in->unread, name));
	return NULL;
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

static bool dotenv_matters(struct stack_files *in)
{
	struct compose other = { 0 };

	if (!in->passed_over || !in->passed_over->n)
		return false;
	in->variables = in->unread;
	bool differs = compose_load(&other, in->files.data, in->files.len, &in->recorder.from, NULL) < 0 ||
	               !cv_equal(other.root, in->compose.root);
	in->variables = NULL;
	compose_fini(&other);
	return differs;
}

/* Adds the advice to an error that a variable of .env may have caused. */
static int with_advice(struct stack_files *in, int rc, struct mesh_err *err)
{
	if (!err || !in->passed_over || !in->passed_over->n || strs_has(&in->compose.warnings, dotenv_advice(in)))
		return rc;
	size_t n = strlen(err->msg);
	snprintf(err->msg + n, sizeof(err->msg) - n, " (%s)", dotenv_advice(in));
	return rc;
}

/* ---- loading ------------------------------------------------------------------------------------- */

static int load(struct stack_files *in, const struct compose_opts *from, struct mesh_err *err)
{
	in->env = from->env;
	in->recorder.from = *from;
	in->recorder.from.env = (struct compose_env){ variable, in };
	in->recorder.from.profiles = &in->profiles;
	in->opts = source_record(&in->recorder, in->files.data, in->files.len);
	in->source = in->recorder.record;
	int rc = compose_load(&in->compose, in->files.data, in->files.len, &in->opts, err);
	if (in->dotenv.wanted)
		return mesh_fail(err, MESH_E_INVALID, "cannot look up the variable %.100s: %s", in->dotenv.wanted,
		                 in->dotenv.fault.msg);
	if (rc < 0)
		return with_advice(in, rc, err);

	if (in->dotenv.used)
		strs_add_all(&in->compose.warnings, &in->dotenv.warnings);
	strs_add_all(&in->compose.warnings, &in->warnings);
	if (dotenv_matters(in))
		strs_add(&in->compose.warnings, dotenv_advice(in));
	return 0;
}

/* Accepts "-c a -c b" and "-c a,b". */
static void split_commas(const struct str_list *given, struct str_list *out)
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

	split_commas(given, &names);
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

static int load_named(struct stack_files *in, const struct stack_names *names, const struct compose_opts *from,
                      struct mesh_err *err)
{
	struct cv *map = cv_new(&in->arena, CV_MAP, NULL);
	struct compose_opts with_dotenv = *from;

	split_commas(names->profiles, &in->profiles);
	if (names->dotenv && !has_path(names->env_files, names->dotenv)) {
		/* The file may be only for a mount, in a program's own syntax. A fault counts when a variable is wanted. */
		in->dotenv.variables = cv_new(&in->arena, CV_MAP, NULL);
		(void)read_variables(in, from, names->dotenv, in->dotenv.variables, &in->dotenv.warnings,
		                     &in->dotenv.fault);
	}

	in->env = from->env;
	with_dotenv.env = (struct compose_env){ variable, in };
	for (size_t i = 0; i < names->env_files->n; i++) {
		const char *path = names->env_files->v[i];
		in->variables = map;
		int rc = read_variables(in, &with_dotenv, path, map, &in->warnings, err);
		if (rc < 0)
			return rc;
		if (in->dotenv.wanted)
			return mesh_fail(err, MESH_E_INVALID, "cannot look up a variable for %.100s: %s", path,
			                 in->dotenv.fault.msg);
	}

	if (!in->variables) {
		/* A fault in a file that nobody named stops no deploy. */
		(void)read_variables(in, from, dotenv_name(in), map, NULL, NULL);
		in->unread = map;
		in->passed_over = cv_new(&in->arena, CV_MAP, NULL);
	}
	return load(in, from, err);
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

int stack_files_load(struct cli *c, struct stack_files *in, bool raw, struct mesh_err *err)
{
	const struct stack_names names = { flag_list(c, "compose-file"), in->env_files ?: flag_list(c, "env-file"),
		                           flag_list(c, "profile") };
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
	int rc = add_files(in, names.files, &arguments, err);

	if (!rc)
		rc = find_workdir(in, err);
	return rc < 0 ? rc : load_named(in, &names, getenv(STACK_ISOLATED) ? &isolated : &machine, err);
}

int stack_files_replay(struct stack_files *in, const json_t *source, struct mesh_err *err)
{
	in->replayed = json_deep_copy(source);
	EACH(one, jo(source, "Files")) {
		struct compose_file f = { xstrdup(js(one, "Name")), xstrdup(js(one, "Text")), strlen(js(one, "Text")) };
		vec_push(&in->files, f);
	}
	EACH(one, jo(source, "Options.Profiles"))
		strs_add(&in->profiles, json_string_value(one) ?: "");
	const struct compose_opts from = source_replay(in->replayed);
	int rc = load(in, &from, err);
	if (jo(source, "Options.EnvFiles"))
		jset(in->source, "Options.EnvFiles", json_deep_copy(jo(source, "Options.EnvFiles")));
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
