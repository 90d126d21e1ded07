/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/os/clock.h"
#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/compose/compose.h"
#include "cli/service/history.h"
#include "cli/service/findings.h"
#include "cli/service/progress.h"
#include "cli/service/rollback_preview.h"
#include "cli/service/route.h"
#include "cli/service/service.h"
#include "cli/service/suggest.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

/* ---- ls ------------------------------------------------------------------------------------------ */

static const struct column ls_columns[] = {
	{ "ID", "ID" },       { "Name", "NAME" },   { "Mode", "MODE" }, { "Replicas", "REPLICAS" },
	{ "Image", "IMAGE" }, { "Ports", "PORTS" },
};
static const struct list_view ls_view = { ls_columns, ARRAY_SIZE(ls_columns),
	                                  "table {{.ID}}\t{{.Name}}\t{{.Mode}}\t{{.Replicas}}\t{{.Image}}\t{{.Ports}}",
	                                  "ID" };

static const char *mode_of(const json_t *s)
{
	return jo(s, "Spec.Mode.Global")          ? "global"
	       : jo(s, "Spec.Mode.GlobalJob")     ? "global job"
	       : jo(s, "Spec.Mode.ReplicatedJob") ? "replicated job"
	                                          : "replicated";
}

static char *replicas_of(const json_t *s)
{
	long long running = ji(s, "ServiceStatus.RunningTasks"), desired = ji(s, "ServiceStatus.DesiredTasks");
	long long max = ji(s, "Spec.TaskTemplate.Placement.MaxReplicas");

	if (jo(s, "Spec.Mode.GlobalJob") || jo(s, "Spec.Mode.ReplicatedJob")) {
		long long complete = ji(s, "ServiceStatus.CompletedTasks");
		long long total = jo(s, "Spec.Mode.ReplicatedJob") ? ji(s, "Spec.Mode.ReplicatedJob.TotalCompletions")
		                                                   : desired + complete;
		CLEAN_FREE char *next = local_time_of(js(s, "JobStatus.NextExecution"));
		const char *before = *next ? ", next " : jo(s, "JobStatus.Error") ? ", no next time" : "";
		CLEAN_FREE char *missed = xasprintf(", %lld missed", (long long)ji(s, "JobStatus.Missed"));
		/* RFC 3339 in UTC sorts by time. A later run ends the note. */
		bool lately = strcmp(js(s, "JobStatus.LastMissed"), js(s, "JobStatus.LastExecution")) > 0;
		return xasprintf("%lld/%lld (%lld/%lld completed)%s%s%s", running, desired, complete, total,
		                 lately ? missed : "", before, next);
	}
	if (jo(s, "Autoscale"))
		return xasprintf("%lld/%lld (%lld-%lld)", running, desired, (long long)ji(s, "Autoscale.Min"),
		                 (long long)ji(s, "Autoscale.Max"));
	if (max)
		return xasprintf("%lld/%lld (max %lld per node)", running, desired, max);
	return xasprintf("%lld/%lld", running, desired);
}

static int run_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN services = NULL;
	JSON_CLEAN rows = json_array();
	bool quiet = flag_bool(c, "quiet");

	CLEAN_FREE char *filters = api_filters(flag_list(c, "filter"), err);
	if (!filters)
		return MESH_E_USAGE;
	int rc = api_get(c, &services, err, "/services?status=true%s%s", *filters ? "&" : "", filters);
	if (rc < 0)
		return rc;
	sort_rows(services, "Spec.Name");
	JSON_CLEAN routes = quiet ? NULL : routes_of_services(c, services);
	EACH(s, services) {
		CLEAN_FREE char *id = short_id(js(s, "ID"), false);
		CLEAN_FREE char *replicas = replicas_of(s);
		CLEAN_FREE char *image = image_name(js(s, "Spec.TaskTemplate.ContainerSpec.Image"));
		CLEAN_FREE char *published = ports_text(jo(s, "Endpoint.Ports"), "ingress");
		CLEAN_FREE char *urls = routes_text(routes, js(s, "ID"));
		CLEAN_FREE char *ports = xasprintf("%s%s%s", published, *published && *urls ? ", " : "", urls);
		json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s,s:s,s:s}", "ID", id, "Name", js(s, "Spec.Name"),
		                                      "Mode", mode_of(s), "Replicas", replicas, "Image", image, "Ports",
		                                      ports));
	}
	return list_print(&ls_view, rows, flag_str(c, "format"), quiet, err);
}

