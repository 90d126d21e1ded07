/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Upgrades a world (orch_world.h) whose store a test has given an earlier form. */
#pragma once

#include "tests/support/orch_services.h"

#include "control/migrate/store.h"

/* Converts the store, as a manager does when it begins to lead. */
static inline void world_upgrade(struct world *w)
{
	for (;;) {
		struct store_tx *tx = store_tx_new(w->s, w->now);
		if (!migrate_store(tx)) {
			store_tx_free(tx);
			break;
		}
		assert_int_equal(world_commit(w, tx), 0);
	}
	world_new_leader(w);
}
