/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/remembered.h"

#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "cli/core/api.h"
#include "cli/stack/files.h"
#include "cli/stack/release/objects.h"

void remembered_fini(struct remembered *r)
{
	inputs_fini(&r->inputs);
	json_decref(r->source);
	json_decref(r->trusted);
	json_decref(r->variables);
}

struct stack_names remembered_names(const struct remembered *r)
{
	struct stack_names names = inputs_names(&r->inputs);

	names.read_as_before = json_string_value(jo(r->source, "Options.ReadAs"));
	names.remembered = r->variables;
	return names;
}

/* ---- recording ---- */

/* Returns the way from a folder to a path. Both are absolute and clean. */
static char *relative_path(const char *folder, const char *path)
{
	CLEAN_FREE char *above = xstrdup(folder);
	struct buf way = { 0 };

	for (; strlen(above) > 1 && !path_below(path, above); *strrchr(above, '/') = '\0')
		buf_puts(&way, "../");
	buf_puts(&way, (strlen(above) > 1 ? path_below(path, above) : path) + 1);
	return buf_take_str(&way);
}

/* A file of the project is recorded relative to the stack file, so that another checkout uses its own. */
static char *recorded_path(const char *folder, const char *given)
{
	CLEAN_FREE char *copy = xstrdup(given);
	CLEAN_FREE char *dir = realpath(dirname(copy), NULL);
	const char *slash = strrchr(given, '/');
	CLEAN_FREE char *joined = xasprintf("%s/%s", dir ?: "", slash ? slash + 1 : given);
	CLEAN_FREE char *path = path_clean(joined);

	if (*given == '/' && !path_below(path, folder))
		return xstrdup(given);
	return relative_path(folder, path);
}

static json_t *recorded_paths(const json_t *source, const struct str_list *given)
{
	json_t *paths = json_array();

	for (size_t i = 0; i < given->n; i++) {
		CLEAN_FREE char *path = recorded_path(js(source, "Folder"), given->v[i]);
		json_array_append_new(paths, json_string(path));
	}
	return paths;
}

static void record_variables(const struct remembered *r, const struct stack_files *in)
{
	json_t *names = json_array(), *value;
	const char *name;

	json_object_foreach(jo(in->source, "Variables"), name, value) {
		if (stack_files_is_project(in, name))
			continue;
		if (in->env.get(in->env.arg, name) || strs_has(&in->recalled, name))
			json_array_append_new(names, json_string(name));
	}
	jset(in->source, "Options.Environment", names);

	for (size_t i = 0; i < in->recalled.n; i++)
		fprintf(stderr, "note: using the value of %1$s that release %2$lld had. To end that: --forget %1$s\n",
		        in->recalled.v[i], r->release);
}

/* Has the owner named other env files than the release had, and does one of them set the variable? */
static bool is_named_anew(const struct remembered *r, const struct stack_files *in, const char *name)
{
	return r->names_env_files && cv_get(in->variables, name) &&
	       !json_equal(jo(in->source, "Options.EnvFiles"), jo(r->source, "Options.EnvFiles"));
}

/* The message has no values, which may be secret. */
static int check_replaced(const struct remembered *r, const struct stack_files *in, struct mesh_err *err)
{
	CLEAN_BUF struct buf flags = { 0 };
	const char *name;
	json_t *value;

	json_object_foreach(jo(in->source, "Variables"), name, value) {
		const json_t *before = json_object_get(r->variables, name);
		if (!before || json_equal(before, value) || in->env.get(in->env.arg, name))
			continue;
		if (stack_files_is_project(in, name)) /* meaning_confirm has asked about it. */
			continue;
		if (is_named_anew(r, in, name)) {
			fprintf(stderr,
			        "note: release %lld had %s from the environment. It now comes from --env-file\n",
			        r->release, name);
			continue;
		}
		fprintf(stderr, "release %lld had %s from the environment, and %s has another value\n", r->release,
		        name, cv_get(in->variables, name) ? "an env file" : ".env");
		buf_printf(&flags, " --forget %s", name);
	}
	if (!flags.len)
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "nothing has changed. Set each such variable again, or take the file's value:%s",
	                 buf_str(&flags));
}

