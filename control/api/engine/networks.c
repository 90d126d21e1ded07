/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Networks: overlay networks from the store, this node's own (standalone_networks.c), and the engine's built-in names: host,
 * none.
 */

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/core/overlays.h"
#include "control/agent/standalone/connect.h"
#include "control/agent/standalone/networks.h"
#include "control/api/common/body.h"
#include "control/api/common/filters.h"
#include "control/api/common/stack_key.h"
#include "control/api/engine/network_create.h"
#include "control/api/engine/run_networks.h"
#include "control/api/engine/standalone_networks.h"
#include "control/api/swarm/view.h"
#include "control/model/network/vpn.h"
#include "control/model/network/builtin_networks.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

/* ---- built-in names -------------------------------------------------------------------------- */

static const struct local_network {
	const char *name, *driver;
} locals[] = { { "bridge", "bridge" }, { "host", "host" }, { "none", "null" } };

static bool is_on_local(const struct md_task *t, const char *network)
{
	if (streq(network, "none"))
		return t->spec.attachment && t->spec.attachment->no_network && !t->attachments.n;

	LIST_EACH(&t->spec.networks, const struct md_network_config, c)
		if (streq(c->target, network))
			return true;
	return false;
}

struct local_members {
	struct jw *w;
	const char *network;
};

/* A container has no endpoint on these networks. */
static bool write_local_member(void *arg, const struct agent_container *c)
{
	const struct local_members *m = arg;
	if (c->pid <= 0 || !is_on_local(c->task, m->network))
		return true;

	jw_kopen(m->w, c->id, '{');
	jw_kstr(m->w, "Name", c->name);
	jw_kstr(m->w, "EndpointID", "");
	jw_kstr(m->w, "MacAddress", "");
	jw_kstr(m->w, "IPv4Address", "");
	jw_kstr(m->w, "IPv6Address", "");
	jw_close(m->w, '}');
	return true;
}

/* With an agent, the answer lists its containers on the network. */
static void write_local(struct jw *w, const struct local_network *n, const char *scope, struct agent *agent)
{
	char id[65];
	md_builtin_network_id(n->name, id);
	jw_open(w, '{');
	jw_kstr(w, "Name", n->name);
	jw_kstr(w, "Id", id);
	jw_ktime(w, "Created", 0);
	jw_kstr(w, "Scope", scope);
	jw_kstr(w, "Driver", n->driver);
	jw_kbool(w, "EnableIPv6", false);
	jw_kraw(w, "IPAM", "{\"Driver\":\"default\",\"Options\":null,\"Config\":[]}");
	jw_kbool(w, "Internal", false);
	jw_kbool(w, "Attachable", false);
	jw_kbool(w, "Ingress", false);
	jw_kraw(w, "ConfigFrom", "{\"Network\":\"\"}");
	jw_kbool(w, "ConfigOnly", false);
	jw_kopen(w, "Containers", '{');
	if (agent)
		agent_each_container(agent, false, write_local_member, &(struct local_members){ w, n->name });
	jw_close(w, '}');
	jw_kraw(w, "Options", "{}");
	jw_kraw(w, "Labels", "{}");
	jw_close(w, '}');
}

static const struct local_network *find_local(const char *ref, bool prefix)
{
	char id[65];
	for (size_t i = 0; i < ARRAY_SIZE(locals); i++) {
		md_builtin_network_id(locals[i].name, id);
		bool same = streq(ref, locals[i].name) || streq(ref, id);
		if (same || (prefix && strlen(ref) >= 4 && strncmp(ref, id, strlen(ref)) == 0))
			return &locals[i];
	}
	return NULL;
}

/* ---- reading ---------------------------------------------------------------------------------- */

