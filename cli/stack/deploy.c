/* SPDX-License-Identifier: GPL-2.0-or-later */
/* stack deploy: makes a release from compose files. */
#include <string.h>

#include "cli/core/api.h"
#include "cli/stack/files.h"
#include "cli/stack/meaning.h"
#include "cli/stack/images_from.h"
#include "cli/stack/release/objects.h"
#include "cli/stack/release/release.h"
#include "cli/stack/remembered.h"
#include "cli/stack/ship/local.h"
#include "cli/stack/stack.h"
#include "cli/stack/warnings.h"

static int check_manager(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	int rc = api_get(c, &info, err, "/info");

	if (!rc && !jb(info, "Swarm.ControlAvailable"))
		return mesh_fail(err, MESH_E_NOT_MANAGER,
		                 "this node is not a swarm manager. Use \"meshctl swarm init\" or \"meshctl swarm "
		                 "join\" to connect "
		                 "this node to swarm and try again");
	return rc;
}

static int check_flags(struct cli *c, struct mesh_err *err)
{
	const char *mode = flag_str(c, "resolve-image");

	if (strcmp(mode, "always") && strcmp(mode, "changed") && strcmp(mode, "never"))
		return mesh_fail(err, MESH_E_INVALID, "Invalid option %s for flag --resolve-image", mode);
	if (!flag_given(c, "images-from"))
		return 0;

	if (flag_bool(c, "build"))
		return mesh_fail(err, MESH_E_USAGE, "--images-from builds nothing: leave out --build");
	if (streq(flag_str(c, "images-from"), c->args[0]))
		return mesh_fail(err, MESH_E_USAGE, "--images-from needs another stack than the one to deploy");
	return stack_name_check(flag_str(c, "images-from"), err);
}

static int load_files(struct cli *c, struct remembered *flags, struct stack_files *in, struct mesh_err *err)
{
	struct mesh_err why = { 0 };
	int recalled = remembered_fetch(c, c->args[0], flags, &why);

	/* The errors of the files come before an error of the daemon. */
	int rc = remembered_choose(c, flags, err);
	if (rc)
		return rc;

	const struct stack_names names = remembered_names(flags);
	in->ship = flags->with_files ? local_ship : NULL;
	rc = stack_files_load(in, &names, false, err);
	if (!rc && recalled)
		rc = check_manager(c, err);
	if (rc)
		return rc;
	if (recalled) {
		*err = why;
		return recalled;
	}
	return meaning_confirm(c, in, &(struct meaning_question){ c->args[0], flags->trusted ?: flags->source }, err);
}

static int run_deploy(struct cli *c, struct mesh_err *err)
{
	struct release_request r = { .stack = c->args[0],
		                     .commit = flag_str(c, "commit"),
		                     .resolve_image = flag_str(c, "resolve-image"),
		                     .resolve_given = flag_given(c, "resolve-image"),
		                     .images_from = flag_given(c, "images-from") ? flag_str(c, "images-from") : NULL,
		                     .prune = flag_bool(c, "prune"),
		                     .built = flag_bool(c, "build"),
		                     .with_registry_auth = flag_bool(c, "with-registry-auth") };
	struct local_files local = { 0 };
	struct stack_files in = { .stack = r.stack, .ship_arg = &local };
	struct remembered flags __attribute__((cleanup(remembered_fini))) = { 0 };
	local.folder = in.workdir;
	int rc = release_read_flags(c, &r, err);

	if (!rc)
		rc = check_flags(c, err);
	if (!rc)
		rc = load_files(c, &flags, &in, err);
	if (!rc)
		rc = stack_files_plan(c, &in, r.stack, &r.plan, err);

	/* A value that a key has chosen may be the cause of any other error. */
	struct mesh_err chosen = { 0 };
	if (remembered_check_variables(&flags, &in, &chosen)) {
		*err = chosen;
		rc = chosen.code;
	}
	if (!rc)
		rc = remembered_record(&flags, &in, err);
	if (!rc && flags.with_files)
		local_name_untracked(&local, &in.compose.warnings);
	if (!rc && !r.built)
		stack_warn_of_builds(r.plan, &in.compose.warnings);
	if (!rc)
		warnings_tell(c, &in.compose, &r);
	else if (in.compose.root)
		stack_print_warnings(&in.compose);
	if (!rc && !flags.with_files && !flag_given(c, "with-files") && !getenv(STACK_ISOLATED))
		local_advise(&local, r.plan);
	if (!rc)
		rc = check_manager(c, err);
	if (!rc)
		rc = r.images_from ? images_from_take(c, &r, err) : stack_build(c, r.plan, err);
	pack_fill_plan(&local.pack, r.stack, r.plan);
	r.source = in.source;
	if (!rc)
		rc = release_submit(c, &r, err);
	json_decref(r.plan);
	json_decref(r.warned);
	stack_files_fini(&in);
	pack_fini(&local.pack);
	return rc;
}

static const struct flag deploy_flags[] = {
	{ "build", 0, F_BOOL, NULL, NULL, "Build the images of services with a section \"build\" first" },
	{ "commit", 0, F_STR, NULL, NULL, "The commit that the release is made from, for the history" },
	STACK_FILES_FLAGS,
	{ "detach", 'd', F_BOOL, NULL, "true",
	  "Exit immediately instead of waiting for the stack services to converge" },
	{ "forget", 0, F_LIST, "strings", NULL, "Go on without this file or variable of the last release" },
	RELEASE_FLAGS,
	{ "images-from", 0, F_STR, NULL, NULL, "Deploy exactly the images that run in this other stack", "stack" },
	{ "prune", 0, F_BOOL, NULL, NULL, "Prune services that are no longer referenced" },
	{ "resolve-image", 0, F_STR, NULL, "always",
	  "Query the registry to resolve image digest and supported platforms", "always changed never" },
	{ "with-files", 0, F_BOOL, NULL, NULL, "Send the files of relative mounts, such as ./html, to the nodes" },
	{ "with-registry-auth", 0, F_BOOL, NULL, NULL, "Send registry authentication details to Swarm agents" },
};

const struct command stack_deploy_command = {
	.name = "deploy",
	.alias = "up",
	.usage = "STACK",
	.summary = "Deploy a new stack or update an existing stack",
	.more = "The cluster takes the release whole or not at all, and updates only what has changed. New\n"
		"contents of a config or secret create a new version of it (name.2). The leader deploys services\n"
		"in the order of depends_on, also after this command has ended.\n"
		"\n"
		"A stack remembers the files, profiles and variables of its last release, --read-as and\n"
		"--with-files. A note names each one that the deploy takes from there, and how to end that.",
	FLAGS(deploy_flags),
	.run = run_deploy,
	.min = 1,
	.max = 1,
	.comp = "stack",
	.example = "  meshctl stack deploy shop\n"
		   "  meshctl stack deploy -c shop.yml --dry-run shop\n"
		   "  meshctl stack deploy -c shop.yml --images-from staging shop\n"
		   "  meshctl stack deploy -c shop.yml -c production.yml --prune shop",
};
