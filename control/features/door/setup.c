/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/setup.h"

#include "base/spec/routes/route.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"

const struct md_door_setup *door_setup_of(const struct store *s)
{
	const struct md_cluster *c = store_cluster(s);
	return c ? c->door : NULL;
}

int door_setup_change(struct store_tx *tx, const struct md_door_setup *given, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	SCH_LOCAL(md_door_setup, next);
	sch_copy(&md_door_setup_schema, &next, given);
	if (md_door_setup_tidy(&next, err))
		return MESH_E_INVALID;

	bool defaults = sch_empty(&md_door_setup_schema, &next);
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, store_cluster(s)->meta.id);
	sch_free(&md_door_setup_schema, c->door);
	c->door = defaults ? NULL : sch_dup(&md_door_setup_schema, &next);
	return 0;
}
