/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/policy/call.h"

#include <strings.h>

#include "base/core/mem.h"
#include "control/manager/exposure/inside.h"
#include "control/model/labels/egress.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/peers.h"
#include "control/model/objects/bans.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

/* ---- obstacles ---- */

static char *ban_of(const struct store *s, const struct ip_addr *client)
{
	STORE_EACH(s, STORE_BANS, struct md_bans, list)
		LIST_EACH(&list->bans, const struct md_ban, ban)
			if (ip_addr_in_subnet(client, ban->address))
				return xasprintf("%s is banned", ban->address);
	return NULL;
}

/* A network that the store lacks is local to each node, so nothing is known of it. */
static bool lacks_ipv6(const struct store *s, const struct md_service *caller)
{
	LIST_EACH(&caller->spec.task.networks, const struct md_network_config, on) {
		const struct md_network *n = on->target ? store_get(s, STORE_NETWORK, on->target) : NULL;
		if (!n || (n->spec.ipv6_enabled && !n->spec.internal))
			return false;
	}
	return caller->spec.task.networks.n && !md_endpoint_has_ingress(caller->spec.endpoint);
}

static char *lack_of_way(const struct store *s, const struct md_service *caller, const struct ip_addr *to)
{
	const struct dp_egress egress = md_egress_of(&caller->spec.labels);
	bool six = !ip_addr_is_v4(to);

	if (ip_addr_is_none(&egress.by[six]) && !ip_addr_is_none(&egress.by[!six]))
		return xasprintf(MD_LABEL_EGRESS " of %s has no IPv%d address", caller->spec.name, six ? 6 : 4);
	if (six && lacks_ipv6(s, caller))
		return xasprintf("%s is on no network with IPv6 and outbound access", caller->spec.name);
	return NULL;
}

/* Returns what stops a call that the rules allow, or NULL. The caller frees the text. */
static char *obstacle(const struct store *s, const struct policy_end *from, const struct policy_end *to)
{
	if (policy_end_is_address(from))
		return ban_of(s, &from->outside);
	return from->service && policy_end_is_address(to) ? lack_of_way(s, from->service, &to->outside) : NULL;
}

/* The caller frees the text. */
static char *expiry_of(const struct policy_call *call)
{
	const struct md_peer *p = call->from.peer ?: call->to.peer;
	return p && peer_has_expired(p, call->now) ? xasprintf(MD_PEER_PREFIX "%s has expired", p->name) : NULL;
}

/* Takes the text. */
static void refuse(struct policy_verdicts *out, char *why)
{
	policy_verdicts_fini(out);
	*LIST_ADD(&out->on) = (struct policy_verdict){ .rule = why };
}

/* ---- host names ---- */

static bool rules_allow(const struct store *s, const struct policy_call *call, const struct policy_end *to)
{
	struct policy_verdicts v = { .brief = true };
	policy_check(s, &call->from, to, call->port, &v);

	bool allow = policy_verdicts_allow(&v);
	policy_verdicts_fini(&v);
	return allow;
}

static bool rests_on_name(const struct store *s, const struct policy_call *call)
{
	const struct policy_end unnamed = policy_end_of_host("");
	return call->from.service && *call->to.host && rules_allow(s, call, &call->to) &&
	       !rules_allow(s, call, &unnamed);
}

/* Returns the first address that the caller's /etc/hosts has for the name, or NULL. The caller frees the text. */
static char *extra_host(const struct policy_call *call)
{
	const struct md_container_spec *spec = call->from.service->spec.task.container;

	for (size_t i = 0; spec && i < spec->hosts.n; i++) {
		CLEAN_FREE char *line = xstrdup(spec->hosts.v[i]);
		char *rest = NULL;
		const char *addr = strtok_r(line, " \t", &rest);
		for (const char *name; addr && (name = strtok_r(NULL, " \t", &rest));)
			if (!strcasecmp(name, call->to.host))
				return xstrdup(addr);
	}
	return NULL;
}

/* open: a rule for a host name allows the address. */
static bool passes_to(const struct store *s, const struct policy_call *call, const char *addr, bool open)
{
	struct policy_end to;
	uint32_t port = 0;
	if (policy_end_parse(s, addr, &to, &port, NULL))
		return false;

	CLEAN_FREE char *stops = obstacle(s, &call->from, &to);
	return !stops && (open || rules_allow(s, call, &to));
}

static bool passes_on(const struct store *s, const struct policy_call *call, const struct policy_givens *givens,
                      const node_id *node)
{
	char addr[IP_ADDR_TEXT_MAX];
	VEC_EACH(givens, const struct policy_given, g)
		if (ID_EQ(g->node, *node) && passes_to(s, call, ip_addr_format(&g->addr, addr), g->open))
			return true;
	return false;
}

