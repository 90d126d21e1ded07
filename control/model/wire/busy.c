/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/wire/busy.h"

#define T wire_busy_task
static SCHEMA(SF(1, ID, "task", task, 0), SF(2, U32, "busy", busy, 0));
#undef T
#define T wire_busy
SCHEMA(SF_LIST(1, "tasks", tasks, wire_busy_task, 0));
#undef T
