/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/vpn/api/show.h"

#include "control/features/vpn/findings.h"
#include "control/model/network/address.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"

/* ---- peers ---------------------------------------------------------------------------------------- */

static const struct dp_peer_status *status_of(const struct dp_gateway_status *seen, const struct md_peer *p)
{
	for (size_t i = 0; seen && i < seen->peers.n; i++)
		if (streq(seen->peers.v[i].id.s, p->meta.id))
			return &seen->peers.v[i];
	return NULL;
}

/* The caller frees it. */
static char *grant_problem(const struct store *s, const struct md_grant *g)
{
	CLEAN_FREE char *outdated = grant_outdated(s, g);
	if (outdated)
		return xasprintf("it needs a new file: %s", outdated);
	if (!grant_network(s, g))
		return xasprintf("network %s does not exist now", g->network);
	return g->addr ? NULL : xasprintf("it waits for a free address of network %s", g->network);
}

static void show_grant(struct jw *w, const struct md_grant *g)
{
	struct ip_addr net6, addr;
	char text[IP_ADDR_TEXT_MAX];

	jw_open(w, '{');
	md_json_members(w, &md_grant_schema, g, 0, md_grant_schema.n);
	if (g->subnet6 && g->addr && !ip_addr_parse_net6(g->subnet6, &net6, NULL) &&
	    !ip_addr_parse(g->addr, &addr, NULL)) {
		addr = ip_addr_in6(&net6, &addr);
		jw_kstr(w, "Address6", ip_addr_format(&addr, text));
	}
	jw_close(w, '}');
}

static void show_problems(struct jw *w, const struct store *s, const struct md_peer *p, const struct dp_peer_status *st)
{
	jw_kopen(w, "Problems", '[');
	if (st && st->problem)
		jw_str(w, st->problem);
	LIST_EACH(&p->grants, const struct md_grant, g) {
		CLEAN_FREE char *problem = grant_problem(s, g);
		if (problem)
			jw_str(w, problem);
	}
	jw_close(w, ']');
}

static void show_peer(struct jw *w, const struct store *s, const struct md_peer *p, const struct dp_peer_status *st,
                      int64_t now)
{
	const struct md_vpn *v = store_get(s, STORE_VPN, MD_VPN_ID);

	jw_open(w, '{');
	md_json_members(w, &md_peer_schema, p, 0, md_peer_schema.n);
	jw_kopen(w, "Networks", '[');
	LIST_EACH(&p->grants, const struct md_grant, g)
		show_grant(w, g);
	jw_close(w, ']');
	jw_kbool(w, "Expired", peer_has_expired(p, now));
	show_problems(w, s, p, st);
	jw_kstr(w, "LastEndpoint", smap_get(&v->endpoints, p->meta.id));

	if (st && st->handshake) {
		jw_ktime(w, "LastHandshake", st->handshake);
		jw_kint(w, "ReceivedBytes", (int64_t)st->received);
		jw_kint(w, "SentBytes", (int64_t)st->sent);
	}
	jw_close(w, '}');
}

/* ---- the VPN -------------------------------------------------------------------------------------- */

/* Prefers IPv4, which every client has. */
static const char *cluster_address(const struct store *s)
{
	const char *found = NULL;

	STORE_EACH(s, STORE_ADDRESS, struct md_address, a) {
		if (a->state != MD_ADDRESS_ACTIVE)
			continue;
		if (!strchr(a->addr, ':'))
			return a->addr;
		found = found ?: a->addr;
	}
	return found;
}

static void show_endpoint(struct jw *w, const struct store *s, const struct md_vpn *v)
{
	const struct md_node *n = store_get(s, STORE_NODE, v->node.s);
	const char *lasting = v->endpoint ?: cluster_address(s);
	const char *of_node = n ? n->status.addr : NULL;

	jw_kstr(w, "DefaultEndpoint", lasting ?: of_node);
	jw_kbool(w, "EndpointIsNode", !lasting);
}

static void show_gateway(struct jw *w, const struct dp_gateway_status *seen, const char *unseen)
{
	jw_kopen(w, "Gateway", '{');
	jw_kbool(w, "Answers", seen);
	jw_kbool(w, "Runs", seen && seen->runs);
	jw_kstr(w, "Problem", seen ? seen->problem : unseen);
	jw_kopen(w, "Admitted", '[');
	for (size_t i = 0; seen && i < seen->peers.n; i++)
		if (!seen->peers.v[i].problem)
			jw_str(w, seen->peers.v[i].id.s);
	jw_close(w, ']');
	jw_close(w, '}');
}

void vpn_show(struct jw *w, const struct store *s, const struct dp_gateway_status *seen, const char *unseen,
              int64_t now)
{
	static const struct md_vpn never = { .port = MD_VPN_PORT };
	const struct md_vpn *v = store_get(s, STORE_VPN, MD_VPN_ID) ?: &never;

	jw_open(w, '{');
	md_json_members(w, &md_vpn_schema, v, 1, md_vpn_schema.n);
	jw_kstr(w, "Hostname", store_node_name(s, v->node.s));
	show_endpoint(w, s, v);
	show_gateway(w, seen, unseen);
	jw_kopen(w, "Peers", '[');
	STORE_EACH(s, STORE_PEER, struct md_peer, p)
		show_peer(w, s, p, status_of(seen, p), now);
	jw_close(w, ']');
	jw_close(w, '}');
}