char *service_scale_text(const json_t *s)
{
	const json_t *a = jo(s, "Autoscale");
	if (!a)
		return NULL;
	CLEAN_FREE char *age = age_of(js(a, "Since"));
	CLEAN_FREE char *floor = NULL;
	*age = (char)tolower((unsigned char)*age);
	int64_t until = 0;
	if (!parse_time(js(a, "FloorUntil"), &until) && until > clock_wall_ns())
		floor = xasprintf("; not fewer than %lld until %.19sZ", (long long)ji(a, "Floor"), js(a, "FloorUntil"));
	const char *withheld = js(a, "Withheld");
	if (*withheld || ji(a, "Before") == ji(a, "Target"))
		return xasprintf("%lld task%s: %s%s", (long long)ji(a, "Target"), ji(a, "Target") == 1 ? "" : "s",
		                 *withheld ? withheld : js(a, "Why"), floor ? floor : "");
	return xasprintf("from %lld to %lld tasks %s ago: %s%s", (long long)ji(a, "Before"), (long long)ji(a, "Target"),
	                 age, js(a, "Why"), floor ? floor : "");
}

/* ---- ps ------------------------------------------------------------------------------------------ */

/* The tasks of a pod belong together: adds a filter for each service of s's pod, except s. */
static int add_pod(struct cli *c, json_t *s, struct str_list *filters, struct mesh_err *err)
{
	JSON_CLEAN all = NULL;
	json_t *labels = jo(s, "Spec.Labels");
	const char *pod = json_string_value(json_object_get(labels, "mesh.pod"));

	if (!pod)
		return 0;
	CLEAN_FREE char *label = xasprintf("mesh.pod=%s", pod);
	CLEAN_FREE char *query = api_filter1("label", label);
	int rc = api_get(c, &all, err, "/services?filters=%s", query);
	EACH(o, all) {
		json_t *stack = json_object_get(jo(o, "Spec.Labels"), STACK_LABEL);
		json_t *ours = json_object_get(labels, STACK_LABEL);
		if (!strcmp(js(o, "ID"), js(s, "ID")) || (stack != ours && !json_equal(stack, ours)))
			continue;
		CLEAN_FREE char *f = xasprintf("service=%s", js(o, "ID"));
		strs_add(filters, f);
	}
	return rc;
}

static int run_ps(struct cli *c, struct mesh_err *err)
{
	struct str_list filters = { 0 }, said = { 0 };
	JSON_CLEAN tasks = NULL;
	int missing = 0, rc = 0;
	json_t *t;
	size_t k;

	for (size_t i = 0; i < flag_list(c, "filter")->n; i++)
		strs_add(&filters, flag_list(c, "filter")->v[i]);
	size_t before = filters.n;
	for (int i = 0; i < c->nargs && !rc; i++) {
		JSON_CLEAN s = NULL;
		CLEAN_FREE char *arg = url_dup(c->args[i]);
		rc = api_get(c, &s, err, "/services/%s", arg);
		if (rc == MESH_E_NOT_FOUND) {
			missing++;
			rc = 0;
			CLEAN_FREE char *suggestion = service_suggestion(c, c->args[i]);
			fprintf(stderr, "no such service: %s%s\n", c->args[i], suggestion);
		} else if (!rc) {
			CLEAN_FREE char *f = xasprintf("service=%s", js(s, "ID"));
			CLEAN_FREE char *scale = service_scale_text(s);
			strs_add(&filters, f);
			if (scale && !flag_bool(c, "quiet") && !flag_given(c, "format")) {
				fprintf(stderr, "%s: %s\n", js(s, "Spec.Name"), scale);
				CLEAN_FREE char *of_task =
					xasprintf("%lld to %lld tasks: %s", (long long)ji(s, "Autoscale.Before"),
				                  (long long)ji(s, "Autoscale.Target"), js(s, "Autoscale.Why"));
				strs_add(&said, *js(s, "Autoscale.Withheld") ? js(s, "Autoscale.Withheld") : of_task);
			}
			rc = add_pod(c, s, &filters, err);
		}
	}
	if (!rc && filters.n > before) {
		CLEAN_FREE char *query = api_filters(&filters, err);
		rc = query ? api_get(c, &tasks, err, "/tasks?%s", query) : MESH_E_USAGE;
		json_array_foreach(tasks, k, t) /* a task says it, too, for docker's client */
			if (strs_has(&said, js(t, "Status.Err")))
				jset(t, "Status.Err", json_string(""));
		if (!rc)
			rc = tasks_print(c, tasks, err);
	}
	strs_clear(&filters);
	strs_clear(&said);
	return rc < 0 ? rc : missing ? 1 : rc;
}

