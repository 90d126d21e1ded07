/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/swarm/roots.h"

#include "base/core/mem.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"

enum roots_step roots_step(const struct store *s, const char *trusted)
{
	const struct md_cluster *c = store_cluster(s);
	if (!c || !c->root_rotation_in_progress)
		return ROOTS_WAIT;
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const struct md_tls_info *has = &n->description.tls;
		if (!has->trust_root || !streq(has->trust_root, trusted))
			return ROOTS_WAIT;
		if (!c->next_root_key.n && !bytes_equal(&has->issuer_public_key, &c->tls.issuer_public_key))
			return ROOTS_WAIT;
	}
	return c->next_root_key.n ? ROOTS_SWITCH : ROOTS_END;
}
