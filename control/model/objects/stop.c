/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/stop.h"

#include "base/core/mem.h"

MD_NAMES(md_stop_cause_names, "update", "restart", "scale-in", "drain", "rebalance", "move", "reboot", "shutdown",
         "spare", "lost", "power-off", "misplaced", "removed", "sleep", "job");
static_assert(ARRAY_SIZE(md_stop_cause_names_text) == MD_STOP_CAUSE_MAX, "one text a cause");

static const char *const reasons[] = { "",      "stopping", "mate",   "successor", "first", "member",
	                               "start", "pace",     "update", "ready",     "last" };
static_assert(ARRAY_SIZE(reasons) == MD_WAIT_REASON_MAX, "one text a reason");
static const struct sch_enum reason_names = { reasons, ARRAY_SIZE(reasons) };

#define T md_stop_wait
SCHEMA(SF_ENUM(1, "Cause", cause, &md_stop_cause_names, SCH_ALWAYS),
       SF_ENUM(2, "Reason", reason, &reason_names, SCH_ALWAYS),
       SF(3, ID, "TaskID", awaited, 0),
       SF(4, STR, "Text", text, 0));
#undef T

char *md_stop_wait_text(const struct md_stop_wait *w)
{
	return xasprintf("the %s waits for %s", md_stop_cause_names.names[w->cause], w->text ?: "");
}
