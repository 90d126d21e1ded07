/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/follow.h"

#include "base/text/path.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/restoring.h"
#include "cli/core/show.h"
#include "cli/core/spec.h"
#include "cli/stack/release/objects.h"
#include "cli/stack/release/release.h"
#include "cli/stack/release/running.h"
#include "cli/stack/stack.h"

#define POLL_NS (100 * NS_PER_MS)
#define KNOWN_HOSTS_MAX (32u << 10)
#define PATH "/_mesh/follows/%s"

static int explain(int rc, struct mesh_err *err)
{
	if (rc && err->cause == CAUSE_NO_ROUTE)
		return mesh_fail(err, rc, "this daemon cannot follow repositories or post releases");
	return rc;
}

static int check_name(const char *stack, struct mesh_err *err)
{
	if (strpbrk(stack, "/?#%:"))
		return mesh_fail(err, MESH_E_USAGE, "the last argument must be the name of a stack");
	return stack_name_check(stack, err);
}

/* ---- follow ---- */

/* A name alone takes its value from the environment. */
static int read_variables(const struct str_list *given, json_t *out, struct mesh_err *err)
{
	for (size_t i = 0; i < given->n; i++) {
		const char *v = given->v[i];
		if (!strchr(v, '=') && !getenv(v))
			return mesh_fail(err, MESH_E_INVALID, "--env %s: the variable is not set; write NAME=VALUE", v);
		json_array_append_new(out, strchr(v, '=') ? json_string(v) : json_sprintf("%s=%s", v, getenv(v)));
	}
	return 0;
}

static int read_file_secrets(struct cli *c, json_t *body, struct mesh_err *err)
{
	const struct str_list *given = flag_list(c, "file-secret");

	if (!given->n)
		return 0;
	jset(body, "FileSecrets", json_object());
	for (size_t i = 0; i < given->n; i++) {
		const char *equals = strrchr(given->v[i], '=');
		CLEAN_FREE char *path = equals ? xstrndup(given->v[i], (size_t)(equals - given->v[i])) : NULL;
		CLEAN_FREE char *clean = path_clean(path);
		if (!equals || json_object_set_new(jo(body, "FileSecrets"), clean, json_string(equals + 1)))
			return mesh_fail(err, MESH_E_USAGE, "--file-secret %s: write PATH=SECRET", given->v[i]);
	}
	return 0;
}

/* Puts the settings that flags name into body, except --file-secret. */
static int read_settings(struct cli *c, json_t *body, struct mesh_err *err)
{
	static const char *const texts[][2] = { { "branch", "Branch" },
		                                { "key-secret", "KeySecret" },
		                                { "registry-secret", "RegistrySecret" },
		                                { "webhook-secret", "WebhookSecret" } };
	static const char *const lists[][2] = { { "compose-file", "Files" },
		                                { "env-file", "EnvFiles" },
		                                { "profile", "Profiles" } };
	struct bytes hosts = { 0 };

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		if (flag_given(c, texts[i][0]))
			jset(body, texts[i][1], json_string(flag_str(c, texts[i][0])));
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		if (flag_given(c, lists[i][0]))
			jset(body, lists[i][1], spec_list(flag_list(c, lists[i][0])));
	if (flag_given(c, "prune"))
		jset(body, "Prune", json_boolean(flag_bool(c, "prune")));
	if (flag_given(c, "interval"))
		jset(body, "Interval", json_integer(flag_int(c, "interval")));
	if (flag_given(c, "env"))
		jset(body, "Env", json_array());

	int rc = read_variables(flag_list(c, "env"), jo(body, "Env"), err);
	if (rc || !flag_given(c, "known-hosts"))
		return rc;
	rc = read_input(flag_str(c, "known-hosts"), KNOWN_HOSTS_MAX, &hosts, err);
	if (!rc && (!hosts.n || json_object_set_new(body, "KnownHosts", json_stringn((char *)hosts.p, hosts.n))))
		rc = mesh_fail(err, MESH_E_INVALID, "--known-hosts: expected lines as ssh-keyscan prints them");
	free(hosts.p);
	return rc;
}