int remembered_record(const struct remembered *r, const struct stack_files *in, struct mesh_err *err)
{
	if (r->inputs.env_files.n)
		jset(in->source, "Options.EnvFiles", recorded_paths(in->source, &r->inputs.env_files));
	jset(in->source, "Options.Files", recorded_paths(in->source, &r->inputs.files));
	/* The next search would not know the env files, which may have COMPOSE_FILE. */
	if (r->inputs.searched && !r->inputs.env_files.n)
		jset(in->source, "Options.FilesFound", json_true());
	record_variables(r, in);
	return check_replaced(r, in, err);
}

/* ---- undone releases ---- */

/* A rollback copies the source of its target. If that has none, the releases in between must not stand in for it. */
static void drop_undone(json_t *releases)
{
	for (size_t i = 0; i < json_array_size(releases); i++) {
		const json_t *one = json_array_get(releases, i);
		if (jb(one, "HasSource"))
			return;

		long long target = ji(one, "RollbackOf");
		while (target > 0 && ji(json_array_get(releases, i + 1), "Number") > target)
			json_array_remove(releases, i + 1);
	}
}

/* Returns the stack with those of its releases that may give inputs, newest first. */
static int fetch_stack(struct cli *c, const char *name, json_t **about, struct mesh_err *err)
{
	int rc = api_get(c, about, err, "/_mesh/stacks/%s", name);

	drop_undone(jo(*about, "Releases"));
	return rc;
}

/* ---- recalling ---- */

static int fetch_sources(struct cli *c, const char *name, const json_t *about, struct remembered *out,
                         struct mesh_err *err)
{
	EACH(one, jo(about, "Releases")) {
		if (!jb(one, "HasSource") || (out->by_key && jb(one, "Limited")))
			continue;

		JSON_CLEAN source = NULL;
		long long number = ji(one, "Number");
		int rc = api_get(c, &source, err, "/_mesh/stacks/%s/source?release=%lld", name, number);
		if (rc)
			return rc;

		bool limited = source_is_limited(source, one);
		if (!out->source) {
			out->source = TAKE(source);
			out->release = number;
			out->by_key = limited && !jb(about, "Limited");
		} else if (!limited) {
			out->trusted = TAKE(source);
		}
		if (!out->by_key || out->trusted)
			break;
	}
	return 0;
}

int remembered_fetch(struct cli *c, const char *stack, struct remembered *out, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(stack);
	JSON_CLEAN about = NULL;
	int rc = fetch_stack(c, name, &about, err);

	if (!rc)
		rc = fetch_sources(c, name, about, out, err);
	if (rc != MESH_E_FORBIDDEN && !stack_route_missing(c, rc))
		return rc;
	*err = (struct mesh_err){ 0 };
	return 0;
}

/* Returns the length of the path up to its last slash, with that slash. */
static size_t folder_length(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? (size_t)(slash + 1 - path) : 0;
}

/* Returns a recorded path as it is reached from the current directory. */
static char *local_path(const struct remembered *r, const char *recorded)
{
	const char *first = r->inputs.files.v[0];

	if (*recorded == '/')
		return xstrdup(recorded);
	return xasprintf("%.*s%s", (int)folder_length(first), first, recorded);
}

static bool has_file(const struct str_list *paths, const char *path)
{
	struct stat wanted, other;

	if (stat(path, &wanted))
		return strs_has(paths, path);
	for (size_t i = 0; i < paths->n; i++)
		if (!stat(paths->v[i], &other) && other.st_dev == wanted.st_dev && other.st_ino == wanted.st_ino)
			return true;
	return false;
}

static void print_note(const struct remembered *r, const char *flag, const struct str_list *values, const char *end)
{
	CLEAN_BUF struct buf flags = { 0 };

	for (size_t i = 0; i < values->n; i++)
		buf_printf(&flags, " %s %s", flag, values->v[i]);
	if (flags.len)
		fprintf(stderr, "note: using%s, as release %lld did. To end that: %s\n", buf_str(&flags), r->release,
		        end);
}

/* ---- recalling the stack files ---- */

static const char *first_name(const struct remembered *r)
{
	return js(json_array_get(jo(r->source, "Files"), 0), "Name");
}

