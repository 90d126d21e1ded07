/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/membership.h"

#include "cli/core/api.h"

static bool share_a_manager(const json_t *machine, const json_t *manager)
{
	const json_t *a, *b;
	size_t i, k;

	json_array_foreach(jo(machine, "Swarm.RemoteManagers"), i, a)
		json_array_foreach(jo(manager, "Swarm.RemoteManagers"), k, b)
			if (streq(js(a, "Addr"), js(b, "Addr")))
				return true;
	return false;
}

bool membership_restored(const json_t *manager)
{
	return *js(manager, "MeshdEpoch") && !streq(js(manager, "MeshdEpoch"), js(manager, "Swarm.Cluster.ID"));
}

enum membership membership_of(const json_t *machine, const json_t *manager)
{
	const char *ours = js(manager, "MeshdEpoch"), *theirs = js(machine, "MeshdEpoch");

	if (*ours && *theirs)
		return streq(ours, theirs) ? MEMBER_HERE : MEMBER_ELSEWHERE;
	if (streq(js(machine, "Swarm.LocalNodeState"), "inactive"))
		return MEMBER_HERE;

	/* In a private network of its own, a restored manager may have the address of the original's. */
	if (membership_restored(manager) || (*membership_manager(machine) && !share_a_manager(machine, manager)))
		return MEMBER_UNPROVEN;
	return MEMBER_HERE;
}

const char *membership_manager(const json_t *machine)
{
	return js(json_array_get(jo(machine, "Swarm.RemoteManagers"), 0), "Addr");
}
