/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Deploys a commit for the leader. The loader gets the files of the checkout and the variables of the job, and no others. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <sys/prctl.h>

#include "base/os/fs.h"
#include "base/spec/build_names.h"
#include "base/spec/shipped.h"
#include "base/text/path.h"
#include "base/text/utf8.h"
#include "cli/core/api.h"
#include "cli/core/registry.h"
#include "cli/stack/checkout/beneath.h"
#include "cli/stack/checkout/git.h"
#include "cli/stack/checkout/repository.h"
#include "cli/stack/files.h"
#include "cli/stack/follow.h"
#include "cli/stack/meaning.h"
#include "cli/stack/release/release.h"
#include "cli/stack/remembered.h"
#include "cli/stack/stack.h"

struct deploy {
	struct cli *c;
	const json_t *job;
	const char *stack, *commit;
	struct repository *files;
	json_t *bases;     /* All builds append the names of their base images. */
	json_t *built;     /* These are the names that the commit's builds give, and the networks that they ask for. */
	json_t *forbidden; /* It gets what only an administrator may do. It is NULL if the commit is approved. */
};

/* ---- what the loader sees ---- */

static const char *variable(void *arg, const char *name)
{
	const struct deploy *d = arg;
	const char *value = streq(name, "MESH_COMMIT") ? d->commit : streq(name, "PWD") ? d->files->root : NULL;
	CLEAN_FREE char *prefix = xasprintf("%s=", name);

	EACH(one, jo(d->job, "Env"))
		if (starts_with(json_string_value(one), prefix))
			value = json_string_value(one) + strlen(prefix);
	return value;
}

static struct str_list list_of(const json_t *array)
{
	struct str_list l = { 0 };

	for (size_t i = 0; i < json_array_size(array); i++)
		strs_add(&l, json_string_value(json_array_get(array, i)));
	return l;
}

/* The .env that --file-secret names in the folder of the stack file, or else at the top. NULL: it names neither. */
static char *named_dotenv(const struct repository *r, const char *folder)
{
	CLEAN_FREE char *path = xasprintf("%s/.env", repository_path(r, folder));
	CLEAN_FREE char *beside = path_clean(path);

	if (json_object_get(r->secrets, beside))
		return TAKE(beside);
	return json_object_get(r->secrets, ".env") ? xstrdup(".env") : NULL;
}

/* ---- paths in the plan ---- */

/* A build opens these four paths. Below its context it follows no link. */
static int place_build(const struct deploy *d, json_t *build, struct mesh_err *err)
{
	const char *context = repository_path(d->files, js(build, "context"));
	const char *name = *js(build, "dockerfile") ? js(build, "dockerfile") : "Dockerfile";
	CLEAN_STRS struct str_list paths = { 0 };

	if (*js(build, "context") != '/') /* an address, which stack_build refuses */
		return 0;
	strs_add(&paths, context);
	strs_addf(&paths, "%s/%s", *name == '/' ? "" : context, name + (*name == '/'));
	strs_addf(&paths, "%s.dockerignore", paths.v[1]);
	strs_addf(&paths, "%s/.dockerignore", context);
	for (size_t i = 0; i < paths.n; i++) {
		CLEAN_CLOSE int fd = beneath_open(d->files->checkout, paths.v[i], err);
		if (fd < 0 && (fd != -ENOENT || !i))
			return fd;
	}
	CLEAN_FREE char *checkout = realpath(GIT_CHECKOUT, NULL);
	json_object_set(build, "bases", d->bases);
	jset(build, "stack", json_string(d->stack));
	jset(build, "limited", json_boolean(d->forbidden));
	jset(build, "context", json_sprintf("%s/%s", checkout, context));
	return 0;
}

/* ---- limits ---- */

/* A further tag may be another stack's in the same repository, so it must be known, or name the commit. */
static bool may_build(const struct deploy *d, const char *image, bool further)
{
	EACH(one, jo(d->job, "MayBuild")) {
		bool tag_fits = !further || streq(js(one, ""), image) || strstr(image, d->commit);
		if (build_name_shares_repository(js(one, ""), d->stack, image) && tag_fits)
			return true;
	}
	return false;
}

