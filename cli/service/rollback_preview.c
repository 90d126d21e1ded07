/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/rollback_preview.h"

#include <stdio.h>

#include "base/spec/changes.h"
#include "cli/core/api.h"
#include "cli/service/history.h"

/* Gives the spec that the service would get. */
static int fetch_target(struct cli *c, const json_t *service, json_t **out, struct mesh_err *err)
{
	const char *name = js(service, "Spec.Name");

	if (!flag_given(c, "to")) {
		*out = json_deep_copy(jo(service, "PreviousSpec"));
		return *out ? 0 : mesh_fail(err, MESH_E_NOT_FOUND, "service %s does not have a previous spec", name);
	}

	JSON_CLEAN history = nullptr;
	int rc = api_get(c, &history, err, "/_mesh/services/%s/history", js(service, "ID"));
	if (rc)
		return rc;

	EACH(one, history) {
		if (ji(one, "Version") != flag_int(c, "to"))
			continue;
		/* A return to a version undoes no forced update. */
		*out = json_deep_copy(jo(one, "Spec"));
		json_object_set(jo(*out, "TaskTemplate"), "ForceUpdate", jo(service, "Spec.TaskTemplate.ForceUpdate"));
		return 0;
	}
	return mesh_fail(err, MESH_E_NOT_FOUND, "service %s has no version %lld: see meshctl service history %s", name,
	                 (long long)flag_int(c, "to"), name);
}

static void print_step(const json_t *step)
{
	printf("Would roll back service %s: %s\n", js(step, "Name"),
	       jb(step, "Restarts") ? "restarts its tasks" : "restarts no task");
	EACH(change, jo(step, "Changes")) {
		CLEAN_FREE char *text = change_text(change);
		printf("    %s\n", text);
	}
}

int rollback_preview_print(struct cli *c, const json_t *service, struct mesh_err *err)
{
	JSON_CLEAN target = nullptr;
	JSON_CLEAN networks = nullptr;
	int rc = fetch_target(c, service, &target, err);
	if (rc)
		return rc;
	rc = api_get(c, &networks, err, "/networks");
	if (rc)
		return rc;

	JSON_CLEAN from = change_with_network_names(jo(service, "Spec"), networks);
	JSON_CLEAN to = change_with_network_names(target, networks);
	json_t *changes = spec_changes(from, to);
	JSON_CLEAN steps = json_pack("[{s:s,s:s,s:s,s:b,s:o}]", "Kind", "service", "Name", js(from, "Name"), "Action",
	                             json_array_size(changes) ? "update" : "keep", "Restarts",
	                             spec_changes_restart(from, to) != SPEC_RESTARTS_NONE, "Changes", changes);
	if (!flag_given(c, "format")) {
		print_step(json_array_get(steps, 0));
		return 0;
	}

	CLEAN_FREE char *text = json_line(steps);
	printf("%s\n", text);
	return 0;
}
