/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Networks: overlay networks from the store, this node's own (standalone_networks.c), and the engine's built-in names: host,
 * none.
 */

#include "base/clock.h"
#include "base/mem.h"
#include "control/agent/containers.h"
#include "control/agent/overlays.h"
#include "control/agent/standalone/addresses.h"
#include "control/agent/standalone/connect.h"
#include "control/agent/standalone/networks.h"
#include "control/api/common/body.h"
#include "control/api/common/filters.h"
#include "control/api/engine/containers.h"
#include "control/api/engine/run_networks.h"
#include "control/api/engine/standalone_networks.h"
#include "control/api/swarm/view.h"
#include "control/manager/admission/checks.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/spec_faults.h"
#include "control/model/builtin_networks.h"
#include "control/model/ipam.h"
#include "control/model/labels.h"
#include "control/model/lan.h"

/* ---- built-in names -------------------------------------------------------------------------- */

static const struct local_network {
	const char *name, *driver;
} locals[] = { { "bridge", "bridge" }, { "host", "host" }, { "none", "null" } };

static void write_local(struct jw *w, const struct local_network *n, const char *scope)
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
	jw_kraw(w, "Containers", "{}");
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

static void list_swarm(struct jw *w, const struct store *s, const struct filters *f)
{
	bool use = filters_get(f, "dangling") != NULL;
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		struct facts facts = facts_of(s, n, use);
		if (filters_match(f, &facts))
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
	struct own_list own = { &w, api_agent(a), &f };
	if (s)
		list_swarm(&w, s, &f);
	else if (own.agent)
		agent_each_overlay(own.agent, list_overlay, &own);
	if (own.agent)
		agent_each_network(own.agent, list_own, &own);
	for (size_t i = own.agent != NULL; i < ARRAY_SIZE(locals); i++) {
		char id[65];
		md_builtin_network_id(locals[i].name, id);
		struct facts facts = { id, locals[i].name, locals[i].driver, "local", "builtin", &no_labels, false, 0 };
		if (filters_match(&f, &facts))
			write_local(&w, &locals[i], "local");
	}
	jw_close(&w, ']');
	filters_clear(&f);
	req_reply_json(r, 200, &w);
}

