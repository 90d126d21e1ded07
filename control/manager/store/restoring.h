/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the labels of nodes in which "meshctl backup restore" keeps its progress. The next backup removes them. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/node.h"

/* While a node has this label, a saved volume is not back yet, and nodes that join are paused. */
#define MD_LABEL_RESTORE "mesh.restore"
#define MD_RESTORE_PAUSED "paused" /* the restore has paused the node, and will activate it */
/* The name of a volume follows. The value is the id of the node whose saved copy this node has got. */
#define MD_LABEL_RESTORED MD_LABEL_RESTORE "."

static inline void restoring_pause(struct md_node *n)
{
	n->spec.availability = MD_AVAIL_PAUSE;
	smap_set(&n->spec.labels, MD_LABEL_RESTORE, MD_RESTORE_PAUSED);
}

static inline bool restoring_is_unfinished(const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (smap_get(&n->spec.labels, MD_LABEL_RESTORE))
			return true;
	return false;
}
