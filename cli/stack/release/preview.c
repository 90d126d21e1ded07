/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/preview.h"

#include <stdio.h>

#include "base/spec/changes.h"
#include "cli/core/api.h"
#include "cli/core/format.h"
#include "cli/service/history.h"
#include "cli/stack/release/passwords.h"
#include "cli/stack/release/same.h"

static const char *mode_of(const json_t *spec)
{
	return json_object_iter_key(json_object_iter(jo(spec, "Mode"))) ?: "Replicated";
}

static char *note_on(const json_t *old, enum spec_restart which, long long tasks)
{
	if (strstr(mode_of(jo(old, "Spec")), "Job"))
		return xstrdup(json_object_get(jo(old, "Spec.Labels"), "mesh.cron") ? "takes effect at its next run"
		                                                                    : "runs again");
	if (!which && strstr(js(old, "UpdateStatus.State"), "paused"))
		return xstrdup("resumes its paused update");
	if (which == SPEC_RESTARTS_MISPLACED && tasks)
		return xstrdup("restarts the tasks whose node no longer fits");
	return which && tasks ? xasprintf("restarts %lld task%s", tasks, tasks == 1 ? "" : "s")
	                      : xstrdup("restarts no task");
}

/* Tasks that a smaller number of replicas removes are not restarted. */
static int count_tasks(struct cli *c, const json_t *old, const json_t *spec, long long *n, struct mesh_err *err)
{
	CLEAN_FREE char *filter = api_filter1("id", js(old, "ID"));
	JSON_CLEAN found = NULL;
	int rc = api_get(c, &found, err, "/services?status=true&filters=%s", filter);

	*n = ji(json_array_get(found, 0), "ServiceStatus.DesiredTasks");
	if (!jo(old, "Autoscale") && jo(spec, "Mode.Replicated.Replicas") && ji(spec, "Mode.Replicated.Replicas") < *n)
		*n = ji(spec, "Mode.Replicated.Replicas");
	return rc;
}

static int describe_update(const struct steps *s, json_t *entry, const json_t *spec, const json_t *networks,
                           struct mesh_err *err)
{
	const json_t *old = list_find(s->services, "Spec.Name", js(spec, "Name"));
	JSON_CLEAN stored = stored_spec(old);
	long long tasks = 0;

	if (!streq(mode_of(stored), mode_of(spec)))
		return mesh_fail(err, MESH_E_INVALID, "service mode change is not allowed: remove service %s first",
		                 js(spec, "Name"));
	int rc = count_tasks(s->c, old, spec, &tasks, err);
	if (rc)
		return rc;
	JSON_CLEAN from = change_with_network_names(stored, networks);
	JSON_CLEAN to = change_with_network_names(spec, networks);
	stack_fill_counts(to);
	json_t *changes = spec_changes(from, to);
	enum spec_restart which = spec_changes_restart(from, to);
	bool paused = strstr(js(old, "UpdateStatus.State"), "paused");
	bool restarts = tasks && !strstr(mode_of(spec), "Job") && (paused || which);
	CLEAN_FREE char *note = note_on(old, which, tasks);
	passwords_mask(changes, from, to, jo(s->r->source, "Variables"));
	jset(entry, "Changes", changes);
	jset(entry, "Restarts", json_boolean(restarts));
	jset(entry, "Tasks", json_integer(restarts ? tasks : 0));
	jset(entry, "Note", json_string(note));
	return 0;
}

static void print_entry(const json_t *e)
{
	printf("Would %s %s %s%s%s\n", js(e, "Action"), js(e, "Kind"), js(e, "Name"), *js(e, "Note") ? ": " : "",
	       js(e, "Note"));
	EACH(change, jo(e, "Changes")) {
		CLEAN_FREE char *text = change_text(change);
		printf("    %s\n", text);
	}
}

static int print_list(const json_t *list, const char *format, struct mesh_err *err)
{
	size_t changed = 0;

	if (streq(format, "json")) {
		CLEAN_FREE char *text = json_line(list);
		printf("%s\n", text);
		return 0;
	}
	if (*format)
		return inspect_print(list, format, err);
	EACH(e, list) {
		if (!streq(js(e, "Action"), "keep")) {
			print_entry(e);
			changed++;
		} else if (streq(js(e, "Kind"), "service")) {
			printf("Service %s %s\n", js(e, "Name"), *js(e, "Note") ? js(e, "Note") : "is up to date");
		}
	}
	printf(changed ? "This was a dry run: nothing has changed.\n" : "A deploy would change nothing.\n");
	return 0;
}

int preview_print(struct steps *s, const json_t *kept, struct mesh_err *err)
{
	JSON_CLEAN list = json_array();
	JSON_CLEAN networks = NULL;
	const json_t *step;
	size_t i;
	int rc = api_get(s->c, &networks, err, "/networks");

	json_array_foreach(s->list, i, step) {
		if (rc || step_named(kept, js(step, "Kind"), js(step, "Name")))
			continue;
		json_t *entry =
			json_pack("{s:s,s:s,s:s,s:b,s:i,s:s,s:[]}", "Kind", js(step, "Kind"), "Name", js(step, "Name"),
		                  "Action", js(step, "Action"), "Restarts", 0, "Tasks", 0, "Note", "", "Changes");
		json_array_append_new(list, entry);
		if (step_is(step, "service", "update"))
			rc = describe_update(s, entry, jo(step, "Spec"), networks, err);
	}
	return rc ? rc : print_list(list, s->r->format ? s->r->format : "", err);
}
