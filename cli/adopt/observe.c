/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/observe.h"

#include "base/text/url.h"
#include "cli/core/show.h"

/* ---- machines ---- */

/* Other nodes are reached at their address in the swarm, with the user and the port of the first. */
static char *target_of(struct adoption *a, const json_t *node)
{
	const struct str_list *given = flag_list(a->c, "ssh");
	const char *name = js(node, "Description.Hostname"), *first = a->hosts.data[0]->target;
	const json_t *recorded = list_find(jo(a->record, "Machines"), "Name", name);
	const char *at = strrchr(first, '@'), *port = strchr(strchr(first, ']') ?: first, ':');
	CLEAN_FREE char *prefix = xasprintf("%s=", name);
	CLEAN_FREE char *address = node_address(node);

	for (size_t i = 0; i < given->n; i++)
		if (starts_with(given->v[i], prefix))
			return xstrdup(given->v[i] + strlen(prefix));
	if (recorded)
		return xstrdup(js(recorded, "Target"));
	return xasprintf(strchr(address, ':') ? "%.*s[%s]%s" : "%.*s%s%s", at ? (int)(at - first + 1) : 0, first,
	                 address, port ?: "");
}

static int identify(struct host *h, struct mesh_err *err)
{
	int rc = h->look ? 0 : host_look(h, err);
	const char *id = js(h->info, "Swarm.NodeID"), *home = js(h->look, "Home");

	if (rc == MESH_E_CLOSED)
		return mesh_wrap(err, rc, "not reached at %s (--ssh %s=USER@HOST names another way)", h->target,
		                 host_name(h));
	if (rc)
		return rc;
	if (*id ? !list_find(jo(h->a->survey, "Nodes"), "ID", id) || !streq(js(h->info, "Name"), host_name(h))
	        : !*home || !streq(js(h->info, "Name"), host_name(h)))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s is not this node of the swarm: name it with --ssh %s=USER@HOST", h->target,
		                 host_name(h));
	if (*home && !streq(home, host_name(h->a->hosts.data[0])))
		return mesh_fail(err, MESH_E_INVALID, "an adoption was begun through %s: name that manager", home);
	return 0;
}

static int read_records(struct adoption *a, struct mesh_err *err)
{
	struct host *first = a->hosts.data[0];
	const char *home = js(first->look, "Home");
	int rc = hosts_marked(a, RECORD_SURVEY) ? host_step(first, "load " RECORD_SURVEY, NULL, &a->record, err) : 0;

	if (!rc && hosts_marked(a, RECORD_BACK))
		rc = host_step(first, "load " RECORD_BACK, NULL, &a->record_back, err);
	a->survey = a->record ? json_incref(a->record) : json_object();
	if (rc || a->record)
		return rc;
	if (*home && !streq(home, js(first->info, "Name")))
		return mesh_fail(err, MESH_E_INVALID, "an adoption was begun through %s: name that manager", home);
	if (streq(js(first->info, "Swarm.LocalNodeState"), "locked"))
		return mesh_fail(err, MESH_E_LOCKED, "the swarm is locked: docker swarm unlock");
	if (!jb(first->info, "Swarm.ControlAvailable"))
		return mesh_fail(err, MESH_E_NOT_MANAGER, "Docker there is %s: name a manager",
		                 host_in_swarm(first) ? "a worker" : "in no swarm");
	json_t *nodes = NULL;
	rc = api_get(host_api(first, DOCKER), &nodes, err, "/nodes");
	if (!rc)
		sort_rows(nodes, "Description.Hostname");
	jset(a->survey, "Nodes", nodes);
	return rc;
}

