/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The first versions stored no key for hellos, and had a node's announced address only in the list of managers. */
#include "base/core/mem.h"
#include "control/meshd/node/state.h"
#include "control/migrate/disk_conversions.h"
#include "control/net/net.h"
#include "control/net/pair.h"

static bool is_announced(const struct node_state *st)
{
	return st->announced && *st->announced;
}

static void announce(struct node_state *st)
{
	LIST_EACH(&st->managers, const struct wire_manager, m)
		if (ID_EQ(m->node, st->node))
			str_set(&st->announced, m->addr);
	if (is_announced(st))
		return;

	char text[80];
	str_set(&st->announced, net_addr_format(st->advertise_addr, MESH_PORT, text, sizeof(text)));
}

int migrate_swarm_file(const char *state_dir, struct mesh_err *err)
{
	SCH_LOCAL(node_state, st);
	if (state_load(state_dir, &st, NULL) || (is_announced(&st) && st.hello_key.n))
		return 0;

	if (!is_announced(&st))
		announce(&st);
	if (!st.hello_key.n)
		pair_key_make(&st.hello_key);
	return state_save(state_dir, &st, err);
}