/* The files of the release after its first. A record without Options.Files has their names as they were typed. */
static void later_files(struct cli *c, const struct remembered *r, struct str_list *out)
{
	const json_t *files = jo(r->source, "Files");
	size_t prefix = folder_length(first_name(r));

	for (size_t i = 1; i < json_array_size(files); i++) {
		const char *name = js(json_array_get(files, i), "Name");
		const char *recorded = json_string_value(json_array_get(jo(r->source, "Options.Files"), i));
		if (!strncmp(name, first_name(r), prefix))
			name += prefix;
		CLEAN_FREE char *path = local_path(r, recorded ?: name);
		if (!has_file(flag_list(c, "forget"), path))
			strs_add(out, path);
	}
}

/* A search could find other files than the owner has named, such as the override file for development. */
static int recall_first_file(struct remembered *r, struct mesh_err *err)
{
	bool was_named = *js(r->source, "Folder") && !jb(r->source, "Options.NoFolder") &&
	                 !jb(r->source, "Options.FilesFound") && !streq(first_name(r), "stdin");

	if (!was_named)
		return inputs_find_here(&r->inputs, err);
	CLEAN_FREE char *path = inputs_find_above(first_name(r));
	if (!path)
		return mesh_fail(
			err, MESH_E_NOT_FOUND,
			"release %lld was deployed with -c %.200s, which is missing here. Name the file with -c",
			r->release, first_name(r));
	strs_add(&r->inputs.files, path);
	return 0;
}

/* Does the deploy name the first file of the release, and none that the release did not have? */
static bool names_a_part(const struct remembered *r, const struct str_list *later)
{
	const struct str_list *given = &r->inputs.files;

	if (strs_has(given, "-")) /* Standard input may have any of the files. */
		return false;
	for (size_t i = 1; i < given->n; i++)
		if (!has_file(later, given->v[i]))
			return false;
	return streq(given->v[0] + folder_length(given->v[0]), first_name(r) + folder_length(first_name(r)));
}

/* Among other files, the place of one that is left out is not known. One that is gone has been replaced by them. */
static int check_left_out(const struct remembered *r, const char *path, bool is_part, struct mesh_err *err)
{
	/* Standard input has no folder in which the file could be missed. */
	bool only_piped = r->inputs.files.n == 1 && streq(r->inputs.files.v[0], "-");
	bool is_here = only_piped || !access(path, F_OK);

	if (is_part == is_here)
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "release %lld was deployed with -c %.200s, which %s. Name the file with -c, or go on without "
	                 "it: --forget %.200s",
	                 r->release, path, is_here ? "this deploy leaves out" : "is missing here", path);
}

static int recall_later_files(struct cli *c, struct remembered *r, bool *added, struct mesh_err *err)
{
	struct str_list *files = &r->inputs.files;
	CLEAN_STRS struct str_list later = { 0 };

	later_files(c, r, &later);
	bool is_part = names_a_part(r, &later);
	for (size_t i = 0; i < later.n; i++) {
		if (has_file(files, later.v[i]))
			continue;
		int rc = check_left_out(r, later.v[i], is_part, err);
		if (rc)
			return rc;
		*added = is_part;
	}
	if (!*added)
		return 0;

	CLEAN_FREE char *first = xstrdup(files->v[0]);
	strs_clear(files);
	strs_add(files, first);
	strs_add_all(files, &later);
	r->inputs.searched = false;
	return 0;
}

static int recall_files(struct cli *c, struct remembered *r, struct mesh_err *err)
{
	const struct str_list *files = &r->inputs.files;
	bool given = files->n, added = false;
	int rc = given ? 0 : recall_first_file(r, err);

	if (!rc)
		rc = recall_later_files(c, r, &added, err);
	if (rc)
		return rc;

	if (r->inputs.searched) {
		CLEAN_BUF struct buf names = { 0 };
		strs_put(&names, files, " and ");
		fprintf(stderr, "note: using %s\n", buf_str(&names));
	} else if (added || !given) {
		print_note(r, "-c", files, files->n > 1 ? "--forget FILE" : "-c FILE");
	}
	return 0;
}

/* ---- recalling the rest ---- */