int observe_hosts(struct adoption *a, struct mesh_err *err)
{
	const struct str_list *given = flag_list(a->c, "ssh");
	const char *url = a->c->args[0];
	int rc = host_add(a, url_after(url, "ssh") ?: url, err);

	if (rc)
		return rc;
	struct host *first = a->hosts.data[0];
	if ((rc = host_look(first, err) ?: read_records(a, err)))
		return mesh_wrap(err, rc, "%s", first->target);
	host_machine(first)->name = xstrdup(js(first->info, "Name"));
	for (size_t i = 0; i < given->n; i++) {
		CLEAN_FREE char *name = xstrndup(given->v[i], strcspn(given->v[i], "="));
		if (!strchr(given->v[i], '=') || !list_find(jo(a->survey, "Nodes"), "Description.Hostname", name))
			return mesh_fail(err, MESH_E_USAGE,
			                 "--ssh '%s': use NODE=[USER@]HOST, with a node of the swarm", given->v[i]);
	}
	EACH(n, jo(a->survey, "Nodes")) {
		if (streq(js(n, "Description.Hostname"), host_name(first)) || !streq(js(n, "Status.State"), "ready"))
			continue; /* the plan refuses a node that is down */
		CLEAN_FREE char *target = target_of(a, n);
		if ((rc = host_add(a, target, err)))
			return rc;
		a->fleet.all.data[a->hosts.len - 1].name = xstrdup(js(n, "Description.Hostname"));
	}
	rc = hosts_each(a, identify, err);
	if (!rc && !a->record_back && hosts_marked(a, MARK_MOVED) && hosts_in_swarm(a))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "meshd has the current data, but Docker is in a swarm again: docker swarm leave");
	return rc;
}

/* ---- surveys ---- */

/* Fills list with these members of each element at path, sorted by the first. Our own helpers are left out. */
static int read_list(struct cli *c, const char *path, const char *members, json_t *list, struct mesh_err *err)
{
	CLEAN_FREE char *key = xstrndup(members, strcspn(members, " "));
	JSON_CLEAN all = NULL;
	int rc = api_get(c, &all, err, "%s", path);

	EACH(o, jo(all, "Volumes") ?: all)
		if (!jo(o, "Labels." ADOPT_HELPER) && !jo(o, "Spec.Labels." ADOPT_HELPER))
			json_array_append_new(list, jpick(o, members));
	sort_rows(list, key);
	return rc;
}

#define NETWORK "Name Id Driver Scope Labels Attachable EnableIPv6 IPAM Internal Ingress Options ConfigFrom ConfigOnly"

/* Adds the answer of a step to the machine's part of the survey. */
static int add_step(struct host *h, const char *member, const char *call, const struct str_list *words,
                    struct mesh_err *err)
{
	json_t *answer = NULL;
	int rc = host_step(h, call, words, &answer, err);

	jset(h->result, member, answer);
	return rc;
}

static int read_engine(struct host *h, enum engine e, struct mesh_err *err)
{
	struct cli *c = host_api(h, e);
	json_t *m = json_pack("{s:s,s:s}", "Name", host_name(h), "Target", h->target);

	json_decref(h->result);
	h->result = m;
	jset(m, "Info",
	     jpick(h->info,
	           "DockerRootDir ServerVersion SecurityOptions Swarm.NodeAddr RegistryConfig.InsecureRegistryCIDRs"));
	jset(m, "Proxy", json_boolean(*js(h->info, "HttpProxy") || *js(h->info, "HttpsProxy")));
	json_object_update_new(m, jpick(h->look, "Listening Reserved Proxied6 Run"));
	json_object_set(m, "Routes", jo(host_machine(h)->facts, "route"));
	int rc = read_list(c, "/containers/json?all=1",
	                   "Id Names ImageID Created Labels State Status Mounts Ports NetworkSettings",
	                   jarray(m, "Containers"), err);
	rc = rc ?: read_list(c, "/volumes", "Name Driver Labels Mountpoint Options", jarray(m, "Volumes"), err);
	if (rc || e != DOCKER)
		return rc;
	JSON_CLEAN joined = NULL;
	rc = host_step(h, "joined", NULL, &joined, err);
	jset(m, "Joined", jpick(joined, "ListenAddr DataPathAddr"));
	rc = rc ?: add_step(h, "Addresses", "addresses", NULL, err);
	rc = rc ?: read_list(c, "/images/json?all=1", "Id RepoTags RepoDigests Size", jarray(m, "Images"), err);
	return rc ?: read_list(c, "/networks", NETWORK, jarray(m, "Networks"), err);
}