static void note_build(const struct deploy *d, const json_t *service, const char *image, bool further)
{
	/* With the file's name in the list, a push could give that name to an image of the leader, as a further tag. */
	bool is_renamed = !further && !jb(service, "build.only");
	CLEAN_FREE char *name = is_renamed ? build_name(d->stack, image) : xstrdup(image);

	json_array_append_new(d->built, json_string(name));
	if (d->forbidden && !may_build(d, image, further))
		json_array_append_new(
			d->forbidden,
			json_sprintf("services.%s.build (%s): only an administrator may begin to build this",
		                     js(service, "key"), image));
}

/* The leader's network, or that of one of its containers, stays allowed once it is approved. */
static void note_network(const struct deploy *d, const json_t *service)
{
	const char *network = js(service, "build.network");
	if (!streq(network, "host") && !starts_with(network, "container:"))
		return;

	CLEAN_FREE char *entry = xasprintf("network=%s", network);
	json_array_append_new(d->built, json_string(entry));
	EACH(one, jo(d->job, "MayBuild"))
		if (streq(js(one, ""), entry))
			return;
	if (d->forbidden)
		json_array_append_new(d->forbidden,
		                      json_sprintf("services.%s.build.network: only an administrator may set this",
		                                   js(service, "key")));
}

/* A build runs on the leader and moves a tag there, so it is checked before the release is. */
static int check_builds(const struct deploy *d, const json_t *plan, struct mesh_err *err)
{
	EACH(service, jo(plan, "services")) {
		const json_t *build = jo(service, "build");
		if (!build)
			continue;

		note_build(d, service, js(build, "image"), false);
		EACH(tag, jo(build, "tags"))
			note_build(d, service, js(tag, ""), true);
		note_network(d, service);
	}
	return json_array_size(d->forbidden) ? mesh_fail(err, MESH_E_FORBIDDEN, "a build needs an administrator") : 0;
}

/* The log gets all that the commit asks for, and the error its beginning. */
static int ask_for_approval(const struct deploy *d, json_t *result, struct mesh_err *err)
{
	size_t more = json_array_size(d->forbidden) - 1;
	CLEAN_FREE char *rest =
		more ? xasprintf(" (and %zu more: meshctl stack following --log %s)", more, d->stack) : xstrdup("");

	fprintf(stderr, "The commit waits for an administrator:\n");
	EACH(text, d->forbidden)
		fprintf(stderr, "  %s\n", js(text, ""));

	jset(result, "Forbidden", json_true());
	*err = (struct mesh_err){ 0 };
	return mesh_fail(err, MESH_E_FORBIDDEN, "%.250s%s. Review the commit, then: meshctl stack approve %.12s %s",
	                 js(json_array_get(d->forbidden, 0), ""), rest, d->commit, d->stack);
}

/* ---- the release ---- */

static int name_author(const struct deploy *d, struct mesh_err *err)
{
	const char *approver = js(d->job, "Approver");
	bool is_approved = *approver && streq(js(d->job, "Approved"), d->commit);

	if (setenv("USER", is_approved ? approver : "git", 1) || unsetenv("SUDO_USER"))
		return mesh_fail(err, -errno, "cannot name the author of the release");
	return 0;
}

/* Sets the logins of registries. */
static int log_in(const json_t *job, struct mesh_err *err)
{
	const char *logins = js(job, "Logins");

	if (mkdir("logins", 0700) || setenv("DOCKER_CONFIG", "logins", 1))
		return mesh_fail(err, -errno, "cannot make a folder for the logins of registries");
	return fs_write("logins/config.json", logins, strlen(logins), 0600, FS_CACHED, err);
}

