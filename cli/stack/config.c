/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl stack config", and the files that --from-traefik reads. */
#include <errno.h>
#include <fts.h>
#include <libgen.h>

#include "cli/core/terminal.h"
#include "cli/stack/inputs.h"
#include "cli/stack/stack.h"
#include "cli/traefik/traefik.h"

#define LISTED_MAX 10000

static bool list_files(const char *folder, struct str_list *out)
{
	CLEAN_FREE char *root = xstrdup(folder);
	FTS *walk = getenv(STACK_ISOLATED) ? NULL : fts_open((char *[]){ root, NULL }, FTS_LOGICAL, NULL);
	bool whole = walk;

	for (const FTSENT *e; whole && (e = fts_read(walk));) {
		whole = out->n < LISTED_MAX && (e->fts_info == FTS_F || e->fts_info == FTS_D || e->fts_info == FTS_DP);
		if (e->fts_info == FTS_F)
			strs_add(out, e->fts_path);
	}
	if (walk)
		fts_close(walk);
	return whole;
}

/* A file with services is a stack, and gets the variables and profiles of the first. *root lives as long as other. */
static int load_other(struct cli *c, const struct stack_files *in, char *path, struct stack_files *other,
                      struct cv **root, struct mesh_err *err)
{
	const struct str_list one = { .v = &path, .n = 1 };
	const struct stack_names names = { &one, flag_list(c, "env-file"), flag_list(c, "profile") };
	const struct compose_opts from = { .env = in->env,
		                           .read = in->recorder.from.read,
		                           .workdir = other->workdir,
		                           .home = in->recorder.from.home };
	CLEAN_FREE char *copy = xstrdup(path);
	CLEAN_BUF struct buf text = { 0 };
	int rc = streq(path, "/dev/null") ? 0 : from.read(NULL, path, COMPOSE_MAX_FILE, &text, err);

	*root = cv_new(&other->arena, CV_MAP, NULL);
	if (rc || !text.len)
		return rc;
	if (yaml_read(&other->arena, path, buf_str(&text), text.len, root, err))
		return mesh_wrap(err, MESH_E_INVALID, "--traefik-file takes YAML");
	if (!cv_is(*root, CV_MAP))
		return mesh_fail(err, MESH_E_INVALID, "--traefik-file %.300s: no mapping of YAML", path);
	if (!cv_get(*root, "services") && !cv_get(*root, "include"))
		return 0;
	if (!realpath(dirname(copy), other->workdir))
		return mesh_fail(err, -errno, "%.300s", path);
	rc = stack_files_read(other, &names, &from, err);
	*root = other->compose.root;
	return rc;
}

static void print_stack(struct compose *compose)
{
	CLEAN_BUF struct buf out = { 0 };

	stack_print_warnings(compose);
	compose_emit(compose, &out);
	terminal_data(out.data, out.len);
}

static int print_converted(struct stack_files *in, const struct cv *others, struct mesh_err *err)
{
	const struct traefik_input input = { &in->compose.arena, in->compose.root, others, &in->recorder.from,
		                             list_files };
	CLEAN_STRS struct str_list lost = { 0 };
	int rc = traefik_convert(&input, &lost, &in->compose.warnings, err);

	if (rc)
		return rc;
	print_stack(&in->compose);
	fflush(stdout);
	for (size_t i = 0; i < lost.n; i++)
		fprintf(stderr, "left out: %s\n", lost.v[i]);
	return lost.n > 0;
}

static int from_traefik(struct cli *c, struct stack_files *in, struct mesh_err *err)
{
	const struct str_list *paths = flag_list(c, "traefik-file");
	CLEAN_FREE struct stack_files *others = xcalloc(paths->n + 1, sizeof(*others));
	struct cv *roots = cv_new(&in->arena, CV_LIST, NULL);
	int rc = 0;

	for (size_t i = 0; i < paths->n && !rc; i++) {
		struct cv *root = NULL;
		rc = load_other(c, in, paths->v[i], &others[i], &root, err);
		cv_add(&in->arena, roots, root);
	}
	if (!rc)
		rc = print_converted(in, roots, err);
	for (size_t i = 0; i < paths->n; i++)
		stack_files_fini(&others[i]);
	return rc;
}

static int load_inputs(struct cli *c, struct stack_files *in, bool raw, struct mesh_err *err)
{
	struct stack_inputs inputs __attribute__((cleanup(inputs_fini))) = { 0 };

	inputs_read_flags(c, &inputs);
	int rc = inputs_find_here(&inputs, err);
	if (rc)
		return rc;
	inputs_add_dotenv(&inputs, &stack_files_machine);

	const struct stack_names names = inputs_names(&inputs);
	rc = stack_files_load(in, &names, raw, err);
	if (in->lacks_project && !getenv(STACK_ISOLATED)) {
		*err = (struct mesh_err){ 0 };
		return mesh_fail(err, MESH_E_INVALID,
		                 "the files use " STACK_PROJECT
		                 ", which is the name of the stack: run meshctl stack config STACK");
	}
	if (in->dotenv_advice)
		strs_add(&in->compose.warnings, in->dotenv_advice);
	return rc;
}

static int run_config(struct cli *c, struct mesh_err *err)
{
	struct stack_files in = { .stack = c->nargs ? c->args[0] : NULL };
	bool converts = flag_bool(c, "from-traefik"), raw = flag_bool(c, "skip-interpolation");

	if (converts && raw)
		return mesh_fail(err, MESH_E_USAGE,
		                 "--from-traefik needs the values of variables: leave out --skip-interpolation");
	if (!converts && flag_given(c, "traefik-file"))
		return mesh_fail(err, MESH_E_USAGE, "--traefik-file needs --from-traefik");
	int rc = load_inputs(c, &in, raw, err);
	if (!rc && converts)
		rc = from_traefik(c, &in, err);
	else if (!rc)
		print_stack(&in.compose);
	stack_files_fini(&in);
	return rc;
}

static const struct flag config_flags[] = {
	STACK_FILES_FLAGS,
	{ "from-traefik", 0, F_BOOL, NULL, NULL, "Replace Traefik's labels by those of the front door" },
	{ "skip-interpolation", 0, F_BOOL, NULL, NULL, "Skip interpolation and output only merged config" },
	{ "traefik-file", 0, F_LIST, "strings", NULL,
	  "Another stack with Traefik or its labels, or Traefik's own YAML" },
};

const struct command stack_config_command = {
	.name = "config",
	.usage = "[STACK]",
	.summary = "Outputs the final config file, after doing merges and interpolations",
	.more = "STACK is the value of " STACK_PROJECT ", as in a deploy.\n"
		"With --from-traefik, each route that is left out is named on standard error, and\n"
		"the exit status is then 1.",
	FLAGS(config_flags),
	.run = run_config,
	.max = 1,
	.local = true,
	.example = "  meshctl stack config -c shop.yml -c production.yml\n"
		   "  meshctl stack config -c shop.yml --from-traefik --traefik-file traefik.yml",
};
