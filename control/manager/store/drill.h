/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which tasks a drill can keep inside its cluster (docs/operations/backups.md#a-drill). Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/task.h"

/* A task gets this label with its node. The node then treats all networks of the task as internal ones. */
#define MD_LABEL_DRILL "mesh.drill"

static inline bool drill_confines(const struct md_task *t)
{
	return smap_get(&t->labels, MD_LABEL_DRILL) != NULL;
}

/* Returns how the task could reach outside a drill, or NULL if it could not or this is none. The caller frees it. */
char *drill_way_out(const struct store *s, const struct md_task *t);
