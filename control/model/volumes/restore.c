/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/volumes/restore.h"

#include "base/core/mem.h"

static const char *const arrivals[] = { "waits", "restored", "kept", "given up" };
static_assert(ARRAY_SIZE(arrivals) == MD_ARRIVAL_MAX, "one text a state");
static const struct sch_enum arrival_names = { arrivals, ARRAY_SIZE(arrivals) };

#define T md_restored
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, STR, "Path", path, 0),
       SF(3, STR, "From", from, SCH_ALWAYS),
       SF(4, STR, "FromHostname", from_hostname, 0),
       SF(5, STR, "Backup", backup, SCH_ALWAYS),
       SF_ENUM(6, "State", arrival, &arrival_names, SCH_ALWAYS),
       SF(7, STR, "NodeID", node, 0),
       SF(8, STR, "Hostname", hostname, 0),
       SF(9, STR, "Why", why, 0));
#undef T

#define T md_original
SCHEMA(SF(1, STR, "name", name, 0),
              SF(2, I64, "id", id, 0));
#undef T

#define T md_restore
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "Backup", backup, SCH_ALWAYS),
       SF(3, BOOL, "Whole", whole, SCH_ALWAYS),
       SF(4, TIME, "StartedAt", started_at, 0),
       SF_LIST(5, "Volumes", volumes, md_restored, SCH_ALWAYS),
       SF_LIST(6, "originals", originals, md_original, SCH_INTERNAL));
#undef T

const struct md_restored *md_restored_copy(const struct md_restore *r, const char *name, const char *from)
{
	for (size_t i = 0; r && i < r->volumes.n; i++)
		if (streq(r->volumes.v[i].name, name) && streq(r->volumes.v[i].from, from))
			return &r->volumes.v[i];
	return NULL;
}
