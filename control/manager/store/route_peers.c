/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/route_peers.h"

#include "base/spec/routes/options.h"

static bool shares_network(const struct store *s, const struct md_service_spec *service, const struct md_peer *p)
{
	LIST_EACH(&service->task.networks, const struct md_network_config, attached) {
		const struct md_network *n = store_get(s, STORE_NETWORK, attached->target);
		LIST_EACH(&p->grants, const struct md_grant, g)
			if (md_grant_fits(g, n))
				return true;
	}
	return false;
}

bool route_admits_peer(const struct store *s, const struct md_service_spec *service, const struct str_map *options,
                       const struct md_peer *p)
{
	CLEAN_STRS struct str_list sources = { 0 };
	CLEAN_FREE char *by_name = xasprintf(DOOR_SOURCE_PEER "%s", p->name);

	door_option_list(smap_get(options, DOOR_SOURCES), &sources);
	if (strs_has(&sources, by_name))
		return true;
	return strs_has(&sources, DOOR_SOURCE_VPN) && shares_network(s, service, p);
}
