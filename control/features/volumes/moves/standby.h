/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the leader's decisions about standbys: which node keeps one, and with failover.h when it takes the place of
 *       a lost copy. The two nodes refresh it by themselves (struct wire_move).
 * Pure: changes in a transaction.
 */
#pragma once

#include "control/features/volumes/moves/mover.h"
#include "control/model/volumes/standby.h"
#include "control/model/volumes/volumes.h"

struct standbys {
	int64_t due;       /* of the next look at all volumes; 0: now */
	uint64_t verdicts; /* those of the orchestrator at that look */
	struct map
		errors; /* "NODE ORDER" -> what the node has said of its last pass since that look; "": it succeeded */
};

void standbys_fini(struct standbys *b);
void standbys_event(struct standbys *b, const struct store_event *ev);
void standbys_report(struct standbys *b, const char *node, const struct wire_moved *r);
/* After mover_begin. */
void standbys_step(struct standbys *b, struct mover *mv);

void standby_order_id(const struct md_volume_copy *source, const struct md_volume_copy *standby,
                      char out[MESH_ID_LEN + 1]);
/* m may be NULL. */
struct md_standby standby_wish_of_mount(const struct md_mount *m);
/* Calls fn for each volume that asks for a standby. Labels in a service's spec count before those that it was created with. */
void standby_each_wish(const struct store *s,
                       void (*fn)(void *arg, const struct md_volume *v, const struct md_standby *wish), void *arg);
/* For a volume that asks for a standby. MESH_E_CONFLICT: none can be kept, or it could not take over by itself as asked. */
int standby_check(const struct store_tx *tx, const struct md_volume *v, struct mesh_err *err) MESH_MUST_CHECK;
/* Checks the labels of a spec's volumes. Those that old has already are from before they had a meaning. */
int standby_admit(const struct store *s, const struct md_service_spec *spec, const struct md_service *old,
                  struct mesh_err *err) MESH_MUST_CHECK;
