/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/busy.h"

#define T struct wire_busy_task
static const struct sch_field task_fields[] = { SF(1, ID, "task", task, 0), SF(2, U32, "busy", busy, 0) };
static SCHEMA(wire_busy_task_schema, wire_busy_task, task_fields);
#undef T
#define T struct wire_busy
static const struct sch_field busy_fields[] = { SF_LIST(1, "tasks", tasks, &wire_busy_task_schema, 0) };
SCHEMA(wire_busy_schema, wire_busy, busy_fields);
#undef T
