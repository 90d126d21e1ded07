/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/nodes/reboot.h"

static const char *const states[] = { "waiting", "rebooting", "recovering", "done", "skipped", "cancelled", "failed" };
const struct sch_enum md_reboot_state_names = { states, MD_REBOOT_STATE_MAX };

#define T md_reboot
SCHEMA(SF_ENUM(1, "State", state, &md_reboot_state_names, SCH_ALWAYS),
       SF(2, STR, "Message", message, 0),
       SF(3, TIME, "Since", since, 0),
       SF(4, BOOL, "IfRequired", if_required, 0),
       SF(5, BOOL, "ByWindow", by_window, 0),
       SF(6, STR, "boot", boot, SCH_INTERNAL),
       SF(7, MAP, "serving", serving, SCH_INTERNAL));
#undef T

const char *md_node_shutdown(const struct md_node *n)
{
	if (!n->description.leaving)
		return NULL;
	return n->status.state == MD_NODE_READY ? "is shutting down" : "has shut down";
}