static int send_settings(struct cli *c, const char *stack, const char *route, json_t *body, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	int rc = read_file_secrets(c, body, err);

	if (rc)
		return rc;
	rc = api_post(c, body, &answer, err, PATH "/%s", stack, route);
	EACH(text, jo(answer, "Warnings"))
		fprintf(stderr, "warning: %s\n", json_string_value(text));
	return rc;
}

static int begin(struct cli *c, const char *stack, json_t *settings, struct mesh_err *err)
{
	jset(settings, "URL", json_string(c->args[0]));
	CLEAN_FREE char *author = url_dup(release_author() ?: "");
	CLEAN_FREE char *route = xasprintf("repository?author=%s", author);
	int rc = send_settings(c, stack, route, settings, err);
	if (rc)
		return explain(rc, err);

	printf("Stack %s follows %s\n", stack, c->args[0]);
	fflush(stdout);
	return 0;
}

static int resume(struct cli *c, const char *stack, json_t *settings, struct mesh_err *err)
{
	const char *route = json_object_size(settings) ? "settings" : "resume";

	return explain(send_settings(c, stack, route, settings, err), err);
}

static const char *problem_of(const json_t *f)
{
	return *js(f, "Status.FetchError") ? js(f, "Status.FetchError") : js(f, "Status.Message");
}

/* The leader's deadlines bound this wait. */
static int await_release(struct cli *c, const char *stack, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS };

	for (long long told = 0;; poller_sleep(&poller)) {
		JSON_CLEAN f = NULL;
		int rc = api_get(c, &f, err, PATH, stack);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;
		if (!jo(f, "Repository"))
			return mesh_fail(err, MESH_E_NOT_FOUND, "stack %s no longer follows a repository", stack);
		long long release = ji(f, "Status.Release");
		/* A poll that fails says nothing about a release that has been made. */
		const char *problem = release ? js(f, "Status.Message") : problem_of(f);
		bool ended = *problem || streq(js(f, "Status.State"), "deployed");
		if (release ? release != told : ended)
			fputs(js(f, "Status.Log"), stdout);
		if (release && release != told && !ended)
			printf("Waiting for release %lld\n", release);
		fflush(stdout);
		told = release;
		if (!ended)
			continue;
		if (release && *problem)
			return mesh_fail(err, MESH_E_RUNTIME, "commit %.12s: %s", js(f, "Status.Commit"), problem);
		if (*problem)
			return mesh_fail(err, MESH_E_INVALID,
			                 "stack %s follows the repository, but nothing was deployed: %s", stack,
			                 problem);
		rc = release ? stack_await_running(c, stack, release, 0, err) : 0;
		if (rc)
			return mesh_wrap(err, rc, "commit %.12s", js(f, "Status.Commit"));
		printf("Deployed commit %.12s\n", js(f, "Status.Commit"));
		if (*js(f, "Webhook"))
			printf("Webhook: %s\n", js(f, "Webhook"));
		else if (*js(f, "Repository.WebhookSecret"))
			fputs("warning: webhooks come in at the front door, so a service needs a name (label "
			      "mesh.http.host)\n",
			      stderr);
		return 0;
	}
}

static int run_follow(struct cli *c, struct mesh_err *err)
{
	const char *stack = c->args[c->nargs - 1];
	int rc = check_name(stack, err);

	if (rc)
		return rc;
	JSON_CLEAN settings = json_object();
	rc = read_settings(c, settings, err);
	if (rc)
		return rc;

	rc = c->nargs == 2 ? begin(c, stack, settings, err) : resume(c, stack, settings, err);
	return rc || flag_bool(c, "detach") ? rc : await_release(c, stack, err);
}