void api_network_inspect(struct req *r)
{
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
		write_local(&w, l, swarm_only ? "swarm" : "local");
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

/* ---- creating --------------------------------------------------------------------------------- */

struct net_ipam_config {
	char *subnet, *ip_range, *gateway;
	struct str_map aux;
};
struct net_ipam {
	char *driver;
	struct str_map options;
	SCH_LIST(struct net_ipam_config) config;
};
struct net_config_from {
	char *network;
};
struct net_create {
	char *name, *driver, *scope;
	bool check_duplicate, internal, attachable, ingress, config_only, ipv6;
	struct opt_bool ipv4;
	struct net_config_from *config_from;
	struct net_ipam *ipam;
	struct str_map options, labels;
	char id[65];
};
#define T struct net_ipam_config
static const struct sch_field ipam_config_fields[] = {
	SF(1, STR, "Subnet", subnet, 0),
	SF(2, STR, "IPRange", ip_range, 0),
	SF(3, STR, "Gateway", gateway, 0),
	SF(4, MAP, "AuxiliaryAddresses", aux, 0),
};
static SCHEMA(ipam_config_schema, net_ipam_config, ipam_config_fields);
#undef T
#define T struct net_ipam
static const struct sch_field ipam_fields[] = {
	SF(1, STR, "Driver", driver, 0),
	SF(2, MAP, "Options", options, 0),
	SF_LIST(3, "Config", config, &ipam_config_schema, 0),
};
static SCHEMA(ipam_schema, net_ipam, ipam_fields);
#undef T
#define T struct net_config_from
static const struct sch_field config_from_fields[] = { SF(1, STR, "Network", network, 0) };
static SCHEMA(config_from_schema, net_config_from, config_from_fields);
#undef T
#define T struct net_create
static const struct sch_field create_fields[] = {
	SF(1, STR, "Name", name, 0),
	SF(2, BOOL, "CheckDuplicate", check_duplicate, 0),
	SF(3, STR, "Driver", driver, 0),
	SF(4, STR, "Scope", scope, 0),
	SF(5, BOOL, "EnableIPv6", ipv6, 0),
	SF_PTR(6, "IPAM", ipam, &ipam_schema, 0),
	SF(7, BOOL, "Internal", internal, 0),
	SF(8, BOOL, "Attachable", attachable, 0),
	SF(9, BOOL, "Ingress", ingress, 0),
	SF(10, BOOL, "ConfigOnly", config_only, 0),
	SF_PTR(11, "ConfigFrom", config_from, &config_from_schema, 0),
	SF(12, MAP, "Options", options, 0),
	SF(13, MAP, "Labels", labels, 0),
	SF(14, OPT_BOOL, "EnableIPv4", ipv4, 0),
};
static SCHEMA(create_schema, net_create, create_fields);
#undef T

/* Has it the settings of a macvlan or ipvlan network? */
static bool is_lan(const struct net_create *q)
{
	return q->config_only || md_lan_driver(q->driver);
}

/* Like in the engine, that is the default. */
static bool is_bridge(const struct net_create *q)
{
	return !q->config_only && (!q->driver || !*q->driver || streq(q->driver, "bridge"));
}

/* A network of this node alone. */
static bool is_own(const struct net_create *q)
{
	return is_bridge(q) || q->config_only || (is_lan(q) && !streq(q->scope, "swarm"));
}

static const char *config_from(const struct net_create *q)
{
	const char *name = q->config_from ? q->config_from->network : NULL;
	return name && *name ? name : NULL;
}

/* A stack's file cannot name a scope. Others who name none expect the network to take standalone containers. */
static void choose_scope(struct net_create *q, const struct store *s)
{
	if (q->config_only || !is_lan(q) || (q->scope && *q->scope) || !s || !store_cluster(s))
		return;
	str_set(&q->scope, "swarm");
	q->attachable |= !smap_get(&q->labels, MD_LABEL_STACK);
}

static int check_create(const struct net_create *q, struct mesh_err *err)
{
	if (!q->name || !*q->name)
		return mesh_fail(err, MESH_E_INVALID, "network name is required");
	for (size_t i = 0; i < ARRAY_SIZE(locals); i++)
		if (streq(q->name, locals[i].name) || (streq(q->name, "default") && is_own(q)))
			return mesh_fail(err, MESH_E_FORBIDDEN, "operation is not permitted on predefined %s network",
			                 q->name);
	if (!streq(q->driver, "overlay") && !is_own(q) && !is_lan(q))
		return mesh_fail(err, MESH_E_NOT_FOUND,
		                 "could not find plugin %.64s in v1 plugin registry: plugin not found", q->driver);
	int rc = is_own(q) ? 0 : admission_check_name(q->name, err);
	if (rc)
		return rc;
	if (q->config_only && streq(q->scope, "swarm"))
		return mesh_fail(err, MESH_E_INVALID, "a config-only network has local scope: create it on each node");
	if (streq(q->scope, is_own(q) ? "swarm" : "local"))
		return mesh_fail(err, MESH_E_INVALID, "a network of driver %s has %s scope", q->driver,
		                 is_own(q) ? "local" : "swarm");
	if (is_bridge(q) && (q->ingress || q->ipv6))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "a network of driver bridge has no %s here",
		                 q->ingress ? "ingress" : "IPv6");
	if (is_bridge(q) && q->ipv4.set && !q->ipv4.v)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "a network of driver bridge needs IPv4 here");
	if (is_own(q) && smap_get(&q->options, MD_NETWORK_DEFAULT))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "option " MD_NETWORK_DEFAULT ": only for networks of the cluster (--driver overlay)");
	static const char *const addresses[] = { AGENT_NETWORK_HOST_IP, AGENT_NETWORK_SOURCE };
	for (size_t i = 0; i < ARRAY_SIZE(addresses); i++) {
		const char *text = smap_get(&q->options, addresses[i]);
		if (text && !agent_host_ip_valid(text))
			return mesh_fail(err, MESH_E_INVALID, "option %s: %.60s is no IPv4 address", addresses[i],
			                 text);
	}
	if (config_from(q) && !is_lan(q))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "--config-from is only supported with the drivers macvlan and ipvlan");
	if (q->ipam && q->ipam->driver && !streq(q->ipam->driver, "default") && *q->ipam->driver)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "IPAM driver \"%.64s\" is not supported", q->ipam->driver);
	return spec_refuse_network(&q->options, is_own(q), err);
}