/* ---- scale, restart, rm, rollback ---------------------------------------------------------------- */

static int get_service(struct cli *c, const char *name, json_t **s, struct mesh_err *err)
{
	CLEAN_FREE char *arg = url_dup(name);
	int rc = api_get(c, s, err, "/services/%s?insertDefaults=false", arg);

	return service_suggest(c, name, rc, err);
}

/* Sends the service's spec, and prints the answer's warnings. */
static int update_service(struct cli *c, json_t *s, const char *query, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;

	int rc = api_post(c, jo(s, "Spec"), &answer, err, "/services/%s/update?%sversion=%lld", js(s, "ID"), query,
	                  (long long)ji(s, "Version.Index"));
	if (rc < 0)
		return rc;
	EACH(w, jo(answer, "Warnings"))
		fprintf(stderr, "%s\n", json_string_value(w));
	return 0;
}

static int scale_one(struct cli *c, const char *name, long long n, struct progress_mark *mark, struct mesh_err *err)
{
	JSON_CLEAN s = NULL;
	int rc = get_service(c, name, &s, err);

	if (rc < 0)
		return rc;
	json_t *spec = jo(s, "Spec");
	if (jo(spec, "Mode.Replicated"))
		jset(spec, "Mode.Replicated.Replicas", json_integer(n));
	else if (jo(spec, "Mode.ReplicatedJob"))
		jset(spec, "Mode.ReplicatedJob.TotalCompletions", json_integer(n));
	else
		return mesh_fail(err, MESH_E_INVALID, "scale can only be used with replicated or replicated-job mode");
	rc = flag_bool(c, "detach") ? 0 : progress_prepare(c, js(s, "ID"), mark, err);
	if (rc)
		return rc;
	rc = update_service(c, s, "", err);
	if (rc < 0)
		return rc;
	printf("%s scaled to %lld\n", name, n);
	fflush(stdout);
	return 0;
}

static int run_scale(struct cli *c, struct mesh_err *err)
{
	struct str_list done = { 0 };
	struct progress_mark mark = { 0 };
	int rc = 0, status = 0;

	for (int i = 0; i < c->nargs; i++) {
		const char *eq = strchr(c->args[i], '=');
		char *end = NULL;
		if (!eq || eq == c->args[i])
			return mesh_fail(err, MESH_E_INVALID, "invalid scale specifier '%s'\nSee '%s --help'.",
			                 c->args[i], c->path);
		long long n = strtoll(eq + 1, &end, 10);
		if (end == eq + 1 || *end || n < 0)
			return mesh_fail(err, MESH_E_INVALID, "%.*s: invalid replicas value %s: not a whole number",
			                 (int)(eq - c->args[i]), c->args[i], eq + 1);
	}
	for (int i = 0; i < c->nargs; i++) {
		const char *eq = strchr(c->args[i], '=');
		CLEAN_FREE char *name = xstrndup(c->args[i], (size_t)(eq - c->args[i]));
		struct mesh_err why = { 0 };
		if (scale_one(c, name, atoll(eq + 1), &mark, &why) < 0) {
			fprintf(stderr, "%s: %s\n", name, why.msg);
			status = 1;
		} else {
			strs_add(&done, name);
		}
	}
	for (size_t i = 0; !rc && i < done.n && !flag_bool(c, "detach"); i++)
		rc = progress_service(c, done.v[i], &mark, false, err);
	strs_clear(&done);
	return rc ? rc : status;
}

