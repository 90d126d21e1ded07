/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/features/backups/runs.h"
#include "control/manager/store/restoring.h"
#include "control/migrate/conversions.h"

/* Version 0.4.0 has stored no restore, so only its paused nodes show one that is unfinished. Its originals are not known. */
void migrate_restore(struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	const struct md_backup *b = backup_get(s);
	if (restoring_get(s) || !b || !b->status.restored_from || !restoring_has_paused_node(s))
		return;

	struct md_restore *r = store_tx_create(tx, STORE_RESTORE, MD_RESTORE_ID);
	r->backup = xstrdup(b->status.restored_from);
	r->whole = true;
	r->started_at = b->status.restored_at;
}
