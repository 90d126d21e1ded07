/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/engine/network_create.h"

#include "base/core/mem.h"
#include "control/agent/standalone/addresses.h"
#include "control/agent/standalone/networks.h"
#include "control/api/common/stack_key.h"
#include "control/api/engine/handlers.h"
#include "control/manager/admission/checks.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/spec_faults.h"
#include "control/model/network/encryption.h"
#include "control/model/network/builtin_networks.h"
#include "control/model/labels/idle_labels.h"
#include "control/model/network/ipam.h"
#include "control/model/labels/labels.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"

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
#define T net_ipam_config
static SCHEMA(SF(1, STR, "Subnet", subnet, 0),
                 SF(2, STR, "IPRange", ip_range, 0),
                 SF(3, STR, "Gateway", gateway, 0),
                 SF(4, MAP, "AuxiliaryAddresses", aux, 0));
#undef T
#define T net_ipam
static SCHEMA(SF(1, STR, "Driver", driver, 0),
                 SF(2, MAP, "Options", options, 0),
                 SF_LIST(3, "Config", config, net_ipam_config, 0));
#undef T
#define T net_config_from
static SCHEMA(SF(1, STR, "Network", network, 0));
#undef T
#define T net_create
static SCHEMA(SF(1, STR, "Name", name, 0),
              SF(2, BOOL, "CheckDuplicate", check_duplicate, 0),
              SF(3, STR, "Driver", driver, 0),
              SF(4, STR, "Scope", scope, 0),
              SF(5, BOOL, "EnableIPv6", ipv6, 0),
              SF_PTR(6, "IPAM", ipam, net_ipam, 0),
              SF(7, BOOL, "Internal", internal, 0),
              SF(8, BOOL, "Attachable", attachable, 0),
              SF(9, BOOL, "Ingress", ingress, 0),
              SF(10, BOOL, "ConfigOnly", config_only, 0),
              SF_PTR(11, "ConfigFrom", config_from, net_config_from, 0),
              SF(12, MAP, "Options", options, 0),
              SF(13, MAP, "Labels", labels, 0),
              SF(14, OPT_BOOL, "EnableIPv4", ipv4, 0));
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
	if (streq(q->name, md_builtin_network(q->name)) || (streq(q->name, "default") && is_own(q)))
		return mesh_fail(err, MESH_E_FORBIDDEN, "operation is not permitted on predefined %s network", q->name);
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
	md_warn_of_idle_labels(&q->labels, LABEL_NETWORK, warnings);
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

static int add(struct api *api, const struct store *s, struct store_tx *tx, struct net_create *q, struct mesh_err *err)
{
	if (store_by_name(s, STORE_NETWORK, q->name))
		return mesh_fail(err, MESH_E_CONFLICT, "network with name %s already exists", q->name);
	if (q->ingress)
		STORE_EACH(s, STORE_NETWORK, struct md_network, n)
			if (n->spec.ingress)
				return api_rpc_fail(err, MESH_E_CONFLICT, "AlreadyExists",
				                    "ingress network (%s) is already present", n->meta.id);
	struct md_network_spec spec = { 0 };
	fill_spec(&spec, q);
	/* Only a cluster that still has a manager of 0.5.0 has this field. */
	if (store_cluster(s)->spec.encryption.networks && !is_lan(q))
		smap_set(&spec.driver.options, "encrypted", "");
	int rc = admission_check_network(s, &spec, err);
	if (rc) {
		sch_clear(&md_network_spec_schema, &spec);
		return rc;
	}
	api_new_id(api, q->id);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, q->id);
	n->spec = spec;
	return 0;
}

static int check_limit(const struct stack_limit *limit, const struct net_create *q, struct mesh_err *err)
{
	SCH_LOCAL(md_network_spec, spec);
	fill_spec(&spec, q);
	return stack_limit_network(limit, &spec, err);
}

static int build_create(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct stack_limit limit;
	int rc = check_limit(stack_key_limit(r, &limit), r->data, err);
	return rc ? rc : add(r->api, r->store, tx, r->data, err);
}

/* Says it if all nodes have a reason not to encrypt: tasks of the network would wait for another node. */
static void warn_clear(const struct store *s, const struct net_create *q, struct str_list *warnings)
{
	const struct md_node *first = NULL;
	const struct md_cluster *c = s ? store_cluster(s) : NULL;
	if (!c || is_own(q))
		return;

	if (is_lan(q) && (c->spec.encryption.networks || md_encrypt_setting(c) == DP_ENCRYPT_ALWAYS))
		strs_addf(warnings, "the cluster encrypts overlay networks only, not %s", q->driver);
	if (is_lan(q) || !(smap_get(&q->options, "encrypted") || c->spec.encryption.networks))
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

bool api_network_need_manager(struct req *r)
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
static int check_free(struct api *api, const struct net_create *q, struct mesh_err *err)
{
	const struct store *s = api->ops->store(api->arg);
	const char *name = q->name;
	if (is_own(q))
		name = s && store_by_name(s, STORE_NETWORK, name) ? NULL : name;
	else if (api_agent(api))
		agent_each_network(api_agent(api), is_named, &name);
	return name ? 0 : mesh_fail(err, MESH_E_CONFLICT, "network with name %s already exists", q->name);
}

static int check_lan(const struct net_create *q, struct mesh_err *err)
{
	SCH_LOCAL(md_network_spec, spec);
	fill_spec(&spec, q);
	return md_lan_check(&spec, err);
}

static int prepare(struct api *api, struct net_create *q, struct str_list *warnings, struct mesh_err *err)
{
	choose_scope(q, api->ops->store(api->arg));
	warn_create(q, warnings);
	int rc = check_create(q, err);
	if (!rc && is_lan(q))
		rc = check_lan(q, err);
	return rc ? rc : check_free(api, q, err);
}

struct md_network *api_network_add(struct api *api, const struct admission *a, const json_t *request,
                                   struct mesh_err *err)
{
	SCH_LOCAL(net_create, q);
	if (md_json_read(&net_create_schema, &q, request, "", NULL, err) || prepare(api, &q, a->warnings, err))
		return NULL;
	if (is_own(&q)) {
		mesh_fail(err, MESH_E_INVALID, "services cannot use a network of one node: use the driver overlay");
		return NULL;
	}
	if (check_limit(a->limit, &q, err))
		return NULL;
	warn_clear(a->store, &q, a->warnings);
	return add(api, a->store, a->tx, &q, err) ? NULL : store_tx_edit(a->tx, STORE_NETWORK, q.id);
}

void api_network_create(struct req *r)
{
	struct mesh_err err = { 0 };
	struct net_create *q = req_decode_data(r, &net_create_schema);
	if (!q)
		return;
	int rc = prepare(r->api, q, &r->warnings, &err);
	if (rc)
		req_fail(r, rc, &err);
	else if (is_own(q) && r->stack)
		req_error(r, 403, "Driver: the key of stack %s may create only overlay networks", r->stack);
	else if (is_own(q) && !api_agent(r->api))
		req_error(r, 501, "this daemon runs no containers, and so has no network of driver bridge");
	else if (is_own(q))
		create_own(r);
	else if (api_network_need_manager(r))
		req_change(r, build_create, reply_created);
}