static int recall_env_files(struct cli *c, struct remembered *r, struct mesh_err *err)
{
	struct str_list *files = &r->inputs.env_files;

	EACH(recorded, jo(r->source, "Options.EnvFiles")) {
		CLEAN_FREE char *path = local_path(r, js(recorded, ""));
		if (has_file(flag_list(c, "forget"), path))
			continue;
		if (access(path, F_OK))
			return mesh_fail(
				err, MESH_E_NOT_FOUND,
				"release %lld was deployed with --env-file %.200s, which is missing here. Name "
				"the file with --env-file, or go on without it: --env-file /dev/null",
				r->release, path);
		strs_add(files, path);
	}

	CLEAN_FREE char *dotenv = local_path(r, ".env");
	if (files->n != 1 || !streq(files->v[0], "/dev/null"))
		print_note(r, "--env-file", files, "--env-file /dev/null");
	else if (!access(dotenv, F_OK))
		print_note(r, "--env-file", files, "--forget /dev/null");
	return 0;
}

static void recall_profiles(struct remembered *r)
{
	EACH(profile, jo(r->source, "Options.Profiles"))
		strs_add(&r->inputs.profiles, js(profile, ""));
	print_note(r, "--profile", &r->inputs.profiles, "--profile ''");
}

/* A record without the list and without env files has all its variables from the environment. */
static json_t *environment_of(const json_t *source)
{
	const json_t *listed = jo(source, "Options.Environment");
	json_t *variables = json_object(), *value;
	const char *name;

	json_object_foreach(jo(source, "Variables"), name, value) {
		bool of_environment = listed ? list_find(listed, "", name) != NULL : !jo(source, "Options.EnvFiles");
		if (of_environment && json_is_string(value))
			json_object_set(variables, name, value);
	}
	return variables;
}

/* A variable that a key has dropped is among them, so that remembered_check_variables learns whether the files use it. */
static void recall_variables(struct cli *c, struct remembered *r)
{
	const struct str_list *forgotten = flag_list(c, "forget");
	JSON_CLEAN trusted = environment_of(r->trusted);

	r->variables = environment_of(r->source);
	json_object_update_missing(r->variables, trusted);
	for (size_t i = 0; i < forgotten->n; i++)
		json_object_del(r->variables, forgotten->v[i]);
}

/* ---- what a key has chosen ---- */

/* A key must choose neither which of an administrator's files are read, nor the values in fields that it cannot change. */
static int refuse_chosen(const struct remembered *r, const struct str_list *inputs, struct mesh_err *err)
{
	if (!inputs->n)
		return 0;

	for (size_t i = 0; i < inputs->n; i++)
		fprintf(stderr, "not taken from release %lld: %s\n", r->release, inputs->v[i]);
	return mesh_fail(err, MESH_E_INVALID,
	                 "release %lld has its inputs from the stack's key or a push, and no administrator's release "
	                 "confirms those above. Nothing has changed: give them yourself, and deploy again",
	                 r->release);
}

/* An empty list means the same as none. */
static bool key_changed(const struct remembered *r, const char *option)
{
	const json_t *a = jo(r->source, option), *b = jo(r->trusted, option);
	bool a_is_empty = !a || (json_is_array(a) && !json_array_size(a));
	bool b_is_empty = !b || (json_is_array(b) && !json_array_size(b));

	return r->by_key && !(a_is_empty && b_is_empty) && !json_equal(a, b);
}

bool remembered_key_chose_meaning(const struct remembered *r)
{
	return key_changed(r, "Options.ReadAs");
}

static bool key_changed_files(const struct remembered *r)
{
	const json_t *files = jo(r->source, "Files"), *trusted = jo(r->trusted, "Files");

	if (json_array_size(files) != json_array_size(trusted) ||
	    !*js(r->source, "Folder") != !*js(r->trusted, "Folder"))
		return true;
	for (size_t i = 0; i < json_array_size(files); i++)
		if (!streq(js(json_array_get(files, i), "Name"), js(json_array_get(trusted, i), "Name")))
			return true;
	return key_changed(r, "Options.Files") || key_changed(r, "Options.FilesFound") ||
	       key_changed(r, "Options.NoFolder");
}