/* The facts that filters are compared with. */
struct facts {
	const char *id, *name, *driver, *scope, *type;
	const struct str_map *labels;
	bool dangling;
	int64_t created;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def list_filters[] = {
	{ "dangling", FILTER_BOOL, FACT(dangling), NULL },
	{ "driver", FILTER_EXACT, FACT(driver), NULL },
	{ "id", FILTER_PATTERN, FACT(id), NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "name", FILTER_PATTERN, FACT(name), NULL },
	{ "scope", FILTER_EXACT, FACT(scope), " local swarm global " },
	{ "type", FILTER_EXACT, FACT(type), " builtin custom " },
	{ NULL, 0, 0, NULL },
};
static const struct filter_def prune_filters[] = {
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "label!", FILTER_NO_LABELS, FACT(labels), NULL },
	{ "until", FILTER_UNTIL, FACT(created), NULL },
	{ NULL, 0, 0, NULL },
};

static bool network_used(const struct store *s, const char *id, char service[MESH_ID_LEN + 1]);
static const struct md_task *network_container(const struct store *s, const char *id);

/* use: also find out whether the network is used, which goes through all services. s is NULL on a worker. */
static struct facts facts_of(const struct store *s, const struct md_network *n, bool use)
{
	char user[MESH_ID_LEN + 1];
	bool used = !s || (use && (network_used(s, n->meta.id, user) || network_container(s, n->meta.id)));
	return (struct facts){ .id = n->meta.id,
		               .name = n->spec.name,
		               .driver = n->spec.driver.name ? n->spec.driver.name : "overlay",
		               .scope = "swarm",
		               .type = "custom",
		               .labels = &n->spec.labels,
		               .dangling = !used && !n->spec.ingress,
		               .created = n->meta.created_at };
}

static void list_swarm(struct jw *w, const struct req *r, const struct store *s, const struct filters *f)
{
	bool use = filters_get(f, "dangling") != NULL;
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		struct facts facts = facts_of(s, n, use);
		if (filters_match(f, &facts) && stack_key_sees(r, STORE_NETWORK, n))
			view_network(w, s, n, NULL, false);
	}
}

static struct facts own_facts(struct agent *a, const struct md_network *n, char id[65])
{
	bool builtin = streq(n->spec.name, "bridge");
	agent_network_id(n, id);
	return (struct facts){ .id = id,
		               .name = n->spec.name,
		               .driver = n->spec.driver.name,
		               .scope = "local",
		               .type = builtin ? "builtin" : "custom",
		               .labels = &n->spec.labels,
		               .dangling = !builtin && !n->spec.config_only && !standalone_network_used(a, n),
		               .created = n->meta.created_at };
}

struct own_list {
	struct jw *w;
	struct agent *agent;
	const struct filters *f;
};

static bool list_own(void *arg, const struct md_network *n)
{
	struct own_list *l = arg;
	char id[65];
	struct facts facts = own_facts(l->agent, n, id);
	if (filters_match(l->f, &facts))
		view_standalone_network(l->w, l->agent, n, false);
	return true;
}

static bool list_overlay(void *arg, const struct md_network *n)
{
	struct own_list *l = arg;
	struct facts facts = facts_of(NULL, n, false);
	if (filters_match(l->f, &facts))
		view_overlay(l->w, l->agent, n, false);
	return true;
}

void api_network_list(struct req *r)
{
	static const struct str_map no_labels;
	struct api *a = r->api;
	struct store *s = a->ops->store(a->arg);
	struct filters f = { 0 };
	if (req_filters(r, list_filters, &f))
		return;
	struct jw w = jw_begin('[');
	struct own_list own = { &w, r->stack ? NULL : api_agent(a), &f };
	if (s)
		list_swarm(&w, r, s, &f);
	else if (own.agent)
		agent_each_overlay(own.agent, list_overlay, &own);
	if (own.agent)
		agent_each_network(own.agent, list_own, &own);
	for (size_t i = own.agent != NULL; !r->stack && i < ARRAY_SIZE(locals); i++) {
		char id[65];
		md_builtin_network_id(locals[i].name, id);
		struct facts facts = { id, locals[i].name, locals[i].driver, "local", "builtin", &no_labels, false, 0 };
		if (filters_match(&f, &facts))
			write_local(&w, &locals[i], "local", NULL);
	}
	jw_close(&w, ']');
	filters_clear(&f);
	req_reply_json(r, 200, &w);
}

