/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/container/names.h"

#include "cli/core/api.h"
#include "cli/service/suggest.h"

#define SHORT_ID_LEN 12

/* The id ends the name: "service ps" prints ID, and "service logs" web.2.ID. Returns NULL if no such task has a container. */
static json_t *container_of_task(struct cli *c, const char *name)
{
	const char *id = strrchr(name, '.') ? strrchr(name, '.') + 1 : name;
	JSON_CLEAN task = NULL;
	json_t *info = NULL;

	if (strlen(id) < SHORT_ID_LEN || id[strspn(id, "0123456789abcdefghijklmnopqrstuvwxyz")] ||
	    api_get(c, &task, NULL, "/tasks/%s", id) < 0)
		return NULL;
	const char *container = js(task, "Status.ContainerStatus.ContainerID");
	return *container && !api_get(c, &info, NULL, "/containers/%s/json", container) ? info : NULL;
}

int container_inspect(struct cli *c, const char *name, json_t **info, struct mesh_err *err)
{
	CLEAN_FREE char *arg = url_dup(name);
	int rc = api_get(c, info, err, "/containers/%s/json", arg);

	if (rc != MESH_E_NOT_FOUND || !(*info = container_of_task(c, name)))
		return rc;
	if (err)
		*err = (struct mesh_err){ 0 };
	return 0;
}

static bool is_called(const json_t *info, const char *name)
{
	return *js(info, "Name") == '/' && streq(js(info, "Name") + 1, name);
}

/* The newest running container of the service on the node that is asked; NULL if there is none. */
static json_t *container_here(struct cli *c, const char *service)
{
	CLEAN_FREE char *label = xasprintf("com.docker.swarm.service.name=%s", service),
			*filter = api_filter1("label", label);
	JSON_CLEAN list = NULL;
	json_t *info = NULL;

	if (api_get(c, &list, NULL, "/containers/json?filters=%s", filter) < 0 || !json_array_size(list) ||
	    container_inspect(c, js(json_array_get(list, 0), "Id"), &info, NULL) < 0)
		return NULL;
	return info;
}

/* The service of a task that is named by its id or as web.2; NULL if there is none. */
static json_t *service_of_task(struct cli *c, const char *name)
{
	const char *slot = strrchr(name, '.');
	CLEAN_FREE char *first = xstrndup(name, slot ? (size_t)(slot - name) : strlen(name)), *arg = url_dup(first);
	JSON_CLEAN task = NULL;
	json_t *service = NULL;

	if (slot && strlen(slot + 1) < SHORT_ID_LEN && (!slot[1] || slot[1 + strspn(slot + 1, "0123456789")]))
		return NULL; /* neither a slot nor a node's id follows the dot */
	if (!*first || (!slot && (strlen(name) < SHORT_ID_LEN || api_get(c, &task, NULL, "/tasks/%s", arg))))
		return NULL;
	return api_get(c, &service, NULL, "/services/%s", slot ? arg : js(task, "ServiceID")) ? NULL : service;
}

static int fail_unknown(struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN service = service_of_task(c, name);
	CLEAN_FREE char *more =
		service ? xasprintf("\nNo such task runs now. For the output of earlier ones: meshctl service logs %s",
	                            js(service, "Spec.Name"))
			: NULL;

	int rc = mesh_fail(err, MESH_E_NOT_FOUND, "Error response from daemon: No such container: %s%s", name,
	                   more ?: ", and no service of that name");
	return service_suggest(c, name, rc, err);
}

int container_or_service(struct cli *c, const char *name, json_t **info, json_t **service, struct mesh_err *err)
{
	CLEAN_FREE char *arg = url_dup(name);
	JSON_CLEAN found = NULL;
	int rc = container_inspect(c, name, info, err);
	/* "db" and "cafe" are also beginnings of ids. */
	bool by_id = !rc && !is_called(*info, name) && !strncmp(js(*info, "Id"), name, strlen(name)) &&
	             strlen(name) < SHORT_ID_LEN;

	*service = NULL;
	if (rc ? rc != MESH_E_NOT_FOUND && c->http->parser.status < 400 : !by_id)
		return rc;
	int asked = api_get(c, &found, NULL, "/services/%s", arg);
	if (!asked && streq(js(found, "Spec.Name"), name))
		*service = TAKE(found);
	json_t *here = asked && asked != MESH_E_NOT_FOUND ? container_here(c, name) : NULL;
	if (*service || here) {
		json_decref(*info);
		*info = here;
		return 0;
	}
	if (rc == MESH_E_NOT_FOUND && asked == MESH_E_NOT_FOUND)
		return fail_unknown(c, name, err);
	return rc;
}

