/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/vpn/hosts.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "base/spec/routes/route.h"
#include "control/manager/store/route_peers.h"

/* svc may be NULL. */
static bool has_sources(const struct md_service *svc)
{
	return svc && md_http_any_has(&svc->spec.labels, DOOR_SOURCES);
}

bool vpn_hosts_may_change(const struct store_event *ev)
{
	const struct md_service *old = ev->old, *new = ev->new;
	if (!has_sources(old) && !has_sources(new))
		return false;
	return !old || !new || !sch_equal(&md_service_spec_schema, &old->spec, &new->spec);
}

/* Returns the address that the peer's file has as its name server, or another one while that network is gone. */
static const char *gateway_of(const struct store *s, const struct md_peer *p)
{
	const struct md_grant *best = NULL;

	LIST_EACH(&p->grants, const struct md_grant, g)
		if (grant_network(s, g) && (!best || (best->ipv6_only && !g->ipv6_only)))
			best = g;
	return best ? best->gateway : NULL;
}

static void put_route(const struct store *s, const struct md_service *svc, const struct md_http *r,
                      struct dp_gateway *g)
{
	LIST_EACH(&g->peers, struct dp_peer, out) {
		const struct md_peer *p = store_get(s, STORE_PEER, out->id.s);
		const char *gateway = gateway_of(s, p);
		if (!gateway || !route_admits_peer(s, &svc->spec, &r->options, p))
			continue;

		for (size_t i = 0; i < r->hosts.n; i++)
			smap_set(&out->hosts, r->hosts.v[i], gateway);
	}
}

void vpn_put_hosts(const struct store *s, struct dp_gateway *g)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		__attribute__((cleanup(md_http_fini))) struct md_http all = { 0 };
		if (!has_sources(svc) || md_http_parse(&svc->spec.labels, &all, NULL))
			continue;

		MD_HTTP_EACH(&all, r)
			if (door_options_name_peers(&r->options))
				put_route(s, svc, r, g);
	}
}
