/* SPDX-License-Identifier: GPL-2.0-or-later */
/* stack edit: makes a release that changes only what was edited in the output of stack file. */
#include <unistd.h>

#include "cli/core/api.h"
#include "cli/stack/edit_input.h"
#include "cli/stack/files.h"
#include "cli/stack/kept.h"
#include "cli/stack/merge.h"
#include "cli/stack/release/release.h"
#include "cli/stack/release/steps.h"
#include "cli/stack/warnings.h"

static int check_unchanged(struct cli *c, const struct kept *k, const json_t *edit, struct mesh_err *err)
{
	const json_t *newest = json_array_get(jo(k->stack, "Releases"), 0);
	const json_t *waiting = list_find(jo(newest, "Services"), "State", "waiting");

	if (!streq(k->version, js(edit, "Version")))
		return mesh_fail(err, MESH_E_CONFLICT, "stack %s has changed since its file was opened: open it again",
		                 c->args[0]);
	/* A new release would take its place, and leave that service as it is. */
	if (waiting && streq(js(newest, "State"), "running") && !flag_bool(c, "overwrite"))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "release %lld has not reached service %s yet: wait for it, or make everything as the "
		                 "file says (--overwrite)",
		                 (long long)ji(newest, "Number"), js(waiting, "Name"));
	return 0;
}

/* An edit has no folder to build in. */
static int check_builds(const json_t *opened, const json_t *edited, struct mesh_err *err)
{
	EACH(one, jo(edited, "services")) {
		const json_t *before = list_find(jo(opened, "services"), "key", js(one, "key"));
		if (!jo(one, "build") || json_equal(jo(one, "build"), jo(before, "build")))
			continue;
		if (jb(one, "build.only"))
			return mesh_fail(err, MESH_E_INVALID,
			                 "service %s has to be built: use meshctl stack deploy --build",
			                 js(one, "key"));
		fprintf(stderr, "warning: services.%s.build is ignored: an edit builds nothing\n", js(one, "key"));
	}
	return 0;
}

static bool is_from_key(const struct kept *k)
{
	EACH(release, jo(k->stack, "Releases"))
		if (ji(release, "Number") == k->release)
			return source_is_limited(k->source, release);
	return false;
}

/* A key may have stored any files and variables, so an administrator's edit of them has the key's limits. */
static int submit(struct cli *c, struct release_request r, const struct kept *k, struct mesh_err *err)
{
	JSON_CLEAN forbidden = json_array();

	if (is_from_key(k) && !jb(k->stack, "Limited"))
		r.forbidden = forbidden;
	int rc = release_submit(c, &r, err);
	if (json_array_size(forbidden))
		fprintf(stderr,
		        "note: the files of release %lld are from the stack's key or a push, so an edit of them has "
		        "the "
		        "same limits. Deploy your own files with meshctl stack deploy, or edit those of meshctl stack "
		        "file --running\n",
		        (long long)k->release);
	return rc;
}

static int apply(struct cli *c, struct release_request r, const struct kept *k, const json_t *edit,
                 struct mesh_err *err)
{
	struct stack_files in __attribute__((cleanup(stack_files_fini))) = { .stack = c->args[0] };
	JSON_CLEAN source = edit_input_source(edit, k->source);
	JSON_CLEAN opened = NULL;
	JSON_CLEAN edited = NULL;
	bool overwrite = flag_bool(c, "overwrite");
	int rc = kept_plan(c, c->args[0], k, &opened, err);

	if (rc && !overwrite)
		return mesh_wrap(err, rc, "the file that was opened is not valid, so only --overwrite can replace it");
	rc = stack_files_replay(&in, source, err);
	if (!rc)
		rc = stack_files_plan(c, &in, c->args[0], &edited, err);
	if (!rc)
		rc = check_builds(opened, edited, err);
	if (rc)
		return rc;
	warnings_tell(c, &in.compose, &r);
	JSON_CLEAN warned = r.warned;
	JSON_CLEAN plan = merge_plan(overwrite ? NULL : opened, edited, k->specs);
	r.plan = plan;
	r.source = in.source;
	r.if_version = k->version;
	return submit(c, r, k, err);
}

static int run_edit(struct cli *c, struct mesh_err *err)
{
	struct kept k __attribute__((cleanup(kept_fini))) = { 0 };
	JSON_CLEAN edit = NULL;
	struct release_request r = { .stack = c->args[0],
		                     .resolve_image = "changed",
		                     .edit = true,
		                     .prune = flag_bool(c, "prune"),
		                     .with_registry_auth = flag_bool(c, "with-registry-auth") };
	int rc = release_read_flags(c, &r, err);

	if (!rc)
		rc = edit_input_read(isatty(0) ? NULL : stdin, &edit, err);
	if (!rc)
		rc = kept_fetch(c, c->args[0], ji(edit, "Release"), &k, err);
	if (!rc)
		rc = check_unchanged(c, &k, edit, err);
	return rc ? rc : apply(c, r, &k, edit, err);
}

static const struct flag edit_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting for the release to end" },
	RELEASE_FLAGS,
	{ "overwrite", 0, F_BOOL, NULL, NULL, "Also undo what was changed outside the files" },
	{ "prune", 0, F_BOOL, NULL, NULL, "Remove services that the files do not have" },
	{ "with-registry-auth", 0, F_BOOL, NULL, NULL, "Send registry authentication details to the nodes" },
};

const struct command stack_edit_command = {
	.name = "edit",
	.usage = "STACK",
	.summary = "Deploy only what was edited in a stack's kept files",
	.more = "Standard input is the output of \"stack file --format json\" with other Files, Read or\n"
		"Variables. All other settings stay as they run. The edit is refused if the stack has\n"
		"changed since that output. The dashboard's editor runs this command.",
	FLAGS(edit_flags),
	.run = run_edit,
	.min = 1,
	.max = 1,
	.comp = "stack",
	.example = "  meshctl stack file --format json shop | sed s/web:1/web:2/ | meshctl stack edit shop",
};