static int read_docker(struct host *h, struct mesh_err *err)
{
	return read_engine(h, DOCKER, err);
}

static int read_meshd(struct host *h, struct mesh_err *err)
{
	if (streq(js(h->look, "Mesh"), "stopped") || streq(js(h->look, "Mesh"), "absent"))
		return mesh_fail(err, MESH_E_CLOSED, "meshd has the data, and does not answer: systemctl start meshd");
	return read_engine(h, MESHD, err);
}

static int measure_volumes(struct host *h, struct mesh_err *err)
{
	CLEAN_STRS struct str_list words = { 0 };

	strs_add(&words, flag_bool(h->a->c, "undo") ? "docker" : "meshctl");
	EACH(v, jo(h->result, "Volumes"))
		if (streq(js(v, "Driver"), "local") && !jo(v, "Options.device") && *js(v, "Mountpoint")) {
			strs_add(&words, js(v, "Name"));
			strs_add(&words, js(v, "Mountpoint"));
		}
	return add_step(h, "Disk", "measure", &words, err);
}

static int read_setup(struct host *h, struct mesh_err *err)
{
	return add_step(h, "Setup", "setup", NULL, err);
}

static int read_machines(struct adoption *a, enum engine e, bool measure, json_t *survey, struct mesh_err *err)
{
	int rc = hosts_each(a, e == DOCKER ? read_docker : read_meshd, err);

	if (!rc && measure)
		rc = hosts_each(a, measure_volumes, err);
	if (!rc && measure && e == DOCKER)
		rc = hosts_each(a, read_setup, err);
	for (size_t i = 0; i < a->hosts.len; i++)
		json_array_append_new(jarray(survey, "Machines"), TAKE(a->hosts.data[i]->result));
	return rc;
}

/* The list of networks has `host` and `bridge` under other ids than specs have. */
static int read_predefined(struct cli *c, json_t *survey, struct mesh_err *err)
{
	EACH(s, jo(survey, "Services"))
		EACH(n, jo(s, "Spec.TaskTemplate.Networks") ?: jo(s, "Spec.Networks")) {
			CLEAN_FREE char *id = url_dup(js(n, "Target"));
			json_t *network = NULL;
			int rc = list_find(jo(survey, "Networks"), "Id", id)
			                 ? 0
			                 : api_get(c, &network, err, "/networks/%s", id);
			if (rc)
				return rc;
			json_array_append_new(jo(survey, "Networks"), network);
		}
	return 0;
}

static int read_manager(struct cli *c, json_t *survey, struct mesh_err *err)
{
	static const char *const lists[][3] = {
		{ "Nodes", "/nodes", "Description.Hostname ID Spec Status ManagerStatus Description" },
		{ "Services", "/services", "Spec.Name ID Spec Endpoint UpdateStatus" },
		{ "Tasks", "/tasks", "ID ServiceID NodeID DesiredState Status.State" },
		{ "Networks", "/networks", NETWORK },
		{ "Secrets", "/secrets", "Spec.Name ID Spec" },
		{ "Configs", "/configs", "Spec.Name Spec" },
	};
	JSON_CLEAN swarm = NULL;
	int rc = api_get(c, &swarm, err, "/swarm");

	jset(survey, "Swarm", jpick(swarm, "ID Spec DefaultAddrPool SubnetSize DataPathPort"));
	for (size_t i = 0; !rc && i < ARRAY_SIZE(lists); i++)
		rc = read_list(c, lists[i][1], lists[i][2], jarray(survey, lists[i][0]), err);
	return rc ?: read_predefined(c, survey, err);
}