/* The answer lacks the network's containers and services, which may be those of other stacks. */
static void inspect_for_stack(struct req *r)
{
	const struct local_network *l = find_local(r->arg[0], false);
	struct jw w = { 0 };
	if (l) {
		write_local(&w, l, "swarm", NULL);
		req_reply_json(r, 200, &w);
		return;
	}

	r->store = r->api->ops->store(r->api->arg);
	const struct md_network *n = need_object(r, STORE_NETWORK);
	if (!n)
		return;
	view_network(&w, r->store, n, NULL, false);
	req_reply_json(r, 200, &w);
}

void api_network_inspect(struct req *r)
{
	if (r->stack) {
		inspect_for_stack(r);
		return;
	}

	struct api *a = r->api;
	struct store *s = a->ops->store(a->arg);
	const char *scope = req_query(r, "scope");
	bool nowhere = scope && *scope && !streq(scope, "swarm") && !streq(scope, "local");
	bool swarm_only = streq(scope, "swarm") || nowhere, local_only = streq(scope, "local") || nowhere;
	/* A client that creates a service on "host" asks for the network with scope=swarm. */
	const struct local_network *l = nowhere ? NULL : find_local(r->arg[0], false);
	struct mesh_err err = { 0 };
	const void *n = NULL;
	struct jw w = { 0 };
	const struct md_network *own = swarm_only || !api_agent(a) ? NULL : agent_find_network(api_agent(a), r->arg[0]);
	const struct md_network *overlay = l || local_only ? NULL : worker_overlay(a, r->arg[0]);
	if (own || overlay) {
		if (own)
			view_standalone_network(&w, api_agent(a), own, true);
		else
			view_overlay(&w, api_agent(a), overlay, true);
		req_reply_json(r, 200, &w);
		return;
	}
	int rc = l || !s || local_only ? MESH_E_NOT_FOUND : store_find(s, STORE_NETWORK, r->arg[0], &n, &err);
	if (rc && !l && !swarm_only && rc == MESH_E_NOT_FOUND)
		l = find_local(r->arg[0], true);
	if (l) {
		write_local(&w, l, swarm_only ? "swarm" : "local", api_agent(a));
	} else if (rc) {
		if (rc == MESH_E_NOT_FOUND)
			(void)mesh_fail(&err, rc, "network %.300s not found", r->arg[0]);
		req_fail(r, rc, &err);
		return;
	} else {
		struct api_local_state state;
		api_local(a, &state);
		view_network(&w, s, n, state.node_id, req_flag(r, "verbose"));
	}
	req_reply_json(r, 200, &w);
}

/* ---- removing --------------------------------------------------------------------------------- */

static bool attaches(const struct md_network_config *v, size_t n, const char *id)
{
	for (size_t i = 0; i < n; i++)
		if (streq(v[i].target, id))
			return true;
	return false;
}

/* Is the network used? service: id of a service that uses it. */
static bool network_used(const struct store *s, const char *id, char service[MESH_ID_LEN + 1])
{
	const struct md_network *net = store_get(s, STORE_NETWORK, id);
	STORE_EACH(s, STORE_SERVICE, struct md_service, sv) {
		bool ingress = net && net->spec.ingress && md_service_on_ingress(&sv->spec);
		if (ingress || attaches(sv->spec.task.networks.v, sv->spec.task.networks.n, id) ||
		    attaches(sv->spec.networks.v, sv->spec.networks.n, id)) {
			mesh_id_set(service, sv->meta.id);
			return true;
		}
	}
	return false;
}

/* An address lease on the network, or a container that a node of an earlier release runs there. */
static const struct md_task *network_container(const struct store *s, const char *id)
{
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (md_task_standalone(t) && !md_task_ended(t) && attaches(t->spec.networks.v, t->spec.networks.n, id))
			return t;
	return NULL;
}

