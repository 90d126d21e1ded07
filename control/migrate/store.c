/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/store.h"

#include "base/core/mem.h"
#include "control/migrate/conversions.h"

static void (*const conversions[])(struct store_tx *tx) = {
	migrate_level,
};

bool migrate_store(struct store_tx *tx)
{
	for (size_t i = 0; i < ARRAY_SIZE(conversions); i++) {
		conversions[i](tx);
		if (store_tx_changes(tx))
			return true;
	}
	return false;
}
