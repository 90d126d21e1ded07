/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/wire/usage.h"

#define T wire_task_usage
static SCHEMA(SF(1, ID, "task", task, 0),
              SF(2, U64, "memory", memory, 0),
              SF(3, U64, "cpu_ns", cpu_ns, 0),
              SF(4, U64, "bytes_in", bytes_in, 0),
              SF(5, U64, "bytes_out", bytes_out, 0),
              SF(6, U64, "connections", connections, 0),
              SF(7, U64, "resets", resets, 0));
#undef T
#define T wire_usage
SCHEMA(SF(1, I64, "at", at, 0),
       SF(2, U64, "cpus", cpus, 0),
       SF(3, U64, "cpu_ns", cpu_ns, 0),
       SF(4, U64, "memory", memory, 0),
       SF(5, U64, "memory_total", memory_total, 0),
       SF(6, U64, "disk", disk, 0),
       SF(7, U64, "disk_total", disk_total, 0),
       SF_LIST(8, "tasks", tasks, wire_task_usage, 0));
#undef T
