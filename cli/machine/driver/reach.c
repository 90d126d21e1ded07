/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/driver/reach.h"

#include "base/net/ip_addr.h"
#include "cli/core/api.h"
#include "cli/machine/driver/driver.h"

/* A ready node among the driver's machines shows that the way is there, be it a VPN or a peering. */
static bool one_has_joined(const json_t *description, const json_t *nodes)
{
	const json_t *node;
	size_t i;

	json_array_foreach(nodes, i, node) {
		const char *id = js(json_object_get(jo(node, "Spec.Labels"), LABEL_MACHINE_ID), "");
		if (streq(js(node, "Status.State"), "ready") && list_find(jo(description, "Machines"), "ID", id))
			return true;
	}
	return false;
}

/* addr: "10.0.0.1:2377" or "[fd00::1]:2377". A name cannot be judged from here. */
static enum reach judge_manager(const json_t *description, const char *addr)
{
	CLEAN_FREE char *host =
		*addr == '[' ? xstrndup(addr + 1, strcspn(addr + 1, "]")) : xstrndup(addr, strcspn(addr, ":"));
	const json_t *ranges = jo(description, "PrivateRanges"), *range;
	struct ip_addr ip;
	size_t i;

	if (ip_addr_parse(host, &ip, NULL))
		return REACH_UNKNOWN;
	if (ip_addr_is_loopback(&ip))
		return REACH_NO;
	if (!ip_addr_is_private(&ip))
		return REACH_YES;
	json_array_foreach(ranges, i, range)
		if (ip_addr_in_subnet(&ip, js(range, "")))
			return REACH_YES;
	return json_is_array(ranges) ? REACH_NO : REACH_UNKNOWN;
}

/* A node must be able to follow any manager that becomes the leader. */
enum reach reach_judge(const json_t *description, const json_t *info, const json_t *nodes, struct mesh_err *why)
{
	enum reach worst = REACH_YES;
	const char *addr = "";
	const json_t *manager;
	size_t i;

	if (jb(description, "Installed") || one_has_joined(description, nodes))
		return REACH_YES;
	json_array_foreach(jo(info, "Swarm.RemoteManagers"), i, manager) {
		enum reach its = judge_manager(description, js(manager, "Addr"));
		if (its > worst) {
			worst = its;
			addr = js(manager, "Addr");
		}
	}

	if (worst == REACH_NO)
		(void)mesh_fail(
			why, MESH_E_INVALID,
			"the new machines could not reach the manager at %s, which is outside their private network",
			addr);
	else if (worst == REACH_UNKNOWN)
		(void)mesh_fail(why, MESH_E_INVALID, "it does not say whether its machines reach the manager at %s",
		                addr);
	return worst;
}