static bool is_running(const json_t *task)
{
	return streq(js(task, "Status.State"), "running");
}

static bool is_preferred(const json_t *a, const json_t *b)
{
	if (is_running(a) != is_running(b))
		return is_running(a);
	return ji(a, "Slot") < ji(b, "Slot");
}

int container_of_service(struct cli *c, const char *name, bool quiet, char **id, struct mesh_err *err)
{
	CLEAN_FREE char *filter = api_filter1("service", name);
	JSON_CLEAN tasks = NULL;
	json_t *first = NULL;
	size_t running = 0;
	int rc = api_get(c, &tasks, err, "/tasks?filters=%s", filter);

	if (rc < 0)
		return rc;
	EACH(t, tasks) {
		/* The tasks of jobs are meant to complete. */
		bool stays = streq(js(t, "DesiredState"), "running") || streq(js(t, "DesiredState"), "complete");
		/* A task is starting until it is healthy, and a command may be what it waits for. */
		bool runs = is_running(t) || streq(js(t, "Status.State"), "starting");
		if (!stays || !runs || !*js(t, "Status.ContainerStatus.ContainerID"))
			continue;
		running++;
		if (!first || is_preferred(t, first))
			first = t;
	}
	if (!first)
		return mesh_fail(err, MESH_E_CONFLICT, "service %s has no running task. To see why: meshctl why %s",
		                 name, name);
	*id = xstrdup(js(first, "Status.ContainerStatus.ContainerID"));
	if (quiet || running == 1 || !isatty(2))
		return 0;
	if (ji(first, "Slot"))
		fprintf(stderr, "Using %s.%lld, one of %zu tasks.\n", name, (long long)ji(first, "Slot"), running);
	else
		fprintf(stderr, "Using %s.%s, one of %zu tasks.\n", name, js(first, "NodeID"), running);
	return 0;
}

char *container_path(const json_t *info, const char *name)
{
	return url_dup(is_called(info, name) || !*js(info, "Id") ? name : js(info, "Id"));
}

/* Adds to the error the command that does the same to a service. A global service cannot be scaled. */
static int lead_to_service(const json_t *service, const char *name, const char *verb, struct mesh_err *err)
{
	CLEAN_FREE char *said = xstrdup(err->msg);

	if (streq(verb, "restart"))
		return mesh_fail(err, MESH_E_NOT_FOUND,
		                 "%s\n%s is a service. Did you mean 'meshctl service restart %s'?", said, name, name);
	if (jo(service, "Spec.Mode.Global") || jo(service, "Spec.Mode.GlobalJob"))
		return mesh_fail(err, MESH_E_NOT_FOUND, "%s\n%s is a global service: it runs until it is removed", said,
		                 name);
	long long replicas = streq(verb, "start") ? (ji(service, "Spec.Mode.Replicated.Replicas") ?: 1) : 0;
	return mesh_fail(err, MESH_E_NOT_FOUND, "%s\n%s is a service. Did you mean 'meshctl service scale %s=%lld'?",
	                 said, name, name, replicas);
}

int container_post(struct cli *c, const char *name, const char *verb, const char *query, struct mesh_err *err)
{
	CLEAN_FREE char *arg = url_dup(name);
	JSON_CLEAN service = NULL;
	int rc = api_post(c, NULL, NULL, err, "/containers/%s/%s%s", arg, verb, query);

	if (!rc)
		printf("%s\n", name);
	/* A signal may only ask for a reload, so kill does not lead to stopping a service. */
	if (rc != MESH_E_NOT_FOUND || streq(verb, "kill") || api_get(c, &service, NULL, "/services/%s", arg))
		return rc;
	return lead_to_service(service, name, verb, err);
}
