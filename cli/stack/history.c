/* SPDX-License-Identifier: GPL-2.0-or-later */
/* stack history and stack rollback. */
#include "cli/compose/compose.h"
#include "cli/core/show.h"
#include "cli/stack/release/objects.h"
#include "cli/stack/release/same.h"
#include "cli/stack/release/steps.h"
#include "cli/stack/stack.h"

#define NAMES_SHOWN 3

static int fetch_history(struct cli *c, const char *stack, json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(stack);
	int rc = stack_name_check(stack, err);

	if (!rc)
		rc = api_get(c, out, err, "/_mesh/stacks/%s", name);
	if (rc == MESH_E_NOT_FOUND)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "this daemon keeps no releases: it is no meshd");
	if (!rc && !json_array_size(jo(*out, "Releases")))
		return mesh_fail(err, MESH_E_NOT_FOUND, "stack %s has no releases: meshctl stack deploy makes one",
		                 stack);
	return rc;
}

/* The service's key in the file. */
static const char *key_of(const char *stack, const char *name)
{
	return starts_with(name, stack) && name[strlen(stack)] == '_' ? name + strlen(stack) + 1 : name;
}

/* ---- history ---- */

static void put_action(struct buf *out, const json_t *release, const char *action, const char *verb)
{
	const json_t *step;
	size_t i, n = 0;

	json_array_foreach(jo(release, "Services"), i, step) {
		if (!step_is(step, NULL, action) || n++ >= NAMES_SHOWN)
			continue;
		if (n == 1)
			buf_printf(out, "%s%s", out->len ? "; " : "", verb);
		buf_printf(out, "%s %s", n > 1 ? "," : "", key_of(js(release, "Stack"), js(step, "Name")));
	}
	if (n > NAMES_SHOWN)
		buf_printf(out, " and %zu more", n - NAMES_SHOWN);
}

static void describe(json_t *release)
{
	CLEAN_FREE char *age = age_of(js(release, "CreatedAt"));
	CLEAN_FREE char *commit = short_id(js(release, "Commit"), false);
	CLEAN_BUF struct buf text = { 0 };

	if (ji(release, "RollbackOf"))
		buf_printf(&text, "back to %lld", (long long)ji(release, "RollbackOf"));
	if (*js(release, "ImagesFrom"))
		buf_printf(&text, "images from %s", js(release, "ImagesFrom"));
	put_action(&text, release, "create", "creates");
	put_action(&text, release, "update", jb(release, "OnlyScales") ? "scales" : "updates");
	put_action(&text, release, "remove", "removes");
	if (!text.len)
		buf_puts(&text,
		         !json_array_size(jo(release, "Services")) ? js(release, "Message") : "changes no service");
	json_object_set_new(release, "Changes", json_string(buf_str(&text)));
	json_object_set_new(release, "CreatedSince", json_sprintf("%s ago", age));
	json_object_set_new(release, "ShortCommit", json_string(commit) ?: json_string(""));
}

static void print_notes(const json_t *stack)
{
	const char *gap = "\n";
	const json_t *one;
	size_t i;

	json_array_foreach(jo(stack, "Releases"), i, one) {
		if (!*js(one, "Message") || streq(js(one, "State"), "completed") ||
		    !json_array_size(jo(one, "Services")))
			continue;
		printf("%sRelease %lld: %s\n", gap, (long long)ji(one, "Number"), js(one, "Message"));
		gap = "";
	}
	json_array_foreach(jo(stack, "Drift"), i, one)
		printf("%s%s%s", i ? "," : gap, i ? " " : "Not as the newest release has them: ", js(one, ""));
	printf("%s", i ? "\n" : "");
}

static const struct column columns[] = { { "Number", "RELEASE" },       { "CreatedSince", "CREATED" },
	                                 { "CreatedAt", "CREATED AT" }, { "Author", "AUTHOR" },
	                                 { "ShortCommit", "COMMIT" },   { "Commit", "COMMIT" },
	                                 { "State", "STATE" },          { "Changes", "CHANGES" },
	                                 { "Message", "MESSAGE" } };
static const struct list_view view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Number}}\t{{.CreatedSince}}\t{{.Author}}\t{{.ShortCommit}}\t{{.State}}\t{{.Changes}}", "Number"
};

