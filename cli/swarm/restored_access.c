/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/swarm/restored_access.h"

#include <stdio.h>

#include "cli/core/api.h"
#include "cli/core/show.h"

static void print_user(const json_t *user)
{
	printf("    meshctl user rm %s   # ", js(user, "Name"));
	if (*js(user, "Stack"))
		printf("key of stack %s\n", js(user, "Stack"));
	else
		printf("%s\n", jb(user, "ReadOnly") ? "read-only user" : "user with full rights");
}

int restored_access_print(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN users = nullptr;
	JSON_CLEAN peers = nullptr;
	int rc = api_get(c, &users, err, "/_mesh/users");
	if (!rc)
		rc = api_get(c, &peers, err, "/_mesh/vpn/peers");
	/* Version 0.5.0 has no VPN. */
	if (rc && !(users && rc == MESH_E_NOT_FOUND))
		return mesh_wrap(err, rc,
		                 "the cluster is restored, with users and peers that may have been removed since the "
		                 "backup. Check 'meshctl user ls' and 'meshctl vpn ls'");
	*err = (struct mesh_err){ 0 };
	if (!json_array_size(users) && !json_array_size(peers))
		return 0;

	printf("These have access again, with the keys that they had at the time of the backup. Remove those that you "
	       "have removed or replaced since:\n\n");
	EACH(user, users)
		print_user(user);
	EACH(peer, peers)
		printf("    meshctl vpn rm %s   # peer of the VPN\n", js(peer, "Name"));
	printf("\n");
	return 0;
}