static const struct flag follow_flags[] = {
	{ "branch", 'b', F_STR, NULL, NULL, "The branch (default: that of the repository)" },
	{ "compose-file", 'c', F_LIST, "strings", NULL,
	  "Path of a Compose file in the repository (default: as Compose finds it)" },
	{ "detach", 'd', F_BOOL, NULL, NULL, "Do not wait until the release has ended" },
	{ "env", 'e', F_LIST, NULL, NULL, "Set a variable of the Compose file (NAME=VALUE)" },
	{ "env-file", 0, F_LIST, "strings", NULL, "Read variables from a file in the repository" },
	{ "file-secret", 0, F_LIST, NULL, NULL, "Take a file that is not in git from a secret (PATH=SECRET)" },
	{ "interval", 0, F_DURATION, NULL, "1m", "Time between two polls" },
	{ "key-secret", 0, F_STR, "secret", NULL, "Secret with an SSH key, a token, or USER:PASSWORD", "secret" },
	{ "known-hosts", 0, F_STR, "file", NULL, "The server's SSH host keys (default: trust the first)" },
	{ "profile", 0, F_LIST, "strings", NULL, "Also take the services with this profile" },
	{ "prune", 0, F_BOOL, NULL, NULL, "Remove services that the file no longer has" },
	{ "registry-secret", 0, F_STR, "secret", NULL, "Secret with a config.json that has logins of registries",
	  "secret" },
	{ "webhook-secret", 0, F_STR, "secret", NULL, "Take webhooks that are signed with this secret", "secret" },
};

const struct command stack_follow_command = {
	.name = "follow",
	.usage = "[URL] STACK",
	.summary = "Build and deploy a stack at each push to a git repository",
	.more = "A URL replaces all settings, and deploys the branch's present commit with all rights. Later\n"
		"commits have the limits of a stack's key. Without a URL, only the named settings change, and\n"
		"the branch is deployed now, also after a rollback or a failed build.",
	FLAGS(follow_flags),
	.run = run_follow,
	.min = 1,
	.max = 2,
	.comp = "stack",
	.example = "  meshctl stack follow https://git.example.org/shop.git --branch main -c stack.yml shop\n"
		   "  meshctl stack follow --env TAG=2 shop\n"
		   "  meshctl stack follow shop",
};

/* ---- approve ---- */

static int run_approve(struct cli *c, struct mesh_err *err)
{
	const char *stack = c->args[1];
	CLEAN_FREE char *commit = url_dup(c->args[0]);
	CLEAN_FREE char *author = url_dup(release_author() ?: "");
	int rc = check_name(stack, err);

	if (rc)
		return rc;
	rc = api_post(c, NULL, NULL, err, PATH "/approve?commit=%s&author=%s", stack, commit, author);
	return rc || flag_bool(c, "detach") ? rc : await_release(c, stack, err);
}

static const struct flag approve_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Do not wait until the release has ended" },
};

const struct command stack_approve_command = {
	.name = "approve",
	.usage = "COMMIT STACK",
	.summary = "Deploy a waiting commit of a followed branch",
	.more = "A commit waits if it asks for more than its stack has, such as a port or a path of the nodes.\n"
		"Review it first: it is deployed with all rights. Later commits keep what it has got.",
	FLAGS(approve_flags),
	.run = run_approve,
	.min = 2,
	.max = 2,
	.comp = "stack",
	.example = "  meshctl stack approve ad6caf19fa1f shop",
};

/* ---- following ---- */

static const struct column columns[] = {
	{ "Stack", "STACK" },   { "Repository", "REPOSITORY" }, { "Branch", "BRANCH" },
	{ "Commit", "COMMIT" }, { "State", "STATE" },           { "Notify", "NOTIFY" },
	{ "Error", "ERROR" },   { "Webhook", "WEBHOOK" },       { "Log", "LOG" },
};
static const struct list_view view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Stack}}\t{{.Repository}}\t{{.Branch}}\t{{.Commit}}\t{{.State}}\t{{.Notify}}\t{{.Error}}", "Stack"
};