static char *why_closed(const struct store *s, const struct policy_call *call, const struct policy_given *g)
{
	CLEAN_VEC struct dp_inside inside = cluster_inside_ranges(s);
	CLEAN_FREE char *rule = policy_denying_rule(s, DP_DENY_TO, call->from.service, NULL);
	CLEAN_FREE char *no_way = lack_of_way(s, call->from.service, &g->addr);
	const char *host = call->to.host, *node = store_node_name(s, g->node.s);
	char addr[IP_ADDR_TEXT_MAX];

	ip_addr_format(&g->addr, addr);
	if (dp_inside_has(&inside, &g->addr))
		return xasprintf("%s (%s resolves to %s on %s, which no rule for a host name opens)", rule, host, addr,
		                 node);
	if (no_way)
		return xasprintf("%s (%s resolves to %s on %s)", no_way, host, addr, node);
	return xasprintf("%s (%s is closed on %s, and allowed once a task there looks %s up again)", rule, addr, node,
	                 host);
}

static bool runs_on(const struct store *s, const struct md_service *service, const node_id *node)
{
	struct store_list tasks = store_tasks_of_service(s, service->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (md_task_wanted(t) && ID_EQ(t->node, *node))
			return true;
	}
	return false;
}

const struct str_list *policy_name_servers(const struct md_service *service)
{
	static const struct str_list none;
	const struct md_container_spec *spec = service->spec.task.container;
	return spec && spec->dns ? &spec->dns->nameservers : &none;
}

/* Returns why rules keep the caller from all its name servers, or NULL. Those outside need no rule. */
static char *lack_of_name_server(const struct store *s, const struct policy_end *from)
{
	const struct str_list *servers = policy_name_servers(from->service);
	CLEAN_FREE char *why = NULL;

	for (size_t i = 0; i < servers->n; i++) {
		struct policy_verdicts v = { .brief = true };
		struct policy_end to;
		uint32_t port = 0;
		if (policy_end_parse(s, servers->v[i], &to, &port, NULL) || !to.network)
			return NULL;

		policy_check(s, from, &to, POLICY_DNS_PORT, &v);
		bool allow = policy_verdicts_allow(&v) || !v.on.n;
		if (!allow && !why)
			why = xasprintf("%s (%s may not ask its name server %s)", v.on.v[0].rule ?: "",
			                from->service->spec.name, servers->v[i]);
		policy_verdicts_fini(&v);
		if (allow)
			return NULL;
	}
	return TAKE(why);
}

static char *check_host(const struct store *s, const struct policy_call *call, const struct policy_givens *givens,
                        struct policy_verdicts *out)
{
	CLEAN_FREE char *fixed = extra_host(call);
	bool seen = false;

	if (fixed && !passes_to(s, call, fixed, false)) {
		CLEAN_FREE char *rule = policy_denying_rule(s, DP_DENY_TO, call->from.service, NULL);
		refuse(out, xasprintf("%s (its extra hosts give %s the address %s, so the name is not looked up)", rule,
		                      call->to.host, fixed));
	}
	if (fixed)
		return NULL;

	VEC_EACH(givens, const struct policy_given, g) {
		if (!runs_on(s, call->from.service, &g->node))
			continue;
		if (!passes_on(s, call, givens, &g->node)) {
			refuse(out, why_closed(s, call, g));
			return NULL;
		}
		seen = true;
	}
	if (seen)
		return NULL;
	return xasprintf(
		"no task of %s is known to have got an address for %s. The call passes only if the program asks "
		"127.0.0.11, and gets an address outside the cluster",
		call->from.service->spec.name, call->to.host);
}

bool policy_call_needs_givens(const struct store *s, const struct policy_call *call)
{
	return *call->to.host != '*' && rests_on_name(s, call);
}

char *policy_call_check(const struct store *s, const struct policy_call *call, const struct policy_givens *givens,
                        struct policy_verdicts *out)
{
	policy_check(s, &call->from, &call->to, call->port, out);
	char *stops = policy_verdicts_allow(out) ? obstacle(s, &call->from, &call->to) : NULL;
	if (!stops && policy_verdicts_allow(out))
		stops = expiry_of(call);
	if (!stops && policy_verdicts_allow(out) && call->from.service && *call->to.host) {
		CLEAN_FREE char *fixed = extra_host(call);
		stops = fixed ? NULL : lack_of_name_server(s, &call->from);
	}
	if (stops) {
		refuse(out, stops);
		return NULL;
	}
	return rests_on_name(s, call) ? check_host(s, call, givens, out) : NULL;
}
