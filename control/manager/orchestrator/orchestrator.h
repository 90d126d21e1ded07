/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    all decisions of the leader: allocator (VNIs, subnets, addresses, VIPs, ports), orchestrators (replicated,
 *          global, jobs), updater, restart supervisor, scheduler, removal of old tasks.
 * Pure:    (store, now) -> changes in a transaction. No clock, sockets, files or JSON; randomness is a parameter.
 * Use:     the leader's shell calls orch_step with a new transaction when the store has changed or a deadline has
 *          come, proposes the result, and calls again once that is applied. One proposal in flight.
 * Cost:    it remembers what changed, so a step's cost depends on the changes, not on the size of the store.
 */
#pragma once

#include "control/model/calendar/zone.h"
#include "control/manager/store/store.h"

struct orch;
/* Watches s; the first step checks everything. Exists while this node leads. orch_learn must end before the first step. */
struct orch *orch_new(struct store *s, struct mesh_rng *rng);
/* Learns of the next n tasks, so that many of them do not hold up other work. True: it knows all. */
bool orch_learn(struct orch *orch, size_t n);
void orch_free(struct orch *orch);
/* How to read the time zones of jobs that run by the clock (zone_load). Without it they can only use UTC. */
typedef int (*orch_zone_fn)(const char *name, struct zone **out, struct mesh_err *err);
void orch_zones(struct orch *orch, orch_zone_fn load);
/* Lends it the manager's ages of standbys, which must outlive it. Without them it relies on the wall clock. */
struct standby_ages;
void orch_standby_ages(struct orch *orch, const struct standby_ages *ages);
/* Is there something for orch_step to do? */
bool orch_pending(const struct orch *orch);
/*
 * Puts decisions about all that changed into tx, and uses its time as now. Returns when to call again even if nothing
 * changes: ns on the same clock, INT64_MAX for never.
 */
int64_t orch_step(struct orch *orch, struct store_tx *tx);
/* The last step's transaction was refused: the next one decides about its objects again. */
void orch_retry(struct orch *orch);

/* Lets a scheduler look up networks and volumes in the store. */
struct sched;
void orch_sched_reads(struct sched *sched, const struct store *s);