static int restart_one(struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN s = NULL;
	int rc = get_service(c, name, &s, err);
	JSON_CLEAN task = rc == MESH_E_NOT_FOUND ? service_task_named(c, name) : NULL;

	if (task) {
		*err = (struct mesh_err){ 0 };
		findings_warn_of_files(c, "task", js(task, "ID"));
		return service_restart_task(c, name, task, err);
	}
	if (rc < 0)
		return rc;
	findings_warn_of_files(c, "service", js(s, "ID"));
	struct progress_mark mark = { 0 };
	rc = flag_bool(c, "detach") ? 0 : progress_prepare(c, js(s, "ID"), &mark, err);
	if (rc)
		return rc;
	jset(s, "Spec.TaskTemplate.ForceUpdate", json_integer(ji(s, "Spec.TaskTemplate.ForceUpdate") + 1));
	rc = update_service(c, s, "registryAuthFrom=spec&", err);
	if (rc < 0)
		return rc;
	printf("%s\n", name);
	fflush(stdout);
	return flag_bool(c, "detach") ? 0 : progress_service(c, name, &mark, flag_bool(c, "quiet"), err);
}

static int run_restart(struct cli *c, struct mesh_err *err)
{
	int rc = 0;

	for (int i = 0; i < c->nargs && !rc; i++)
		rc = restart_one(c, c->args[i], err);
	return rc;
}

static int run_rm(struct cli *c, struct mesh_err *err)
{
	return remove_each(c, "/services", "", err);
}

/* Fails if --if-version names another version than the service has. */
static int get_unchanged(struct cli *c, const char *name, json_t **service, struct mesh_err *err)
{
	int rc = get_service(c, name, service, err);
	if (rc)
		return rc;

	bool is_pinned = flag_known(c, "if-version") && flag_given(c, "if-version");
	if (is_pinned && flag_int(c, "if-version") != ji(*service, "Version.Index"))
		return mesh_fail(err, MESH_E_CONFLICT, "service %s has changed meanwhile", name);
	return 0;
}

int service_rollback(struct cli *c, const char *name, const char *query, bool detach, bool quiet, struct mesh_err *err)
{
	JSON_CLEAN s = NULL;
	CLEAN_FREE char *back = xasprintf("%srollback=previous&", query);
	struct progress_mark mark = { .is_rollback = true };

	int rc = get_unchanged(c, name, &s, err);
	if (rc)
		return rc;
	findings_warn_of_files(c, "service", js(s, "ID"));
	rc = detach ? 0 : progress_prepare(c, js(s, "ID"), &mark, err);
	if (rc)
		return rc;
	rc = update_service(c, s, back, err);
	if (rc < 0)
		return rc;
	printf("%s\n", name);
	fflush(stdout);
	return detach ? 0 : progress_service(c, name, &mark, quiet, err);
}

static int run_rollback(struct cli *c, struct mesh_err *err)
{
	bool dry_run = flag_bool(c, "dry-run");

	if (flag_given(c, "format") && (!dry_run || !streq(flag_str(c, "format"), "json")))
		return mesh_fail(err, MESH_E_USAGE, "--format needs --dry-run, and takes only json");
	if (!dry_run && !flag_given(c, "to"))
		return service_rollback(c, c->args[0], "", flag_bool(c, "detach"), flag_bool(c, "quiet"), err);

	JSON_CLEAN service = NULL;
	int rc = get_unchanged(c, c->args[0], &service, err);
	if (rc)
		return rc;
	if (dry_run)
		return rollback_preview_print(c, service, err);

	findings_warn_of_files(c, "service", c->args[0]);
	return service_rollback_to(c, c->args[0], flag_int(c, "to"), err);
}

