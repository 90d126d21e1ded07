/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/volumes/backup.h"

#include "base/core/mem.h"

#define T md_backup_spec
SCHEMA(SF(1, STR, "Repository", repository, 0),
       SF(2, STRS, "Env", env, SCH_SECRET),
       SF(3, STR, "At", at, 0),
       SF(4, STR, "Zone", zone, 0),
       SF(5, U32, "Keep", keep, 0));
#undef T

#define T md_backup_kept
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, BOOL, "Complete", complete, SCH_ALWAYS),
       SF(3, BOOL, "Damaged", damaged, 0),
       SF(4, STR, "Writer", writer, 0),
       SF(5, STRS, "LeftOut", left_out, 0));
#undef T

#define T md_backup_volume
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, TIME, "SavedAt", saved_at, 0));
#undef T

#define T md_backup_status
SCHEMA(SF(1, U64, "Runs", runs, SCH_ALWAYS),
       SF(2, BOOL, "Asked", asked, SCH_ALWAYS),
       SF(3, BOOL, "Paused", paused, SCH_ALWAYS),
       SF(4, BOOL, "opened", opened, SCH_INTERNAL),
       SF(5, BOOL, "repeats", repeats, SCH_INTERNAL),
       SF(6, U32, "reads", reads, SCH_INTERNAL),
       SF(7, TIME, "StartedAt", started_at, 0),
       SF(8, TIME, "EndedAt", ended_at, 0),
       SF(9, TIME, "NextAt", next_at, 0),
       SF(10, TIME, "DueAt", due_at, 0),
       SF(11, TIME, "CompleteAt", complete_at, 0),
       SF(12, STRS, "Errors", errors, SCH_ALWAYS),
       SF(13, STRS, "Warnings", warnings, SCH_ALWAYS),
       SF_LIST(14, "Kept", kept, md_backup_kept, SCH_ALWAYS),
       SF_LIST(15, "Volumes", volumes, md_backup_volume, SCH_ALWAYS),
       SF(16, STR, "Progress", progress, 0),
       SF(17, STR, "Waiting", waiting, 0),
       SF(18, STR, "Writer", writer, 0),
       SF(19, STR, "RestoredFrom", restored_from, 0),
       SF(20, TIME, "RestoredAt", restored_at, 0),
       SF(21, BOOL, "Drill", drill, 0));
#undef T

#define T md_backup
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, md_backup_spec, SCH_ALWAYS),
       SF_OBJ(3, "Status", status, md_backup_status, SCH_ALWAYS | SCH_READONLY),
       SF_PTR(4, "Notify", notify, md_notify, 0));
#undef T

int64_t md_backup_time(const struct md_backup *b, const char *volume)
{
	for (size_t i = 0; b && i < b->status.volumes.n; i++)
		if (streq(b->status.volumes.v[i].name, volume))
			return b->status.volumes.v[i].saved_at;
	return 0;
}
