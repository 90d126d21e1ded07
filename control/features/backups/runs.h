/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the settings of backups, when a run is due, and what its end changes in the store. Pure, but for reading time zones.
 * Input:  of "meshctl backup job": JSON with Repository, Env, Keep, Create (a missing repository may be made),
 *         Reads (how many parts were read back), Cache (a folder), Reuses (all managers know backups that share snapshots),
 *         Writer and RestoredFrom of the status, and Restoring (the backup that an unfinished restore needs).
 * Says:   lines on standard error: "progress TEXT" and "waiting TEXT", whose text is empty when the wait is over.
 * Output: JSON of struct backup_result.
 */
#pragma once

#include "base/os/clock.h"
#include "control/manager/store/store.h"
#include "control/model/volumes/backup.h"

/* A backup is late if it is not complete this long after its scheduled time. */
#define BACKUP_LATE_NS (3 * 3600 * NS_PER_SEC)
/* restic counts the lock of a killed run as stale after 30 minutes. */
#define BACKUP_REPEAT_NS (35 * 60 * NS_PER_SEC)
#define BACKUP_TEXTS_MAX 50 /* The store keeps this many errors of a run, and as many warnings. */
#define BACKUP_KEPT_MAX 1000

static inline const struct md_backup *backup_get(const struct store *s)
{
	return store_get(s, STORE_BACKUP, MD_BACKUP_ID);
}

/* Changes the settings that `given` has. A webhook without a URL is removed. */
[[nodiscard]] int backup_configure(struct store_tx *tx, const struct md_backup *given, struct mesh_err *err);
/* Returns the repository's address without what may be a credential. The caller frees it. */
char *backup_repository_shown(const struct md_backup *b);

/* Marks a run as started if one is due. Returns when to ask again. */
int64_t backup_start_if_due(struct store_tx *tx, const struct md_backup *b);
void backup_job_input(const struct store *s, const char *cache, struct buf *out);
/* Ends the pause after a restore. */
void backup_end_pause(struct store_tx *tx);
/* Ends the run under way as failed. It is not repeated. */
void backup_cancel_run(struct store_tx *tx);

struct backup_result {
	bool opened;             /* The repository exists, and `kept` lists its backups. */
	bool stored;             /* The run has written a backup. */
	bool complete;           /* The new backup lacks nothing. */
	bool read;               /* A part of the repository was read back, and is intact. */
	struct str_list volumes; /* The backup has all copies of these volumes. */
	struct str_list errors, warnings;
	SCH_LIST(struct md_backup_kept) kept;
};
extern const struct schema backup_result_schema;
void backup_ended(struct store_tx *tx, const struct backup_result *r);
/* These two say what the repository has: its backups, and a volume of this time. */
void backup_set_kept(struct md_backup_status *st, const struct md_backup_kept *kept, size_t n);
void backup_set_saved(struct md_backup_status *st, const char *volume, int64_t saved_at);

static inline bool backup_is_late(const struct md_backup *b, int64_t now)
{
	return now >= b->status.due_at + BACKUP_LATE_NS;
}

/* Writes the pending post about a failed or late run. Returns the time of that event, or 0 if no post is pending. */
int64_t backup_notice(const struct md_backup *b, int64_t now, struct buf *json);
