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
	int64_t due;       /* All volumes are checked at this time, or at once if it is 0. */
	int64_t offset_ns; /* The wall clock was this far ahead of the monotonic one at the last check. */
	uint64_t verdicts; /* This was the orchestrator's count of verdicts at the last check. */
	/* Maps "NODE ORDER" to the error of a pass that has ended since the last check, or to "" if it succeeded. */
	struct map errors;
};

void standbys_fini(struct standbys *b);
void standbys_event(struct standbys *b, const struct store_event *ev);
void standbys_report(struct standbys *b, const char *node, const struct wire_moved *r);
/* The caller has called mover_begin. */
void standbys_step(struct standbys *b, struct mover *mv);

void standby_order_id(const struct md_volume_copy *source, const struct md_volume_copy *standby,
                      char out[MESH_ID_LEN + 1]);
/* Returns what the labels of a mount ask for. m may be NULL. */
struct md_standby standby_wish_of_mount(const struct md_mount *m);
/* Calls fn for each volume that asks for a standby. Labels in a service's spec count before those that it was created with. */
void standby_each_wish(const struct store *s,
                       void (*fn)(void *arg, const struct md_volume *v, const struct md_standby *wish), void *arg);
/*
 * The volume must ask for a standby. Returns MESH_E_CONFLICT if none can be kept, or if it could not take over by itself
 * as the labels ask.
 */
[[nodiscard]] int standby_check(const struct store_tx *tx, const struct md_volume *v, struct mesh_err *err);
/* Checks the labels of a spec's volumes. Those that old has already are from before they had a meaning. */
[[nodiscard]] int standby_admit(const struct md_service_spec *spec, const struct md_service *old, struct mesh_err *err);
