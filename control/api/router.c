/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <ctype.h>
#include <stdio.h>

#include "control/loop/loop_time.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/api/access/mask.h"
#include "control/api/api.h"
#include "control/api/common/stack_key.h"
#include "control/api/engine/handlers.h"
#include "control/api/images/handlers.h"
#include "control/api/mesh/handlers.h"
#include "control/api/mesh/why.h"
#include "control/api/router.h"
#include "control/api/swarm/handlers.h"
#include "control/api/system/handlers.h"
#include "control/manager/feature/feature.h"

/* The features' routes follow these. The first match wins. Where a path matches two patterns of a method, the more special one stands first. */
static const struct route routes[] = {
	{ "GET", "/_ping", api_ping, R_READ_ONLY },
	{ "GET", "/version", api_version, R_READ_ONLY },
	{ "GET", "/info", api_info, R_READ_ONLY },
	{ "GET", "/system/df", api_df, R_READ_ONLY },
	{ "POST", "/auth", api_auth, 0 },
	{ "GET", "/events", api_events, R_READ_ONLY },
	{ "GET", "/plugins", api_plugin_list, R_READ_ONLY },
	{ "GET", "/plugins/{*}", api_no_plugin, R_READ_ONLY },
	{ "POST", "/plugins/{*}", api_no_plugin, 0 },
	{ "DELETE", "/plugins/{*}", api_no_plugin, 0 },
	{ "POST", "/session", api_session, 0 },
	{ "POST", "/grpc", api_no_grpc, 0 },
	{ "GET", "/metrics", api_metrics, R_READ_ONLY },
	{ "GET", "/_mesh/node", api_mesh_node, R_READ_ONLY },
	{ "GET", "/_mesh/stats", api_mesh_stats, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/delivery", api_mesh_delivery, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/refusals", api_mesh_refusals, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/trace", api_mesh_trace, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/doctor", api_mesh_doctor, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/why", api_mesh_why, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/why/anonymous-volumes", api_mesh_why_anonymous, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/tasks", api_mesh_task_list, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/images", api_mesh_images_of_nodes, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/nodes/{}", api_mesh_node_inspect, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/encryption", api_mesh_encryption, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/services/{}", api_mesh_service_inspect, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/services/{}/history", api_mesh_service_history, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/services/{}/rollback", api_mesh_service_rollback, R_MANAGER },
	{ "POST", "/_mesh/services/{}/rebalance", api_mesh_service_rebalance, R_MANAGER },
	{ "POST", "/_mesh/tasks/{}/restart", api_mesh_task_restart, R_MANAGER },
	{ "POST", "/_mesh/containers/{}/connect", api_container_connect, R_STARTED },
	{ "POST", "/_mesh/networks/{}/update", api_mesh_network_update, R_MANAGER },
	{ "GET", "/_mesh/swarm/backup", api_mesh_backup, R_MANAGER | R_BACKUP },
	{ "POST", "/_mesh/swarm/restore", api_mesh_restore, R_BODY },
	{ "POST", "/_mesh/swarm/drill", api_mesh_drill, R_BODY },

	{ "POST", "/_mesh/images/load", api_mesh_image_load, 0 },
	{ "POST", "/_mesh/images/prune", api_mesh_image_prune, R_MANAGER },

	{ "GET", "/_mesh/volumes/{}", api_volume_inspect_anywhere, R_FRESH },
	{ "DELETE", "/_mesh/volumes/{}", api_volume_remove_anywhere, R_FRESH },

	{ "GET", "/_mesh/users", api_mesh_user_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/users/{}", api_mesh_user_add, R_MANAGER },
	{ "POST", "/_mesh/stacks/{}/users/{}", api_mesh_stack_user_add, R_MANAGER },
	{ "DELETE", "/_mesh/users/{}", api_mesh_user_remove, R_MANAGER },
	{ "POST", "/_mesh/dashboard/certificate", api_mesh_dashboard_certificate, R_MANAGER },
	{ "POST", "/_mesh/dashboard/tickets", api_mesh_ticket_create, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/dashboard/tickets/check", api_mesh_ticket_check, R_MANAGER | R_READ_ONLY },

	{ "GET", "/swarm", api_swarm_inspect, R_MANAGER },
	{ "POST", "/swarm/init", api_swarm_init, 0 },
	{ "POST", "/swarm/join", api_swarm_join, 0 },
	{ "POST", "/swarm/leave", api_swarm_leave, 0 },
	{ "POST", "/swarm/update", api_swarm_update, R_MANAGER },
	{ "GET", "/swarm/unlockkey", api_swarm_unlockkey, R_MANAGER },
	{ "POST", "/swarm/unlock", api_swarm_unlock, 0 },

	{ "GET", "/nodes", api_node_list, R_MANAGER | R_READ_ONLY },
	{ "GET", "/nodes/{}", api_node_inspect, R_MANAGER | R_READ_ONLY },
	{ "DELETE", "/nodes/{}", api_node_remove, R_MANAGER },
	{ "POST", "/nodes/{}/update", api_node_update, R_MANAGER },

	{ "GET", "/services", api_service_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/services/create", api_service_create, R_MANAGER },
	{ "GET", "/services/{}", api_service_inspect, R_MANAGER | R_READ_ONLY },
	{ "DELETE", "/services/{}", api_service_remove, R_MANAGER },
	{ "POST", "/services/{}/update", api_service_update, R_MANAGER },
	{ "GET", "/services/{}/logs", api_service_logs, R_MANAGER | R_READ_ONLY },

	{ "GET", "/tasks", api_task_list, R_MANAGER | R_READ_ONLY },
	{ "GET", "/tasks/{}", api_task_inspect, R_MANAGER | R_READ_ONLY },
	{ "GET", "/tasks/{}/logs", api_task_logs, R_MANAGER | R_READ_ONLY },

	{ "GET", "/networks", api_network_list, R_FRESH | R_READ_ONLY },
	{ "POST", "/networks/create", api_network_create, R_FRESH },
	{ "POST", "/networks/prune", api_network_prune, R_FRESH },
	{ "GET", "/networks/{}", api_network_inspect, R_FRESH | R_READ_ONLY },
	{ "DELETE", "/networks/{}", api_network_remove, R_FRESH },
	{ "POST", "/networks/{}/connect", api_network_connect, 0 },
	{ "POST", "/networks/{}/disconnect", api_network_disconnect, 0 },

	{ "GET", "/secrets", api_secret_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/secrets/create", api_secret_create, R_MANAGER | R_TRY },
	{ "GET", "/secrets/{}", api_secret_inspect, R_MANAGER | R_READ_ONLY },
	{ "DELETE", "/secrets/{}", api_secret_remove, R_MANAGER },
	{ "POST", "/secrets/{}/update", api_secret_update, R_MANAGER | R_TRY },
	{ "GET", "/configs", api_config_list, R_MANAGER },
	{ "POST", "/configs/create", api_config_create, R_MANAGER | R_TRY },
	{ "GET", "/configs/{}", api_config_inspect, R_MANAGER },
	{ "DELETE", "/configs/{}", api_config_remove, R_MANAGER },
	{ "POST", "/configs/{}/update", api_config_update, R_MANAGER | R_TRY },

	{ "GET", "/containers/json", api_container_list, R_READ_ONLY },
	{ "POST", "/containers/create", api_container_create, 0 },
	{ "POST", "/containers/prune", api_container_prune, 0 },
	{ "GET", "/containers/{}/json", api_container_inspect, R_READ_ONLY },
	{ "GET", "/containers/{}/logs", api_container_logs, R_STARTED | R_READ_ONLY },
	{ "GET", "/containers/{}/top", api_container_top, R_STARTED | R_READ_ONLY },
	{ "GET", "/containers/{}/stats", api_container_stats, R_STARTED | R_READ_ONLY },
	{ "POST", "/containers/{}/kill", api_container_kill, R_STARTED },
	{ "POST", "/containers/{}/stop", api_container_stop, R_STARTED },
	{ "POST", "/containers/{}/start", api_container_start, R_STARTED },
	{ "POST", "/containers/{}/restart", api_container_restart, R_STARTED },
	{ "POST", "/containers/{}/wait", api_container_wait, 0 },
	{ "POST", "/containers/{}/attach", api_container_attach, 0 },
	{ "GET", "/containers/{}/attach/ws", api_container_attach_ws, 0 },
	{ "POST", "/containers/{}/exec", api_exec_create, R_STARTED },
	{ "POST", "/containers/{}/resize", api_container_resize, 0 },
	{ "POST", "/containers/{}/pause", api_container_pause, R_STARTED },
	{ "POST", "/containers/{}/unpause", api_container_unpause, 0 },
	{ "POST", "/containers/{}/rename", api_container_rename, 0 },
	{ "POST", "/containers/{}/update", api_container_update, R_STARTED },
	{ "GET", "/containers/{}/changes", api_container_changes, R_READ_ONLY },
	{ "GET", "/containers/{}/export", api_container_export, R_STARTED },
	{ "GET", "/containers/{}/archive", api_container_archive, R_STARTED },
	{ "PUT", "/containers/{}/archive", api_container_archive_put, R_BODY },
	{ "DELETE", "/containers/{}", api_container_remove, 0 },
	{ "DELETE", "/containers/{}/{}", api_no_link, 0 },
	{ "GET", "/containers/{}/{}/json", api_container_inspect_link, R_READ_ONLY },
	{ "POST", "/exec/{}/start", api_exec_start, 0 },
	{ "POST", "/exec/{}/resize", api_exec_resize, 0 },
	{ "GET", "/exec/{}/json", api_exec_inspect, R_READ_ONLY },

	{ "GET", "/images/json", api_image_list, R_READ_ONLY },
	{ "POST", "/images/create", api_image_create, R_UPLOAD },
	{ "POST", "/images/load", api_image_load, R_UPLOAD },
	{ "POST", "/images/prune", api_image_prune, 0 },
	{ "GET", "/images/search", api_no_search, R_READ_ONLY },
	{ "GET", "/images/get", api_image_save, 0 },
	{ "GET", "/images/{*}/json", api_image_inspect, R_READ_ONLY },
	{ "GET", "/images/{*}/history", api_image_history, R_READ_ONLY },
	{ "GET", "/images/{*}/get", api_image_save, 0 },
	{ "POST", "/images/{*}/tag", api_image_tag, 0 },
	{ "POST", "/images/{*}/push", api_image_push, 0 },
	{ "DELETE", "/images/{*}", api_image_remove, 0 },
	{ "POST", "/build", api_build, R_UPLOAD },
	{ "POST", "/build/prune", api_build_prune, 0 },
	{ "POST", "/commit", api_commit, 0 },
	{ "GET", "/distribution/{*}/json", api_distribution_inspect, 0 },

	{ "GET", "/volumes", api_volume_list, R_READ_ONLY },
	{ "POST", "/volumes/create", api_volume_create, 0 },
	{ "POST", "/volumes/prune", api_volume_prune, 0 },
	{ "GET", "/volumes/{*}", api_volume_inspect, R_READ_ONLY },
	{ "DELETE", "/volumes/{*}", api_volume_remove, 0 },
};

const struct route *api_route_at(size_t i)
{
	if (i < ARRAY_SIZE(routes))
		return &routes[i];

	i -= ARRAY_SIZE(routes);
	FEATURE_EACH(f, routes)
		for (const struct route *row = f->routes; row->fn; row++)
			if (!i--)
				return row;
	return NULL;
}

int api_path_split(const char *url, int *minor, const char **path, struct mesh_err *err)
{
	*minor = 0;
	*path = url;
	if (!starts_with(url, "/v1.") || !isdigit((unsigned char)url[4]))
		return 0;
	char *end;
	unsigned long n = strtoul(url + 4, &end, 10);
	if (*end != '/' && *end)
		return 0;
	if (n < API_MIN_MINOR || n > 9999)
		return mesh_fail(err, MESH_E_INVALID,
		                 "client version 1.%lu is too old. Minimum supported API version is " API_MIN_VERSION
		                 ", please upgrade your client to a newer version",
		                 n);
	*minor = (int)n;
	*path = end;
	return 0;
}

/* Matches a path with a pattern. from and len: where the text of each {} begins, and its length. */
static bool match(const char *pattern, const char *path, const char *from[REQ_ARGS], size_t len[REQ_ARGS])
{
	size_t n = 0;
	for (; *pattern; pattern++) {
		if (*pattern != '{') {
			if (*pattern != *path++)
				return false;
			continue;
		}
		bool several = pattern[1] == '*';
		pattern = strchr(pattern, '}');
		size_t tail = strlen(pattern + 1), left = strlen(path);
		size_t take = several ? (left > tail ? left - tail : 0) : strcspn(path, "/");
		if (!take || n == REQ_ARGS)
			return false;
		from[n] = path;
		len[n++] = take;
		path += take;
	}
	return !*path;
}

const struct route *api_route_find(const char *method, const char *path, char *arg[REQ_ARGS], bool *known)
{
	if (strcmp(method, "HEAD") == 0)
		method = "GET";
	*known = false;
	const struct route *row;
	for (size_t i = 0; (row = api_route_at(i)); i++) {
		const char *from[REQ_ARGS] = { NULL };
		size_t len[REQ_ARGS] = { 0 };
		if (!match(row->pattern, path, from, len))
			continue;
		*known = true;
		if (strcmp(row->method, method) != 0)
			continue;
		for (size_t k = 0; k < REQ_ARGS; k++)
			arg[k] = from[k] ? xstrndup(from[k], len[k]) : NULL;
		return row;
	}
	return NULL;
}

static void route(struct req *r, const char *method, const char *url)
{
	struct mesh_err err = { 0 };
	const char *path;
	bool known = false;
	size_t n = strlen(url);
	if (api_path_split(url, &r->minor, &path, &err)) {
		req_fail(r, err.code, &err);
		return;
	}
	r->path = xstrdup(path);
	r->head = strcmp(method, "HEAD") == 0;
	snprintf(r->method, sizeof(r->method), "%s", method);
	n = strlen(r->path);
	while (n > 1 && r->path[n - 1] == '/')
		r->path[--n] = 0;
	r->route = api_route_find(method, r->path, r->arg, &known);
	if (!r->route)
		req_error(r, known ? 405 : 404, known ? "method %s not allowed for %.200s" : "page not found", method,
		          r->path);
	else
		(void)api_refuse_client(r); /* before the body is read */
}

static void dispatch(struct req *r)
{
	struct api *a = r->api;
	if (r->route->flags & R_MANAGER) {
		r->store = a->ops->store(a->arg);
		if (!r->store || !store_cluster(r->store)) {
			struct mesh_err err = { 0 };
			req_fail(r, api_not_manager(a, &err), &err);
			return;
		}
	}
	if (stack_key_refuse_path(r)) {
		r->store = NULL;
		return;
	}
	struct turn_piece piece;
	turn_begin(&piece, r->route->method, r->route->pattern);
	r->route->fn(r);
	turn_end(&piece);
	r->store = NULL;
}

static void on_synced(void *arg, int code, const char *, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (req_goes_on(r, code, err))
		dispatch(r);
}

static void on_started(void *arg, int code, const struct mesh_err *err)
{
	on_synced(arg, code, NULL, err);
}

/* Clients use a task's container as soon as the task names it, which is before its process runs. */
static bool await_start(struct req *r)
{
	struct agent *agent = r->route->flags & R_STARTED ? api_agent(r->api) : NULL;
	return agent && agent_await_start(agent, r->arg[0], on_started, r) && req_ref(r);
}

/* Parameters of the engine that cannot be honoured here: refused when they are given. */
static bool refuse_parameter(struct req *r)
{
	static const struct {
		api_handler *fn;
		const char *name;
	} refused[] = {
		{ api_container_start, "checkpoint" },
		{ api_container_remove, "link" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		if (refused[i].fn != r->route->fn || !req_flag(r, refused[i].name))
			continue;
		req_error(r, 501, "the parameter %s is not supported", refused[i].name);
		return true;
	}
	return false;
}

/* The store of a manager that has heard nothing yet says nothing. */
static bool may_try(const struct req *r)
{
	const struct store *s = r->route->flags & R_TRY ? r->api->ops->store(r->api->arg) : NULL;
	return s && store_cluster(s);
}

static void dispatch_when_ready(struct req *r)
{
	struct api *a = r->api;
	if (refuse_parameter(r) || (!(r->route->flags & R_WEBHOOK) && api_parse_aside(r, dispatch_when_ready)) ||
	    await_start(r))
		return;
	/* Wait until the store holds all writes that any manager has acknowledged. */
	if (r->route->flags & (R_MANAGER | R_FRESH) && a->ops->sync && !may_try(r)) {
		if (a->ops->sync(a->arg, on_synced, req_ref(r)))
			return;
		req_unref(r);
	}
	dispatch(r);
}

static void release(struct api *a)
{
	events_free(a->events);
	execs_free(a->execs);
}

int api_open(uv_loop_t *loop, const struct api_socket *at, const struct api_ops *ops, void *arg, struct api **out,
             struct mesh_err *err)
{
	static const struct http_hooks hooks = { route,   dispatch_when_ready, api_route_find, mask_json,
		                                 release, why_events_close };
	struct api *a = XNEW(struct api);
	*a = (struct api){ .loop = loop, .hooks = &hooks, .ops = ops, .arg = arg, .execs = execs_new() };
	a->events = events_new(a);
	int rc = api_server_open(a, at, err);
	if (rc) {
		release(a);
		free(a);
		return rc;
	}
	*out = a;
	return 0;
}