static int build_remove(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *found;
	char user[MESH_ID_LEN + 1];
	int rc = store_find(r->store, STORE_NETWORK, r->arg[0], &found, err);
	if (rc)
		return rc == MESH_E_NOT_FOUND ? mesh_fail(err, rc, "network %.300s not found", r->arg[0]) : rc;
	const struct md_network *n = found;
	bool used = network_used(r->store, n->meta.id, user);
	if (used && n->spec.ingress)
		return api_rpc_fail(err, MESH_E_IN_USE, "FailedPrecondition",
		                    "ingress network cannot be removed because service %s depends on it", user);
	const struct md_vpn *vpn = store_get(r->store, STORE_VPN, MD_VPN_ID);
	if (n->spec.ingress && vpn && vpn->enabled)
		return api_rpc_fail(
			err, MESH_E_IN_USE, "FailedPrecondition",
			"ingress network cannot be removed because the VPN depends on it: meshctl vpn disable");
	if (used)
		return api_rpc_fail(err, MESH_E_IN_USE, "FailedPrecondition", "network %s is in use by service %s",
		                    n->meta.id, user);
	const struct md_task *t = network_container(r->store, n->meta.id);
	if (t)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "error while removing network: network %s has active endpoints (name:\"%s\")",
		                 n->spec.name, t->spec.attachment->name ? t->spec.attachment->name : "");
	store_tx_delete(tx, STORE_NETWORK, n->meta.id);
	return 0;
}

void api_network_remove(struct req *r)
{
	const struct local_network *l = find_local(r->arg[0], false);
	struct agent *agent = api_agent(r->api);
	struct mesh_err err = { 0 };
	int rc;
	if (l)
		req_error(r, 403, "%s is a pre-defined network and cannot be removed", l->name);
	else if (agent && (agent_find_network(agent, r->arg[0]) ||
	                   (!r->api->ops->store(r->api->arg) && !worker_overlay(r->api, r->arg[0])))) {
		rc = agent_network_remove(agent, r->arg[0], &err);
		if (rc)
			req_fail(r, rc, &err);
		else
			req_reply_no_content(r);
	} else if (api_network_need_manager(r))
		req_change(r, build_remove, req_reply_no_content);
}

static void free_names(void *names)
{
	strs_clear(names);
	free(names);
}

static int build_prune(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct str_list *names = r->data;
	struct filters f = { 0 };
	int rc = filters_parse(req_query(r, "filters"), prune_filters, clock_wall_ns(), &f, err);
	strs_clear(names);
	STORE_EACH(r->store, STORE_NETWORK, struct md_network, n) {
		struct facts facts = facts_of(r->store, n, true);
		if (rc || !facts.dangling || !filters_match(&f, &facts))
			continue;
		strs_add(names, n->spec.name);
		store_tx_delete(tx, STORE_NETWORK, n->meta.id);
	}
	filters_clear(&f);
	return rc;
}

struct own_prune {
	struct agent *agent;
	const struct filters *f;
	struct str_list ids, names;
};

static bool take_unused(void *arg, const struct md_network *n)
{
	struct own_prune *p = arg;
	char id[65];
	struct facts facts = own_facts(p->agent, n, id);
	if (facts.dangling && filters_match(p->f, &facts)) {
		strs_add(&p->ids, id);
		strs_add(&p->names, n->spec.name);
	}
	return true;
}

/* Prunes this node's own networks; names gets those that were removed. */
static void prune_own(struct req *r, struct str_list *names)
{
	struct filters f = { 0 };
	struct own_prune p = { .agent = api_agent(r->api), .f = &f };
	struct mesh_err err = { 0 };
	if (p.agent && filters_parse(req_query(r, "filters"), prune_filters, clock_wall_ns(), &f, &err) == 0)
		agent_each_network(p.agent, take_unused, &p);
	for (size_t i = 0; i < p.names.n; i++)
		if (agent_network_remove(p.agent, p.ids.v[i], &err) == 0)
			strs_add(names, p.names.v[i]);
	strs_clear(&p.ids);
	strs_clear(&p.names);
	filters_clear(&f);
}