static int run_history(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN stack = NULL;
	int rc = fetch_history(c, c->args[0], &stack, err);

	if (rc)
		return rc;
	EACH(release, jo(stack, "Releases"))
		describe(release);
	if (streq(flag_str(c, "format"), "json")) /* with all fields, and not only the columns */
		return inspect_print(jo(stack, "Releases"), "json", err);
	rc = list_print(&view, jo(stack, "Releases"), flag_str(c, "format"), false, err);
	if (!rc && !flag_given(c, "format"))
		print_notes(stack);
	return rc;
}

static const struct flag history_flags[] = { FORMAT_LIST_FLAG };

const struct command stack_history_command = {
	.name = "history",
	.usage = "STACK",
	.summary = "Show the last ten releases of a stack",
	.more = "It also says why a release waits or has failed, and which services were changed by other means.\n"
		"'stack logs --release' shows what the tasks of a failed release have printed.",
	FLAGS(history_flags),
	.run = run_history,
	.min = 1,
	.max = 1,
	.comp = "stack",
	.example = "  meshctl stack history shop\n"
		   "  meshctl stack history --format json shop",
};

/* ---- rollback ---- */

/* Brings a kept plan into the form of compose_plan. */
static json_t *plan_of(const char *stack, const json_t *kept)
{
	json_t *plan = json_pack("{s:[],s:[]}", "networks", "services");

	EACH(one, jo(kept, "Networks"))
		json_array_append_new(jo(plan, "networks"),
		                      json_pack("{s:s,s:O}", "name", js(one, "Name"), "body", one));
	EACH(one, jo(kept, "Services")) {
		json_t *after = json_array();
		EACH(d, jo(one, "After"))
			json_array_append_new(after, json_pack("{s:s,s:s,s:b}", "service",
			                                       key_of(stack, js(d, "Service")), "condition",
			                                       js(d, "Condition"), "required", jb(d, "Required")));
		json_array_append_new(jo(plan, "services"),
		                      json_pack("{s:s,s:O,s:o}", "key", key_of(stack, js(one, "Spec.Name")), "body",
		                                jo(one, "Spec"), "after", after));
	}
	return plan;
}

/* A service that no release has deployed is not removed by going back. */
static json_t *released_services(const json_t *releases)
{
	json_t *names = json_object();

	EACH(release, releases)
		EACH(step, jo(release, "Services"))
			json_object_set_new(names, js(step, "Name"), json_true());
	return names;
}

/* A job with a schedule goes back as a service does. */
static bool runs_once(const json_t *spec)
{
	return (jo(spec, "Mode.ReplicatedJob") || jo(spec, "Mode.GlobalJob")) &&
	       !json_object_get(jo(spec, "Labels"), "mesh.cron");
}

/* An older migration may refuse the newer database, or undo it. now: the plan of the newest release. */
static void leave_jobs_out(const struct release_request *r, const json_t *now, json_t *prunable)
{
	json_t *services = jo(r->plan, "services");

	for (size_t i = 0; i < json_array_size(services);) {
		const json_t *spec = jo(json_array_get(services, i), "body");
		const char *name = js(spec, "Name");
		if (!runs_once(spec)) {
			i++;
			continue;
		}
		if (!stack_same_spec(spec, jo(list_find(jo(now, "Services"), "Spec.Name", name), "Spec")))
			fprintf(*r->format ? stderr : stdout,
			        "Leaving out job %s. To run it too: meshctl stack rollback --with-jobs --to %lld %s\n",
			        name, (long long)r->rollback_of, r->stack);
		json_object_del(prunable, name);
		json_array_remove(services, i);
	}
}

static void name_target(const struct release_request *r, const json_t *releases)
{
	const json_t *one;
	size_t i;

	printf("%s stack %s back to release %lld", r->dry_run ? "Would roll" : "Rolling", r->stack,
	       (long long)r->rollback_of);
	json_array_foreach(releases, i, one)
		if (ji(one, "Number") == r->rollback_of && *js(one, "Commit"))
			printf(" (commit %.12s)", js(one, "Commit"));
	printf("\n");
}

/* Returns -1 if the spec does not decide the number of tasks. */
static long long replicas_of(const json_t *spec)
{
	if (!jo(spec, "Mode.Replicated.Replicas") || json_object_get(jo(spec, "Labels"), "mesh.autoscale"))
		return -1;
	return ji(spec, "Mode.Replicated.Replicas");
}

static long long planned_replicas(const json_t *plan, const char *service)
{
	return replicas_of(jo(list_find(jo(plan, "Services"), "Spec.Name", service), "Spec"));
}