static bool is_known_option(const struct net_create *q, const char *key)
{
	if (is_lan(q))
		return md_lan_option(key);
	return streq(key, "encrypted") || streq(key, "com.docker.network.driver.mtu") ||
	       streq(key, MD_NETWORK_DEFAULT) || streq(key, is_own(q) ? AGENT_NETWORK_HOST_IP : MD_NETWORK_ROUTED) ||
	       streq(key, is_own(q) ? AGENT_NETWORK_SOURCE : MD_NETWORK_MULTICAST);
}

/* The engine passes options on to its drivers. Options that ours ignores are named in a warning. */
static void warn_create(const struct net_create *q, struct str_list *warnings)
{
	for (size_t i = 0; i < q->options.n; i++) {
		const char *key = q->options.v[i].key;
		if (!is_known_option(q, key))
			strs_addf(warnings, "Options.%.100s: not supported, ignored", key);
	}
	if (q->ipam &&
	    q->ipam->options.n > !!smap_get(&q->ipam->options, MD_IPAM_SERIAL)) /* others are kept and shown */
		strs_add(warnings, "IPAM.Options: not supported, ignored");
}

static void fill_spec(struct md_network_spec *s, const struct net_create *q)
{
	str_set(&s->name, q->name);
	smap_set_all(&s->labels, &q->labels);
	str_set(&s->driver.name, q->config_only ? "null" : is_bridge(q) ? "bridge" : q->driver);
	s->config_only = q->config_only;
	str_set(&s->config_from, config_from(q));
	smap_set_all(&s->driver.options, &q->options);
	s->ipv6_enabled = q->ipv6;
	s->ipv4_disabled = q->ipv4.set && !q->ipv4.v;
	s->internal = q->internal;
	s->attachable = q->attachable;
	s->ingress = q->ingress;
	str_set(&s->scope, "swarm");
	s->ipam = sch_new(&md_ipam_options_schema);
	str_set(&s->ipam->driver.name, "default");
	if (q->ipam)
		smap_set_all(&s->ipam->driver.options, &q->ipam->options);
	for (size_t i = 0; q->ipam && i < q->ipam->config.n; i++) {
		const struct net_ipam_config *c = &q->ipam->config.v[i];
		struct md_ipam_config *to = LIST_ADD(&s->ipam->configs);
		str_set(&to->subnet, c->subnet);
		str_set(&to->ip_range, c->ip_range);
		str_set(&to->gateway, c->gateway);
		smap_set_all(&to->reserved, &c->aux);
	}
}

/* Of a network that is encrypted. An older manager that leads would give it a VNI that is not. */
static int check_encrypted(const struct store *s, const struct md_network_spec *spec, struct mesh_err *err)
{
	if (store_level(s) < 3)
		return mesh_fail(
			err, MESH_E_UNSUPPORTED,
			"network '%s': encrypted networks need managers that all know them: upgrade the others",
			spec->name);
	return 0;
}

static int build_create(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct net_create *q = r->data;
	if (store_by_name(r->store, STORE_NETWORK, q->name))
		return mesh_fail(err, MESH_E_CONFLICT, "network with name %s already exists", q->name);
	if (q->ingress)
		STORE_EACH(r->store, STORE_NETWORK, struct md_network, n)
			if (n->spec.ingress)
				return api_rpc_fail(err, MESH_E_CONFLICT, "AlreadyExists",
				                    "ingress network (%s) is already present", n->meta.id);
	struct md_network_spec spec = { 0 };
	fill_spec(&spec, q);
	if (store_cluster(r->store)->spec.encryption.networks && !is_lan(q))
		smap_set(&spec.driver.options, "encrypted", "");
	int rc = md_network_encrypted(&spec) ? check_encrypted(r->store, &spec, err) : 0;
	if (!rc)
		rc = admission_check_network(r->store, &spec, err);
	if (rc) {
		sch_clear(&md_network_spec_schema, &spec);
		return rc;
	}
	api_new_id(r->api, q->id);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, q->id);
	n->spec = spec;
	return 0;
}

