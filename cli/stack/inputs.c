/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/inputs.h"

#include <errno.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "base/text/text.h"
#include "cli/compose/dotenv.h"
#include "cli/core/text.h"
#include "cli/core/units.h"

/* Compose takes the first of each list that exists. */
static const char *const main_names[] = { "compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml",
	                                  NULL };
static const char *const override_names[] = { "compose.override.yml", "compose.override.yaml",
	                                      "docker-compose.override.yml", "docker-compose.override.yaml", NULL };

void inputs_fini(struct stack_inputs *inputs)
{
	strs_clear(&inputs->files);
	strs_clear(&inputs->env_files);
	strs_clear(&inputs->profiles);
}

struct stack_names inputs_names(const struct stack_inputs *inputs)
{
	return (struct stack_names){ &inputs->files, &inputs->env_files, &inputs->profiles,
		                     .read_as = inputs->read_as };
}

static void add_parts(struct str_list *out, const char *text, const char *separators)
{
	CLEAN_FREE char *copy = xstrdup(text ?: "");
	char *save = NULL;

	for (const char *part = strtok_r(copy, separators, &save); part; part = strtok_r(NULL, separators, &save))
		strs_add(out, part);
}

/* A fault of an env file is left for the loader to report. */
static void add_listed(const struct compose_opts *from, const struct str_list *env_files, struct str_list *out)
{
	struct arena arena = { 0 };
	struct cv *map = cv_new(&arena, CV_MAP, NULL);

	for (size_t i = 0; i < env_files->n; i++) {
		CLEAN_BUF struct buf text = { 0 };
		if (!from->read(from->arg, env_files->v[i], ENV_FILE_MAX, &text, NULL))
			(void)dotenv_parse(&arena, &text, env_files->v[i], &from->env, map, NULL, NULL);
	}

	const char *list = from->env.get(from->env.arg, "COMPOSE_FILE") ?: cv_at(map, "COMPOSE_FILE");
	const char *separator =
		from->env.get(from->env.arg, "COMPOSE_PATH_SEPARATOR") ?: cv_at(map, "COMPOSE_PATH_SEPARATOR");
	add_parts(out, list, *separator ? separator : ":");
	arena_fini(&arena);
}

void inputs_read_flags(const struct cli *c, struct stack_inputs *out)
{
	stack_split_commas(flag_list(c, "compose-file"), &out->files);
	stack_split_commas(flag_list(c, "profile"), &out->profiles);
	strs_add_all(&out->env_files, flag_list(c, "env-file"));
	if (flag_given(c, "read-as"))
		out->read_as = flag_str(c, "read-as");
	if (getenv(STACK_ISOLATED))
		return;

	if (!out->env_files.n)
		add_parts(&out->env_files, getenv("COMPOSE_ENV_FILES"), ",");
	if (!out->env_files.n && parse_bool(getenv("COMPOSE_DISABLE_ENV_FILE") ?: "false"))
		strs_add(&out->env_files, "/dev/null");
	if (!flag_given(c, "compose-file"))
		add_listed(&stack_files_machine, &out->env_files, &out->files);
}

/* ---- finding ---- */

/* A file that cannot be read exists too, so that the loader reports it. */
static bool exists(const struct compose_opts *from, const char *path)
{
	CLEAN_BUF struct buf text = { 0 };
	int rc = from->read(from->arg, path, COMPOSE_MAX_FILE, &text, NULL);

	return rc != -ENOENT && rc != -EISDIR;
}

static bool add_first(const struct compose_opts *from, const char *folder, const char *const *names,
                      struct str_list *out)
{
	for (; *names; names++) {
		CLEAN_FREE char *path = xasprintf("%s%s", folder, *names);
		if (exists(from, path)) {
			strs_add(out, path);
			return true;
		}
	}
	return false;
}

int inputs_find(struct stack_inputs *inputs, const struct compose_opts *from, unsigned levels, struct mesh_err *err)
{
	CLEAN_STRS struct str_list dotenv = { 0 };
	CLEAN_BUF struct buf folder = { 0 };

	if (inputs->files.n)
		return 0;
	inputs->searched = true;
	strs_add(&dotenv, ".env");
	add_listed(from, inputs->env_files.n ? &inputs->env_files : &dotenv, &inputs->files);

	for (unsigned i = 0; i <= levels && !inputs->files.n; i++) {
		if (add_first(from, buf_str(&folder), main_names, &inputs->files))
			add_first(from, buf_str(&folder), override_names, &inputs->files);
		buf_puts(&folder, "../");
	}
	if (inputs->files.n)
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "found no compose.yaml: specify a Compose file (with --compose-file)");
}

static unsigned levels_above(void)
{
	CLEAN_FREE char *here = getcwd(NULL, 0);
	unsigned n = 0;

	for (const char *p = here; p && *p; p++)
		if (*p == '/' && p[1])
			n++;
	return n;
}

int inputs_find_here(struct stack_inputs *inputs, struct mesh_err *err)
{
	return getenv(STACK_ISOLATED) ? 0 : inputs_find(inputs, &stack_files_machine, levels_above(), err);
}

char *inputs_find_above(const char *path)
{
	CLEAN_BUF struct buf folder = { 0 };

	if (*path == '/')
		return access(path, F_OK) ? NULL : xstrdup(path);

	/* The path may have begun in another directory of the project. */
	while (starts_with(path, "../"))
		path += strlen("../");
	for (unsigned left = levels_above() + 1; left; left--) {
		CLEAN_FREE char *candidate = xasprintf("%s%s", buf_str(&folder), path);
		if (!access(candidate, F_OK))
			return TAKE(candidate);
		buf_puts(&folder, "../");
	}
	return NULL;
}

void inputs_add_dotenv(struct stack_inputs *inputs, const struct compose_opts *from)
{
	if (!inputs->searched || inputs->env_files.n || !inputs->files.n)
		return;
	CLEAN_FREE char *first = path_clean(inputs->files.v[0]);
	const char *slash = strrchr(first, '/');
	if (!slash || !exists(from, ".env"))
		return;

	CLEAN_FREE char *beside = xasprintf("%.*s/.env", (int)(slash - first), first);
	if (exists(from, beside))
		strs_add(&inputs->env_files, beside);
	strs_add(&inputs->env_files, ".env");
}