/* A rollback or a removal of the stack comes either before the second question, or changes the version. */
static int submit(const struct deploy *d, json_t *plan, json_t *source, struct mesh_err *err)
{
	JSON_CLEAN stack = NULL;
	JSON_CLEAN follow = NULL;
	int rc = api_get(d->c, &stack, err, "/_mesh/stacks/%s", d->stack);

	if (!rc)
		rc = api_get(d->c, &follow, err, "/_mesh/follows/%s", d->stack);
	if (rc)
		return rc;
	if (!streq(js(follow, "Status.State"), "deploying"))
		return mesh_fail(err, MESH_E_CLOSED, "the stack no longer waits for this commit");
	const struct release_request r = {
		.stack = d->stack,
		.plan = plan,
		.source = source,
		.if_version = json_string_value(jo(stack, "Version")),
		.commit = d->commit,
		.resolve_image = "always",
		.prune = jb(d->job, "Prune"),
		.detach = true,
		.only_admit = true,
		.forbidden = d->forbidden,
		.built = true,
		.with_registry_auth = *js(d->job, "Logins"),
	};
	rc = release_submit(d->c, &r, err);
	JSON_CLEAN after = NULL;
	if (rc == MESH_E_CONFLICT && !api_get(d->c, &after, NULL, "/_mesh/stacks/%s", d->stack) &&
	    !streq(js(after, "Version"), r.if_version))
		return submit(d, plan, source, err);
	return rc;
}

static int build_and_submit(const struct deploy *d, struct stack_files *in, struct mesh_err *err)
{
	JSON_CLEAN plan = NULL;
	int rc = stack_files_plan(d->c, in, d->stack, &plan, err);

	if (!rc)
		repository_warn_of_unused(d->files, &in->compose.warnings);
	stack_print_warnings(&in->compose);
	if (rc)
		return rc;
	EACH(service, jo(plan, "services"))
		if (jo(service, "build") && (rc = place_build(d, jo(service, "build"), err)))
			return mesh_wrap(err, rc, "services.%s", js(service, "key"));
	rc = check_builds(d, plan, err);
	if (rc)
		return rc;
	rc = log_in(d->job, err);
	if (rc)
		return rc;

	rc = stack_build(d->c, plan, err);
	if (rc == MESH_E_FORBIDDEN && d->forbidden) /* The daemon has refused a base image. */
		json_array_append_new(d->forbidden, json_string(mesh_err_text(err, rc)));
	if (rc)
		return rc;
	pack_fill_plan(&d->files->pack, d->stack, plan);
	return submit(d, plan, in->source, err);
}

/* The settings of stack follow are what such a stack remembers, except for the meaning of its files. */
static int load_commit(struct deploy *d, struct stack_files *in, struct mesh_err *err)
{
	struct remembered last
		__attribute__((cleanup(remembered_fini))) = { .inputs = { list_of(jo(d->job, "Files")),
		                                                          list_of(jo(d->job, "EnvFiles")),
		                                                          list_of(jo(d->job, "Profiles")) } };
	struct compose_opts from = { .env = { variable, d },
		                     .read = repository_read,
		                     .missing = repository_lacks,
		                     .ship = repository_ship,
		                     .arg = d->files };
	int rc = remembered_fetch(d->c, d->stack, &last, err);

	if (!rc)
		rc = inputs_find(&last.inputs, &from, 0, err);
	if (rc)
		return rc;
	if (!d->forbidden && remembered_key_chose_meaning(&last) && streq(variable(d, STACK_READ_AS), ""))
		return mesh_fail(
			err, MESH_E_INVALID,
			"release %lld has its --read-as from the stack's key. Choose compose or swarm yourself: "
			"meshctl stack follow --env " STACK_READ_AS "=compose %s",
			last.release, d->stack);
	inputs_add_dotenv(&last.inputs, &from);

	const char *first = last.inputs.files.v[0];
	from.workdir = dirname(arena_printf(&in->arena, "%s/%.*s", d->files->root, (int)strcspn(first, ","), first));
	CLEAN_FREE char *dotenv = named_dotenv(d->files, from.workdir);
	struct stack_names names = remembered_names(&last);
	names.dotenv = dotenv;
	rc = stack_files_read(in, &names, &from, err);
	if (rc)
		return rc;

	/* A deploy by hand takes no variables from this release. */
	jset(in->source, "Options.Environment", json_array());
	return meaning_confirm(d->c, in, &(struct meaning_question){ d->stack, last.source, .follows = true }, err);
}

