/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/store.h"

#include "base/core/mem.h"
#include "control/migrate/conversions.h"

static void (*const conversions[])(struct store_tx *tx) = {
	migrate_level,
	/* Volumes and backups */
	migrate_generations,
	migrate_moves,
	migrate_folders,
	migrate_restore,
	/* Texts without codes */
	migrate_task_causes,
	migrate_node_causes,
	migrate_failed_tasks,
	migrate_certificate_causes,
	/* Fields of another form */
	migrate_replacements,
	migrate_reboot_counts,
	migrate_histories,
	migrate_certificate_names,
	migrate_found_releases,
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

int migrate_loaded_store(struct store *s, uint64_t *index, int64_t now_ns, struct mesh_err *err)
{
	for (;;) {
		struct store_tx *tx = store_tx_new(s, now_ns);
		struct buf cmd = { 0 };
		bool has_work = migrate_store(tx);
		if (has_work)
			store_tx_encode(tx, &cmd);
		store_tx_free(tx);
		if (!has_work)
			return 0;

		int rc = store_apply(s, ++*index, cmd.data, cmd.len, err);
		buf_fini_secret(&cmd);
		if (rc)
			return mesh_wrap(err, rc, "cannot convert what an earlier version has stored");
	}
}