static void list_chosen_files(struct cli *c, const struct remembered *r, struct str_list *out)
{
	const struct remembered trusted = { .source = r->trusted, .inputs = r->inputs };
	CLEAN_STRS struct str_list later = { 0 };

	if (!key_changed_files(r))
		return;
	if (!r->inputs.files.n) {
		strs_add(out, "the stack files. Name each with -c");
		return;
	}

	later_files(c, r, &later);
	later_files(c, &trusted, &later);
	for (size_t i = 0; i < later.n; i++) {
		CLEAN_FREE char *text =
			xasprintf("the file %.200s. Name it with -c, or with --forget to go on without it", later.v[i]);
		if (!has_file(&r->inputs.files, later.v[i]))
			strs_add_once(out, text);
	}
}

static int check_flags(struct cli *c, const struct remembered *r, struct mesh_err *err)
{
	CLEAN_STRS struct str_list chosen = { 0 };

	if (getenv(STACK_ISOLATED)) {
		if (remembered_key_chose_meaning(r) && !r->inputs.read_as &&
		    streq(getenv(STACK_VARIABLE STACK_READ_AS), ""))
			strs_add(&chosen,
			         "the meaning of the file. Set the variable " STACK_READ_AS " to compose or swarm");
		return refuse_chosen(r, &chosen, err);
	}

	list_chosen_files(c, r, &chosen);
	if (key_changed(r, "Options.EnvFiles") && !r->inputs.env_files.n)
		strs_add(&chosen, "the env files. Name each with --env-file, or none with --env-file /dev/null");
	if (key_changed(r, "Options.Profiles") && !flag_given(c, "profile") && !getenv("COMPOSE_PROFILES"))
		strs_add(&chosen, "the profiles. Name each with --profile, or none with --profile ''");
	if (!jo(r->source, "Options.Shipped") != !jo(r->trusted, "Options.Shipped") && !flag_given(c, "with-files"))
		strs_add(&chosen, "whether mounted files are sent. Add --with-files or --with-files=false");
	if (remembered_key_chose_meaning(r) && !r->inputs.read_as && streq(getenv(STACK_READ_AS), ""))
		strs_add(&chosen, "the meaning of the files. Add --read-as compose or --read-as swarm");
	return refuse_chosen(r, &chosen, err);
}

int remembered_check_variables(const struct remembered *r, const struct stack_files *in, struct mesh_err *err)
{
	JSON_CLEAN of_key = environment_of(r->source);
	JSON_CLEAN trusted = environment_of(r->trusted);
	CLEAN_STRS struct str_list chosen = { 0 };

	for (size_t i = 0; r->by_key && i < in->recalled.n; i++) {
		const char *name = in->recalled.v[i];
		if (!json_equal(json_object_get(of_key, name), json_object_get(trusted, name)))
			strs_addf(&chosen, "the variable %s. Set it, or go on without it: --forget %s", name, name);
	}
	return refuse_chosen(r, &chosen, err);
}

/* ---- choosing ---- */

int remembered_choose(struct cli *c, struct remembered *r, struct mesh_err *err)
{
	inputs_read_flags(c, &r->inputs);
	r->with_files = flag_bool(c, "with-files");
	int rc = r->by_key ? check_flags(c, r, err) : 0;
	if (rc || getenv(STACK_ISOLATED))
		return rc;

	rc = recall_files(c, r, err);
	if (rc)
		return rc;
	if (!flag_given(c, "with-files") && jo(r->source, "Options.Shipped")) {
		r->with_files = true;
		fprintf(stderr, "note: using --with-files, as release %lld did. To end that: --with-files=false\n",
		        r->release);
	}
	if (!flag_given(c, "profile") && !getenv("COMPOSE_PROFILES"))
		recall_profiles(r);
	if (!r->inputs.read_as && !getenv(STACK_READ_AS) && streq(js(r->source, "Options.ReadAs"), "swarm"))
		fprintf(stderr, "note: using --read-as swarm, as release %lld did. To end that: --read-as compose\n",
		        r->release);
	recall_variables(c, r);

	r->names_env_files = r->inputs.env_files.n;
	if (!r->names_env_files)
		rc = recall_env_files(c, r, err);
	inputs_add_dotenv(&r->inputs, &stack_files_machine);
	return rc;
}