static int deploy(struct cli *c, const json_t *job, json_t *result, struct mesh_err *err)
{
	CLEAN_FREE char *root = xasprintf(SHIPPED_ROOT, js(job, "Stack"));
	CLEAN_CLOSE int checkout = beneath_open(AT_FDCWD, GIT_CHECKOUT, err);
	struct repository repository = { js(job, "Stack"),    root,    checkout, jo(job, "FileSecrets"),
		                         jo(job, "Contents"), .cli = c };
	struct deploy d = { c, job, js(job, "Stack"), js(result, "Commit"), &repository, json_array(), json_array() };
	JSON_CLEAN forbidden = json_array();
	struct stack_files in = { .stack = d.stack };

	if (jb(job, "Limited") && !streq(js(job, "Approved"), d.commit))
		d.forbidden = forbidden;
	jset(result, "Bases", d.bases);
	jset(result, "Built", d.built);
	if (checkout < 0)
		return checkout;
	int rc = name_author(&d, err);
	if (!rc)
		rc = load_commit(&d, &in, err);
	if (!rc)
		rc = build_and_submit(&d, &in, err);
	if (rc && json_array_size(forbidden))
		rc = ask_for_approval(&d, result, err);
	stack_files_fini(&in);
	pack_fini(&repository.pack);
	strs_clear(&repository.used);
	return rc;
}

/* ---- the job ---- */

/* The nodes get an image from the leader, or from its registry. */
static bool image_exists(struct cli *c, const char *image)
{
	CLEAN_FREE char *auth = registry_auth(image);
	CLEAN_FREE char *headers = auth ? xasprintf("X-Registry-Auth: %s\r\n", auth) : NULL;
	CLEAN_FREE char *local = xasprintf("/images/%s/json", image),
			*remote = xasprintf("/distribution/%s/json", image);
	JSON_CLEAN answer = NULL;

	return !api_get(c, &answer, NULL, "%s", local) ||
	       !api_call(c, &(struct http_request){ .method = "GET", .path = remote, .headers = headers }, &answer,
	                 NULL);
}

static bool images_have_arrived(struct cli *c, const json_t *job)
{
	const json_t *missing = jo(job, "MissingImages");
	bool all = json_array_size(missing) && !log_in(job, NULL);

	for (size_t i = 0; all && i < json_array_size(missing); i++)
		all = image_exists(c, json_string_value(json_array_get(missing, i)));
	return all;
}

/* A registry, or a daemon that stops or has lost its quorum, fails a deploy through no fault of the commit. */
static bool is_final(struct cli *c, int rc, const struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;

	if (err->cause == CAUSE_REGISTRY_ERROR)
		return false;
	http_free(TAKE(c->http));
	return mesh_code_http(rc) != 503 && !api_get(c, &answer, NULL, "/_mesh/follows");
}

static int run_job(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN job = json_loadf(stdin, 0, NULL);
	JSON_CLEAN result = json_object();
	CLEAN_CLOSE int out = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3);

	if (!*js(job, "Folder") || dup2(STDERR_FILENO, STDOUT_FILENO) < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL))
		return mesh_fail(err, MESH_E_USAGE, "this command is started by meshd");
	int rc = git_fetch(job, jb(job, "Deploy"), result, err);
	if (!rc && jb(job, "Deploy")) {
		rc = deploy(c, job, result, err);
		jset(result, "Final", json_boolean(rc && is_final(c, rc, err)));
	} else if (!rc && streq(js(result, "Commit"), js(job, "Commit"))) {
		jset(result, "Arrived", json_boolean(images_have_arrived(c, job)));
	}
	const char *text = rc ? mesh_err_text(err, rc) : NULL;
	if (text)
		jset(result, "Error", json_sprintf("%.*s", (int)utf8_span(text, strlen(text)), text));
	if (text && !*js(result, "Error"))
		jset(result, "Error", json_string(mesh_code_text(rc)));
	return json_dumpfd(result, out, 0) ? 1 : 0;
}

/* stack_build reads these. */
static const struct flag flags[] = {
	{ "build", 0, F_BOOL, NULL, "true", "Build the images of services with a section \"build\"" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress progress output" },
};

const struct command stack_follow_job_command = {
	.name = "follow-job",
	.summary = "Poll or deploy a repository for the leader",
	FLAGS(flags),
	.run = run_job,
	.hidden = true,
};