static void reply_pruned(struct req *r)
{
	struct str_list *names = r->data;
	prune_own(r, names);
	struct jw w = jw_begin('{');
	jw_key(&w, "NetworksDeleted");
	if (names->n)
		jw_strs(&w, names);
	else
		jw_null(&w);
	req_reply_close(r, 200, &w);
}

void api_network_prune(struct req *r)
{
	struct filters f = { 0 };
	if (req_filters(r, prune_filters, &f))
		return;
	filters_clear(&f);
	req_keep(r, XNEW(struct str_list), free_names);
	if (!r->api->ops->store(r->api->arg))
		reply_pruned(r);
	else
		req_change(r, build_prune, reply_pruned);
}

/* ---- connecting containers --------------------------------------------------------------- */

static void on_connection(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (req_goes_on(r, code, err))
		req_reply_empty(r, 200);
}

/* NULL: the request is answered. */
static json_t *read_connection(struct req *r)
{
	if (api_agent(r->api))
		return body_read(r, body_connect);
	req_error(r, 501, "this daemon runs no containers");
	return NULL;
}

/* The request's network: the id of one of the cluster. The leader looks up a name that a worker does not know. */
static const char *network_ref(struct req *r)
{
	const struct store *s = r->api->ops->store(r->api->arg);
	const void *n = worker_overlay(r->api, r->arg[0]);
	if (agent_find_network(api_agent(r->api), r->arg[0]) ||
	    (s ? store_find(s, STORE_NETWORK, r->arg[0], &n, NULL) : !n))
		return r->arg[0];
	return ((const struct md_network *)n)->meta.id;
}

void api_network_connect(struct req *r)
{
	struct mesh_err err = { 0 };
	json_auto_t *body = read_connection(r);
	if (!body)
		return;
	const struct md_network *overlay = worker_overlay(r->api, r->arg[0]); /* errors are to have its name */
	struct md_network_config c = {
		.target = xstrdup(overlay && streq(overlay->spec.name, r->arg[0]) ? r->arg[0] : network_ref(r))
	};
	const json_t *ep = json_object_get(body, "EndpointConfig");
	int rc = run_endpoint_read(ep, &c, &err);
	if (!rc && streq(md_builtin_network(r->arg[0]), "host"))
		rc = mesh_fail(
			&err, MESH_E_FORBIDDEN,
			"cannot connect container to host network - container must be created in host network mode");
	if (!rc && body_number(ep, "GwPriority") && !agent_find_network(api_agent(r->api), c.target))
		rc = mesh_fail(&err, MESH_E_UNSUPPORTED,
		               "a gateway priority is not supported: the container's first network leads out");
	if (rc)
		req_fail(r, rc, &err);
	else
		standalone_connect(api_agent(r->api), body_text(body, "Container"), &c, on_connection, req_ref(r));
	sch_clear(&md_network_config_schema, &c);
}

static bool has_no_network(struct req *r, const char *container)
{
	struct agent_container c;
	return !agent_find_container(api_agent(r->api), container, &c, NULL) && c.task->spec.attachment &&
	       c.task->spec.attachment->no_network;
}

void api_network_disconnect(struct req *r)
{
	json_auto_t *body = read_connection(r);
	if (!body)
		return;
	if (streq(md_builtin_network(r->arg[0]), "host"))
		req_error(r, 403,
		          "cannot disconnect container from host network - container was created in host network mode");
	else if (streq(md_builtin_network(r->arg[0]), "none") && has_no_network(r, body_text(body, "Container")))
		req_reply_empty(r, 200);
	else
		standalone_disconnect(api_agent(r->api), body_text(body, "Container"), network_ref(r), on_connection,
		                      req_ref(r));
}