/* release is the newest one, and newest is its plan. target is the plan to which the stack goes back. */
static int warn_of_replicas(struct cli *c, const json_t *release, const json_t *newest, const json_t *target,
                            struct mesh_err *err)
{
	CLEAN_FREE char *label = xasprintf(STACK_LABEL "=%s", c->args[0]);
	CLEAN_FREE char *filter = api_filter1("label", label);
	JSON_CLEAN services = NULL;
	int rc = api_get(c, &services, err, "/services?filters=%s", filter);

	if (rc)
		return rc;

	/* A release that has not completed may never have set its replicas. */
	bool passes_over = !flag_given(c, "to") && streq(js(release, "State"), "completed") &&
	                   !json_equal(jo(newest, "Services"), jo(target, "Services"));
	EACH(one, services) {
		const char *name = js(one, "Spec.Name");
		long long now = ji(one, "Spec.Mode.Replicated.Replicas"), released = planned_replicas(newest, name);

		if (passes_over && released >= 0 && now != released)
			fprintf(stderr,
			        "warning: service %s was scaled from %lld to %lld by hand or by docker's client. That "
			        "is no step to undo, so this rollback goes further back. To undo only the scaling: "
			        "meshctl stack rollback --to %lld %s\n",
			        name, released, now, (long long)ji(release, "Number"), c->args[0]);
		if (now > 0 && planned_replicas(target, name) == 0)
			fprintf(stderr,
			        "warning: service %s has 0 replicas in that release, so this rollback stops it. To "
			        "start it again: meshctl service scale %s=%lld\n",
			        name, name, now);
	}
	return 0;
}

static int run_rollback(struct cli *c, struct mesh_err *err)
{
	struct release_request r = { .stack = c->args[0], .prune = true };
	CLEAN_FREE char *name = url_dup(r.stack);
	JSON_CLEAN stack = NULL;
	JSON_CLEAN kept = NULL;
	JSON_CLEAN newest = NULL;
	int rc = release_read_flags(c, &r, err);

	if (!rc)
		rc = fetch_history(c, r.stack, &stack, err);
	if (rc)
		return rc;
	if (flag_given(c, "if-version"))
		r.if_version = flag_str(c, "if-version");
	r.rollback_of = flag_given(c, "to") ? flag_int(c, "to") : ji(stack, "WayBack");
	if (r.rollback_of <= 0)
		return mesh_fail(err, MESH_E_NOT_FOUND,
		                 "stack %s has no such release to go back to: see meshctl stack history %s, and name "
		                 "one with --to",
		                 r.stack, r.stack);
	rc = api_get(c, &kept, err, "/_mesh/stacks/%s/plan?release=%lld", name, (long long)r.rollback_of);
	if (!rc)
		rc = api_get(c, &newest, err, "/_mesh/stacks/%s/plan", name);
	if (rc)
		return rc;
	JSON_CLEAN plan = plan_of(r.stack, kept);
	JSON_CLEAN prunable = released_services(jo(stack, "Releases"));
	r.plan = plan;
	r.prunable = prunable;
	if (!*r.format)
		name_target(&r, jo(stack, "Releases"));
	if (!flag_bool(c, "with-jobs"))
		leave_jobs_out(&r, newest, prunable);
	fflush(stdout);
	EACH(note, jo(kept, "Notes"))
		fprintf(stderr, "note: %s\n", js(note, ""));

	rc = warn_of_replicas(c, json_array_get(jo(stack, "Releases"), 0), newest, kept, err);
	if (rc)
		return rc;
	return release_submit(c, &r, err);
}

static const struct flag rollback_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting for the stack services to converge" },
	RELEASE_FLAGS,
	{ "if-version", 0, F_STR, "version", NULL, "Refuse if the stack no longer has this Version" },
	{ "to", 0, F_INT, NULL, NULL, "The number of a release in \"stack history\"" },
	{ "with-jobs", 0, F_BOOL, NULL, NULL, "Also run the jobs that differ, such as an earlier migration" },
};

const struct command stack_rollback_command = {
	.name = "rollback",
	.usage = "STACK",
	.summary = "Return a stack to an earlier release",
	.more = "Without --to, it undoes the last deploy or update. Scaling by hand does not count.\n"
		"The rollback is a new release, with the images, secrets and configs of the earlier one.\n"
		"Volumes, and jobs without a schedule, stay as they are.",
	FLAGS(rollback_flags),
	.run = run_rollback,
	.min = 1,
	.max = 1,
	.comp = "stack",
	.example = "  meshctl stack rollback shop\n"
		   "  meshctl stack rollback --to 3 --dry-run shop",
};
