/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/peers.h"

#include "base/spec/routes/options.h"
#include "control/manager/store/route_peers.h"

#define LABEL MD_LABEL_HTTP DOOR_SOURCES

void peers_of_route(const struct store *s, const struct md_service *svc, const struct md_http *r, struct str_list *out)
{
	if (!door_options_name_peers(&r->options))
		return;

	STORE_EACH(s, STORE_PEER, struct md_peer, p) {
		if (!route_admits_peer(s, &svc->spec, &r->options, p))
			continue;
		LIST_EACH(&p->grants, const struct md_grant, g)
			if (g->addr)
				strs_add(out, g->addr);
	}
	strs_sort(out);
}

static bool admits_any(const struct store *s, const struct md_service_spec *spec, const struct md_http *r)
{
	STORE_EACH(s, STORE_PEER, struct md_peer, p)
		if (route_admits_peer(s, spec, &r->options, p))
			return true;
	return false;
}

static void list_problems(const struct store *s, const struct md_service_spec *spec, const struct md_http *r,
                          struct str_list *out)
{
	const struct md_vpn *vpn = store_get(s, STORE_VPN, MD_VPN_ID);
	if (!vpn || !vpn->enabled) {
		strs_add_once(out, LABEL " admits no peer, because the VPN is off: run meshctl vpn enable");
		return;
	}

	CLEAN_STRS struct str_list sources = { 0 };
	door_option_list(smap_get(&r->options, DOOR_SOURCES), &sources);
	if (strs_has(&sources, DOOR_SOURCE_VPN) && !admits_any(s, spec, r))
		strs_add_once(out, LABEL " admits no peer, because none has a network of the service: "
		                         "add one with meshctl vpn add, or name one as vpn:PEER");

	for (size_t i = 0; i < sources.n; i++) {
		if (!starts_with(sources.v[i], DOOR_SOURCE_PEER))
			continue;
		const char *name = sources.v[i] + strlen(DOOR_SOURCE_PEER);
		if (store_by_name(s, STORE_PEER, name))
			continue;

		CLEAN_FREE char *text =
			xasprintf(LABEL " names the peer %s, which does not exist: see meshctl vpn ls", name);
		strs_add_once(out, text);
	}
}

/* Returns whether a route names peers. */
static bool check_routes(const struct store *s, const struct md_service_spec *spec, struct str_list *problems)
{
	__attribute__((cleanup(md_http_fini))) struct md_http all = { 0 };
	bool names_peers = false;
	if (md_http_parse(&spec->labels, &all, NULL))
		return false;

	MD_HTTP_EACH(&all, r) {
		if (!door_options_name_peers(&r->options))
			continue;
		names_peers = true;
		list_problems(s, spec, r, problems);
	}
	return names_peers;
}

void peers_list_problems(const struct store *s, const struct md_service_spec *spec, struct str_list *out)
{
	check_routes(s, spec, out);
}

/* An earlier leader could not read the service's labels. */
int peers_admit(const struct admission *a, const struct md_service_spec *spec, struct mesh_err *err)
{
	CLEAN_STRS struct str_list problems = { 0 };
	if (!check_routes(a->store, spec, &problems))
		return 0;
	if (store_level(a->store) < STORE_LEVEL_PRIVATE)
		return mesh_fail(err, MESH_E_CONFLICT, LABEL " can name the VPN only when all managers are upgraded");

	for (size_t i = 0; a->warnings && i < problems.n; i++)
		strs_add_once(a->warnings, problems.v[i]);
	return 0;
}
