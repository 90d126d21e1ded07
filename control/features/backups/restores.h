/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps the stored restore (control/model/volumes/restore.h), and says whether it has finished. meshctl moves the
 *       files, and reports its plan and each volume that has arrived.
 * Pure: changes in a transaction.
 */
#pragma once

#include "control/manager/store/restoring.h"

#define RESTORE_AGAIN "meshctl backup restore --repository REPOSITORY --env-file FILE"
#define RESTORE_ABANDON "meshctl backup restore --abandon"

struct restore_report {
	char *backup;
	SCH_LIST(struct md_restored) volumes;
	SCH_LIST(struct md_backup_kept)
	kept; /* These are the backups in the repository, if the restore is of the whole cluster. */
};
extern const struct schema restore_report_schema;

/* Adds the report to the restore that is unfinished, or else begins another one. */
[[nodiscard]] int restore_note(struct store_tx *tx, const struct restore_report *report, struct mesh_err *err);
/* Gives up the saved copies that have not arrived, and activates the nodes that wait for them. */
[[nodiscard]] int restore_abandon(struct store_tx *tx, struct mesh_err *err);
/* Removes the labels of a restore from the nodes, unless a saved copy still waits. Paused nodes stay paused. */
void restore_drop_labels(struct store_tx *tx);

/* Does a saved copy wait, or a node that the restore has paused? */
bool restore_is_unfinished(const struct store *s);
/* Is the cluster made by a restore that is unfinished? */
bool restore_is_recovering(const struct store *s);
/* Would a backup lack a volume of the restored cluster? A further copy of a volume that is back does not count. */
bool restore_blocks_backups(const struct store *s);
/* Says what an unfinished restore waits for. The caller frees it. */
char *restore_describe(const struct store *s);
/* Returns the command that goes on with an unfinished restore. The caller frees it. */
char *restore_command(const struct store *s);
