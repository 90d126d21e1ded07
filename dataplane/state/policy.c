/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/policy.h"

static bool is_outside(const struct dp_policy_end *end)
{
	return !ip_addr_is_none(&end->addr);
}

static bool has(const char *range, const struct ip_addr *ip)
{
	struct ip_addr net;
	unsigned prefix;
	return ip_addr_parse(range, &net, &prefix) == 0 &&
	       ip_addr_same_prefix(&net, ip, ip_addr_is_v4(&net) ? 96 + prefix : prefix);
}

bool dp_rule_matches(const struct dp_rule *r, bool to, const struct dp_policy_end *peer, uint16_t port)
{
	if (r->to != to || (r->port && r->port != port))
		return false;
	if (is_outside(peer))
		return ID_EMPTY(r->service) && has(r->range, &peer->addr);
	return peer->service && ID_EQ(r->service, peer->service->id);
}

bool dp_name_rule_has(const struct dp_name_rule *r, const char *name)
{
	if (!r->name || r->name[0] != '*')
		return streq(r->name, name);
	size_t n = strlen(name), suffix = strlen(r->name + 1);
	return n > suffix && streq(name + n - suffix, r->name + 1);
}

uint64_t dp_name_rule_key(const struct dp_name_rule *r)
{
	return (r->name ? hash64(r->name, strlen(r->name)) : 0) * 65537 + r->port;
}

uint64_t dp_name_rules_key(const struct dp_service *s)
{
	uint64_t key = 0;
	LIST_EACH(&s->names, const struct dp_name_rule, r)
		key = key * 31 + dp_name_rule_key(r);
	return key;
}

static bool any(const struct dp_service *s, bool to, const struct dp_policy_end *peer, uint16_t port)
{
	for (size_t i = 0; i < s->rules.n; i++)
		if (dp_rule_matches(&s->rules.v[i], to, peer, port))
			return true;
	for (size_t i = 0; to && peer->name && i < s->names.n; i++)
		if ((!s->names.v[i].port || s->names.v[i].port == port) && dp_name_rule_has(&s->names.v[i], peer->name))
			return true;
	return false;
}

enum dp_verdict dp_policy_inbound(const struct dp_policy_end *own, const struct dp_policy_end *caller, uint16_t port,
                                  bool closed)
{
	const struct dp_service *s = own->service;
	if (caller->proxy)
		return DP_ALLOW;
	if (s && (s->policy & DP_POLICY_FROM))
		return any(s, false, caller, port) ? DP_ALLOW : DP_DENY_FROM;
	closed |= s && (s->policy & DP_POLICY_CLOSED);
	if (!closed || is_outside(caller))
		return DP_ALLOW;
	/* A server of the VPN has rules without DP_POLICY_FROM, which count only on a closed network. */
	return s && any(s, false, caller, port) ? DP_ALLOW : DP_DENY_DEFAULT;
}

enum dp_verdict dp_policy_outbound(const struct dp_policy_end *own, const struct dp_policy_end *called, uint16_t port)
{
	const struct dp_service *s = own->service;
	return !s || !(s->policy & DP_POLICY_TO) || any(s, true, called, port) ? DP_ALLOW : DP_DENY_TO;
}