static const struct flag ls_flags[] = {
	{ "filter", 'f', F_LIST, "filter", NULL, "Filter output based on conditions provided" },
	{ "format", 0, F_STR, NULL, NULL, "'table', 'table TEMPLATE', 'json' or a Go template" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display IDs" },
};

static const struct flag ps_flags[] = {
	{ "filter", 'f', F_LIST, "filter", NULL, "Filter output based on conditions provided" },
	{ "format", 0, F_STR, NULL, NULL, "'json' or a Go template" },
	{ "no-resolve", 0, F_BOOL, NULL, NULL, "Do not map IDs to Names" },
	{ "no-trunc", 0, F_BOOL, NULL, NULL, "Do not truncate output" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display task IDs" },
};

static const struct flag scale_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting for the service to converge" },
};

static const struct flag restart_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting for the service to converge" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress progress output" },
};

static const struct flag rollback_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting for the service to converge" },
	{ "dry-run", 0, F_BOOL, NULL, NULL, "Only show what would change" },
	{ "format", 0, F_STR, NULL, NULL, "With --dry-run: 'json'", "json" },
	{ "if-version", 0, F_UINT, "index", NULL, "Refuse if the service no longer has this Version.Index" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress progress output" },
	{ "to", 0, F_UINT, "version", NULL, "The version in \"service history\" (default: the previous spec)" },
};

static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List services",
	FLAGS(ls_flags),
	.run = run_ls,
	.example = "  meshctl service ls --filter label=tier=front",
};
static const struct command sub_ps = {
	.name = "ps",
	.usage = "SERVICE [SERVICE...]",
	.summary = "List the tasks of one or more services",
	FLAGS(ps_flags),
	.run = run_ps,
	.min = 1,
	.max = -1,
	.comp = "service",
	.example = "  meshctl service ps --filter desired-state=running web",
};
static const struct command sub_scale = {
	.name = "scale",
	.usage = "SERVICE=REPLICAS [SERVICE=REPLICAS...]",
	.summary = "Scale one or multiple replicated services",
	FLAGS(scale_flags),
	.run = run_scale,
	.min = 1,
	.max = -1,
	.comp = "service",
	.example = "  meshctl service scale web=5 worker=2",
};
static const struct command sub_restart = {
	.name = "restart",
	.usage = "SERVICE|TASK [SERVICE|TASK...]",
	.summary = "Replace the tasks of one or more services as a rolling update, or single tasks",
	.more = "The same as 'service update --force' for each service in turn, until one fails.\n"
		"It counts as an update, so a later 'service rollback' undoes only the restart.\n"
		"A task, such as web.2, is replaced alone, in the service's update order. That is no update.",
	FLAGS(restart_flags),
	.run = run_restart,
	.min = 1,
	.max = -1,
	.comp = "service",
	.example = "  meshctl service restart web\n"
		   "  meshctl service restart web.2",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "SERVICE [SERVICE...]",
	.summary = "Remove one or more services",
	.run = run_rm,
	.min = 1,
	.max = -1,
	.comp = "service",
	.example = "  meshctl service rm web",
};
static const struct command sub_rollback = {
	.name = "rollback",
	.usage = "SERVICE",
	.summary = "Revert changes to a service's configuration",
	FLAGS(rollback_flags),
	.run = run_rollback,
	.min = 1,
	.max = 1,
	.comp = "service",
	.example = "  meshctl service rollback web\n"
		   "  meshctl service rollback --to 3 web",
};

static const struct command *const subs[] = { &service_create_command,
	                                      &service_history_command,
	                                      &service_inspect_command,
	                                      &service_logs_command,
	                                      &sub_ls,
	                                      &sub_ps,
	                                      &service_rebalance_command,
	                                      &sub_restart,
	                                      &sub_rm,
	                                      &sub_rollback,
	                                      &sub_scale,
	                                      &service_split_command,
	                                      &service_update_command,
	                                      NULL };
const struct command cmd_service = {
	.name = "service",
	.summary = "Manage services",
	.subs = subs,
};
