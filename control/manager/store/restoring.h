/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what all parts of a manager know of "meshctl backup restore": its stored object, the labels of its nodes, and its pause. Pure. */
#pragma once

#include "base/core/mem.h"
#include "control/manager/store/store.h"
#include "control/model/objects/node.h"
#include "control/model/volumes/backup.h"
#include "control/model/volumes/restore.h"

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

static inline bool restoring_has_paused(const struct md_node *n)
{
	return n->spec.availability == MD_AVAIL_PAUSE &&
	       streq(smap_get(&n->spec.labels, MD_LABEL_RESTORE), MD_RESTORE_PAUSED);
}

/* Returns NULL if this version has restored nothing. */
static inline const struct md_restore *restoring_get(const struct store *s)
{
	return store_get(s, STORE_RESTORE, MD_RESTORE_ID);
}

/* Stores that the cluster comes from this backup, and which volumes it had then. */
void restoring_begin(struct store_tx *tx, const char *backup);

bool restoring_has_paused_node(const struct store *s);
/* Must tasks wait with this volume, because the restore has yet to decide which data counts? Running tasks go on. */
bool restoring_holds(const struct store *s, const char *volume);
/* Returns the cluster's id in the stamps of volumes. A drill has another one, so that its copies never replace the original's. */
const char *restoring_stamp_cluster(const struct store *s);

/* Are nodes that join paused? */
static inline bool restoring_is_unfinished(const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (smap_get(&n->spec.labels, MD_LABEL_RESTORE))
			return true;
	return false;
}

/* b may be NULL. */
static inline int64_t restoring_time_of(const struct md_backup *b)
{
	return b ? b->status.restored_at : 0;
}

/* Returns when the cluster was restored from a backup, or 0 if its owner has ended the pause since. */
static inline int64_t restoring_paused_at(const struct store *s)
{
	return restoring_time_of(store_get(s, STORE_BACKUP, MD_BACKUP_ID));
}

/* During a drill, nothing reaches outside the cluster by itself. */
static inline bool restoring_is_drill(const struct store *s)
{
	const struct md_backup *b = store_get(s, STORE_BACKUP, MD_BACKUP_ID);
	return b && b->status.drill;
}

/* Does the event begin or end the pause? */
static inline bool restoring_changes(const struct store_event *ev)
{
	return ev->object == STORE_BACKUP && restoring_time_of(ev->old) != restoring_time_of(ev->new);
}