static json_t *row_of(const json_t *f)
{
	return json_pack("{s:s,s:s,s:s,s:o,s:s,s:s,s:s,s:s,s:s}", "Stack", js(f, "Stack"), "Repository",
	                 js(f, "Repository.URL"), "Branch", js(f, "Repository.Branch"), "Commit",
	                 json_sprintf("%.12s", js(f, "Status.Commit")), "State",
	                 jo(f, "Repository") ? js(f, "Status.State") : "", "Notify", js(f, "Notify.URL"), "Error",
	                 *problem_of(f) ? problem_of(f) : js(f, "Notify.Error"), "Webhook", js(f, "Webhook"), "Log",
	                 js(f, "Status.Log"));
}

static int run_following(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *stack = url_dup(c->nargs ? c->args[0] : "");
	JSON_CLEAN answer = NULL;
	JSON_CLEAN rows = json_array();

	if (flag_bool(c, "log") && !*stack)
		return mesh_fail(err, MESH_E_USAGE, "--log needs a stack");
	int rc = api_get(c, &answer, err, PATH, stack);
	if (rc)
		return explain(rc, err);
	if (flag_bool(c, "log")) {
		fputs(js(answer, "Status.Log"), stdout);
		return 0;
	}
	if (*stack)
		json_array_append_new(rows, row_of(answer));
	EACH(f, answer)
		json_array_append_new(rows, row_of(f));
	sort_rows(rows, "Stack");
	rc = list_print(&view, rows, flag_str(c, "format"), false, err);
	restoring_print_note(c);
	return rc;
}

static const struct flag following_flags[] = {
	FORMAT_LIST_FLAG,
	{ "log", 0, F_BOOL, NULL, NULL, "Print the output of the stack's last build and deploy" },
};

const struct command stack_following_command = {
	.name = "following",
	.usage = "[STACK]",
	.summary = "List the repositories that stacks follow, and their state",
	FLAGS(following_flags),
	.run = run_following,
	.max = 1,
	.comp = "stack",
	.example = "  meshctl stack following\n"
		   "  meshctl stack following --log shop",
};

/* ---- unfollow, notify ---- */

/* part: "repository" or "notify". body NULL removes it. */
static int change(struct cli *c, const char *part, json_t *body, struct mesh_err *err)
{
	const char *stack = c->args[c->nargs - 1];
	int rc = check_name(stack, err);

	if (rc)
		return rc;
	rc = body ? api_post(c, body, NULL, err, PATH "/%s", stack, part)
	          : api_delete(c, NULL, err, PATH "/%s", stack, part);
	if (!rc)
		printf("%s\n", stack);
	return explain(rc, err);
}

static int run_unfollow(struct cli *c, struct mesh_err *err)
{
	return change(c, "repository", NULL, err);
}

const struct command stack_unfollow_command = {
	.name = "unfollow",
	.usage = "STACK",
	.summary = "Stop following a repository; the stack runs on",
	.run = run_unfollow,
	.min = 1,
	.max = 1,
	.comp = "stack",
	.example = "  meshctl stack unfollow shop",
};

static int run_notify(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN body = json_pack("{s:s,s:s}", "URL", c->args[0], "Secret", flag_str(c, "secret"));

	if (flag_bool(c, "rm") != (c->nargs == 1))
		return mesh_fail(err, MESH_E_USAGE, "expected either a URL or --rm. See '%s --help'.", c->path);
	return change(c, "notify", flag_bool(c, "rm") ? NULL : body, err);
}

static const struct flag notify_flags[] = {
	{ "rm", 0, F_BOOL, NULL, NULL, "Post no more" },
	{ "secret", 0, F_STR, "secret", NULL, "Sign each post with this secret", "secret" },
};

const struct command stack_notify_command = {
	.name = "notify",
	.usage = "[URL] STACK",
	.summary = "Post the end of each release of a stack to a webhook",
	FLAGS(notify_flags),
	.run = run_notify,
	.min = 1,
	.max = 2,
	.comp = "stack",
	.example = "  meshctl stack notify https://chat.example.org/hooks/x7k2 shop\n"
		   "  meshctl stack notify --rm shop",
};