int observe_swarm(struct adoption *a, bool measure, struct mesh_err *err)
{
	JSON_CLEAN survey = jpick(measure ? NULL : a->survey, "Unpulled");
	const struct str_list *skip = flag_list(a->c, "skip");
	int rc = read_manager(manager_api(a, DOCKER), survey, err) ?: read_machines(a, DOCKER, measure, survey, err);

	if (rc)
		return rc;
	for (size_t i = 0; i < skip->n; i++)
		jadd_once(jarray(survey, "Skip"), skip->v[i]);
	EACH(n, jo(survey, "Nodes")) {
		const json_t *known = list_find(jo(a->survey, "Nodes"), "ID", js(n, "ID"));
		if (!known || (streq(js(n, "Status.State"), "ready") && !streq(js(known, "Status.State"), "ready")))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "node %s has come meanwhile: use --undo, and begin again",
			                 js(n, "Description.Hostname"));
		if (a->record && streq(js(n, "Spec.Availability"), "pause")) /* the adoption has paused it */
			jset(n, "Spec.Availability", json_string(js(known, "Spec.Availability")));
	}
	json_decref(a->survey);
	json_decref(a->plan);
	a->survey = json_incref(survey);
	a->plan = adopt_plan(survey);
	return 0;
}

/* Standbys and old copies are volumes of their nodes, too. */
static void drop_stale(json_t *survey, const json_t *volumes)
{
	EACH(v, volumes)
		EACH(copy, jo(v, "Copies")) {
			json_t *all = jo(list_find(jo(survey, "Machines"), "Name", js(copy, "Hostname")), "Volumes");
			bool stale = !streq(js(copy, "State"), "in use") && !streq(js(copy, "State"), "unused");
			for (size_t i = json_array_size(all); stale && i--;)
				if (streq(js(json_array_get(all, i), "Name"), js(v, "Name")))
					json_array_remove(all, i);
		}
}

int observe_meshd(struct adoption *a, bool measure, json_t **out, struct mesh_err *err)
{
	int rc = read_machines(a, MESHD, measure, *out = json_object(), err);

	a->meshd_manager = NULL;
	for (size_t i = 0; !rc && !a->meshd_manager && i < a->hosts.len; i++) {
		struct cli *c = host_api(a->hosts.data[i], MESHD);
		JSON_CLEAN cluster = json_object();
		JSON_CLEAN volumes = NULL;
		struct mesh_err no_manager;
		if (api_get(c, &volumes, &no_manager, "/_mesh/volumes") || read_manager(c, cluster, &no_manager))
			continue;
		json_object_update(*out, cluster);
		drop_stale(*out, jo(volumes, "Volumes"));
		a->meshd_manager = c;
	}
	return rc;
}

/* ---- an earlier run ---- */

static int check_no_new_task(struct host *h, struct mesh_err *err)
{
	const json_t *known = jo(list_find(jo(h->a->record, "Machines"), "Name", host_name(h)), "Containers");
	int rc = read_docker(h, err);

	EACH(c, jo(h->result, "Containers"))
		if (!rc && *container_service(c) && container_runs(c) && !list_find(known, "Id", js(c, "Id")))
			rc = mesh_fail(err, MESH_E_CONFLICT,
			               "the task %s has started since the swarm was drained. Make all nodes "
			               "active again (docker node update), then run the command again",
			               container_name(c));
	return rc;
}

int observe_stopping(struct adoption *a, bool *stopping, struct mesh_err *err)
{
	JSON_CLEAN nodes = NULL;

	*stopping = a->record && hosts_in_swarm(a) < a->hosts.len;
	if (!a->record || *stopping)
		return 0;
	int rc = api_get(manager_api(a, DOCKER), &nodes, err, "/nodes");
	EACH(n, jo(a->record, "Nodes"))
		*stopping |= !streq(js(n, "Spec.Availability"), "drain") &&
		             streq(js(list_find(nodes, "ID", js(n, "ID")), "Spec.Availability"), "drain");
	return *stopping ? hosts_each(a, check_no_new_task, err) : rc;
}
