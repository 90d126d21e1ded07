/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/conversions.h"
#include "control/model/objects/cluster.h"

/* Nodes report their volumes from this level on. */
constexpr unsigned LEVEL_WITH_VOLUMES = 6;

/* Every manager that may connect understands the oldest level, so a silent one is not waited for. */
void migrate_level(struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	const struct md_cluster *was = store_cluster(s);
	if (!was || !store_level_too_old(store_level(s)))
		return;

	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, was->meta.id);
	if (c->level < LEVEL_WITH_VOLUMES)
		c->volumes_since = store_tx_now(tx);
	c->level = STORE_LEVEL_OLDEST;
}
