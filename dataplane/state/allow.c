/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/allow.h"

static bool is_outside(const struct allow_end *end)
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

bool allow_matches(const struct dp_rule *r, bool to, const struct allow_end *peer, uint16_t port)
{
	if (r->to != to || (r->port && r->port != port))
		return false;
	if (is_outside(peer))
		return ID_EMPTY(r->service) && has(r->range, &peer->addr);
	return peer->service && ID_EQ(r->service, peer->service->id);
}

static bool any(const struct dp_service *s, bool to, const struct allow_end *peer, uint16_t port)
{
	for (size_t i = 0; i < s->rules.n; i++)
		if (allow_matches(&s->rules.v[i], to, peer, port))
			return true;
	return false;
}

enum allow allow_called(const struct allow_end *own, const struct allow_end *caller, uint16_t port, bool closed)
{
	const struct dp_service *s = own->service;
	if (s && (s->ruled & DP_RULED_FROM))
		return any(s, false, caller, port) ? ALLOW_YES : ALLOW_NO_FROM;
	closed |= s && (s->ruled & DP_RULED_CLOSED);
	return closed && !is_outside(caller) ? ALLOW_NO_DEFAULT : ALLOW_YES;
}

enum allow allow_calls(const struct allow_end *own, const struct allow_end *called, uint16_t port)
{
	const struct dp_service *s = own->service;
	return !s || !(s->ruled & DP_RULED_TO) || any(s, true, called, port) ? ALLOW_YES : ALLOW_NO_TO;
}
