/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/container/targets.h"

#include "cli/compose/compose.h"
#include "cli/container/names.h"
#include "cli/core/api.h"
#include "cli/core/show.h"

#define SHORT_ID_LEN 12

static int list_stack(struct cli *c, const char *name, json_t **services, struct mesh_err *err)
{
	CLEAN_FREE char *label = xasprintf(STACK_LABEL "=%s", name);
	CLEAN_FREE char *filter = api_filter1("label", label);

	return api_get(c, services, err, "/services?filters=%s", filter);
}

bool target_names_stack(struct cli *c, const char *name)
{
	JSON_CLEAN services = NULL;

	return json_text_ok(name) && !list_stack(c, name, &services, NULL) && json_array_size(services);
}

static bool names_service(struct cli *c, const char *name)
{
	CLEAN_FREE char *arg = url_dup(name);
	JSON_CLEAN service = NULL;

	return !api_get(c, &service, NULL, "/services/%s", arg) && streq(js(service, "Spec.Name"), name);
}

int target_find(struct cli *c, const char *name, struct target *out, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	bool has_container = !container_inspect(c, name, &info, NULL);
	bool is_called = *js(info, "Name") == '/' && streq(js(info, "Name") + 1, name);
	bool begins_id = strlen(name) < SHORT_ID_LEN && starts_with(js(info, "Id"), name);

	*out = (struct target){ 0 };
	if (has_container && (is_called || !begins_id))
		return 0;

	out->is_service = names_service(c, name);
	out->is_stack = target_names_stack(c, name);
	if (!has_container || (!out->is_service && !out->is_stack))
		return 0;
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "%s is a %s, and begins the id of a container. Write %.12s for that container, or a task that "
	                 "'meshctl %s ps %s' lists",
	                 name, out->is_service ? "service" : "stack", js(info, "Id"),
	                 out->is_service ? "service" : "stack", name);
}

/* A task is starting until it is healthy. The task of a job is meant to complete. */
static bool has_container(const json_t *task)
{
	const char *desired = js(task, "DesiredState"), *state = js(task, "Status.State");
	bool stays = streq(desired, "running") || streq(desired, "complete");
	bool runs = streq(state, "running") || streq(state, "starting");

	return stays && runs && *js(task, "Status.ContainerStatus.ContainerID");
}

static int add_containers(struct cli *c, const char *service, json_t *out, struct mesh_err *err)
{
	CLEAN_FREE char *filter = api_filter1("service", service);
	JSON_CLEAN tasks = NULL;
	int rc = api_get(c, &tasks, err, "/tasks?filters=%s", filter);
	if (rc)
		return rc == MESH_E_NOT_FOUND ? 0 : rc;

	EACH(t, tasks) {
		if (!has_container(t))
			continue;

		CLEAN_FREE char *name = ji(t, "Slot") ? xasprintf("%s.%lld", service, (long long)ji(t, "Slot"))
		                                      : xasprintf("%s.%s.%s", service, js(t, "NodeID"), js(t, "ID"));
		json_array_append_new(
			out, json_pack("{s:s,s:s}", "Name", name, "ID", js(t, "Status.ContainerStatus.ContainerID")));
	}
	return 0;
}

int target_containers(struct cli *c, const char *name, struct target target, json_t **out, struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	JSON_CLEAN services = NULL;
	int rc = target.is_stack ? list_stack(c, name, &services, err) : 0;

	if (target.is_service)
		strs_add(&names, name);
	EACH(service, services)
		strs_add_once(&names, js(service, "Spec.Name"));

	*out = json_array();
	for (size_t i = 0; i < names.n && !rc; i++)
		rc = add_containers(c, names.v[i], *out, err);
	sort_rows(*out, "Name");
	return rc;
}
