/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: when a standby takes the place of a lost copy by itself (docs/internals/volumes.md).
 *
 *   NONE       the machine is proven gone, the standby is fresh, and a task waits         -> ALLOWED
 *   ALLOWED    placement sends the task there, with the standby's new generation          -> TRIED
 *   TRIED      the node writes that before the task starts, and the copies are switched   -> NONE
 *              or the machine is back first                                               -> STOPPING
 *   STOPPING   until the tasks on the standby have ended                                  -> ASKED
 *   ASKED      the node gets the generation below, which only an unused standby takes     -> NONE
 *
 * Until the switch the lost copy is the one in use. A report of the new generation switches in every state.
 * Pure: changes in a transaction.
 */
#pragma once

#include "control/features/volumes/moves/mover.h"
#include "control/features/volumes/moves/set.h"

/* A standby has this as seen_at until its next pass. Every version takes it for too old. */
#define FAILOVER_AGE_UNKNOWN (-1)

/* The wall clock and the monotonic one are not read at one moment. A shift of less than this is no step of the clock. */
#define FAILOVER_JITTER_NS (100 * NS_PER_MS)

/* Makes each standby as old as this manager knows it to be. Forgets its age if the clock is far behind its last change. */
void failover_correct_ages(struct mover *mv);
/* Returns MESH_E_CONFLICT if the set would not fail over, whatever happened to its node. */
[[nodiscard]] int failover_check_setup(const struct store_tx *tx, const struct standby_set *set, struct mesh_err *err);
/* Takes the takeovers that have begun through their states. The caller has called fences_judge. */
void failover_follow(struct mover *mv);
/*
 * Begins a takeover, or notes why there is none. lost says that a copy in use is missing, or that its node is down or
 * removed. Returns when to call it again, or INT64_MAX if nothing is due before the next change.
 */
int64_t failover_decide(struct mover *mv, const struct standby_set *set, bool lost);
