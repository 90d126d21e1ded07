/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/batch.h"
#include "control/migrate/conversions.h"
#include "control/model/objects/task.h"

/* Below level 23, one flag stood for both kinds of replacement, and the spec version 0 marked a restart. */
void migrate_replacements(struct store_tx *tx)
{
	struct migrate_batch batch = { 0 };
	STORE_EACH(store_tx_base(tx), STORE_TASK, struct md_task, was) {
		if (!was->old_moving)
			continue;

		struct md_task *t = store_tx_edit(tx, STORE_TASK, was->meta.id);
		t->replacement = t->spec_version.index ? MD_REPLACEMENT_MOVE : MD_REPLACEMENT_RESTART;
		t->old_moving = false;
		if (migrate_batch_fills(&batch, STORE_TASK, t))
			return;
	}
}