/* Says it if all nodes have a reason not to encrypt: tasks of the network would wait for another node. */
static void warn_clear(const struct store *s, const struct net_create *q, struct str_list *warnings)
{
	const struct md_node *first = NULL;
	if (is_lan(q) && !is_own(q) && s && store_cluster(s) && store_cluster(s)->spec.encryption.networks)
		strs_addf(warnings, "the cluster encrypts overlay networks only, not %s", q->driver);
	if (is_own(q) || is_lan(q) || !s || !store_cluster(s) ||
	    !(smap_get(&q->options, "encrypted") || store_cluster(s)->spec.encryption.networks))
		return;
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (!n->description.clear_why || !*n->description.clear_why)
			return;
		first = first ? first : n;
	}
	if (!first)
		return;
	strs_addf(warnings,
	          "no node can encrypt, so tasks on this network will wait (%s: %s). 'meshctl "
	          "doctor' says what to do",
	          first->description.hostname, first->description.clear_why);
}

static void reply_created(struct req *r)
{
	warn_clear(r->api->ops->store(r->api->arg), r->data, &r->warnings);
	struct buf warning = { 0 };
	strs_put(&warning, &r->warnings, "; ");
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Id", ((struct net_create *)r->data)->id);
	jw_kstr(&w, "Warning", buf_str(&warning));
	jw_close(&w, '}');
	buf_fini(&warning);
	req_reply_json(r, 201, &w);
}

static void create_own(struct req *r)
{
	struct net_create *q = r->data;
	struct md_network_spec spec = { 0 };
	struct mesh_err err = { 0 };
	const struct md_network *n;
	fill_spec(&spec, q);
	int rc = agent_network_create(api_agent(r->api), &spec, &n, &err);
	sch_clear(&md_network_spec_schema, &spec);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	agent_network_id(n, q->id);
	reply_created(r);
}

static bool need_manager(struct req *r)
{
	struct mesh_err err = { 0 };
	struct store *s = r->api->ops->store(r->api->arg);
	if (s && store_cluster(s))
		return true;
	req_fail(r, api_not_manager(r->api, &err), &err);
	return false;
}

static bool is_named(void *arg, const struct md_network *n)
{
	const char **name = arg;
	if (streq(n->spec.name, *name))
		*name = NULL;
	return *name != NULL;
}

/* The cluster's networks and this node's have different names, so that each name means one network here. */
static int check_free(struct req *r, const struct net_create *q, struct mesh_err *err)
{
	const struct store *s = r->api->ops->store(r->api->arg);
	const char *name = q->name;
	if (is_own(q))
		name = s && store_by_name(s, STORE_NETWORK, name) ? NULL : name;
	else if (api_agent(r->api))
		agent_each_network(api_agent(r->api), is_named, &name);
	return name ? 0 : mesh_fail(err, MESH_E_CONFLICT, "network with name %s already exists", q->name);
}

static int check_lan(const struct net_create *q, struct mesh_err *err)
{
	SCH_LOCAL(md_network_spec, spec);
	fill_spec(&spec, q);
	return md_lan_check(&spec, err);
}

void api_network_create(struct req *r)
{
	struct mesh_err err = { 0 };
	struct net_create *q = req_decode_data(r, &create_schema);
	if (!q)
		return;
	choose_scope(q, r->api->ops->store(r->api->arg));
	warn_create(q, &r->warnings);
	int rc = check_create(q, &err);
	if (!rc && is_lan(q))
		rc = check_lan(q, &err);
	if (!rc)
		rc = check_free(r, q, &err);
	if (rc)
		req_fail(r, rc, &err);
	else if (is_own(q) && !api_agent(r->api))
		req_error(r, 501, "this daemon runs no containers, and so has no network of driver bridge");
	else if (is_own(q))
		create_own(r);
	else if (need_manager(r))
		req_change(r, build_create, reply_created);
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
	} else if (need_manager(r))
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
