/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    all decisions of the leader: allocator (VNIs, subnets, addresses, VIPs, ports), orchestrators (replicated,
 *          global, jobs), updater, restart supervisor, scheduler, removal of old tasks.
 * Pure:    (store, now) -> changes in a transaction. No clock, sockets, files or JSON; randomness is a parameter.
 * Use:     the leader's shell calls brain_step with a new transaction when the store has changed or a deadline has
 *          come, proposes the result, and calls again once that is applied. One proposal in flight.
 * Cost:    it remembers what changed, so a step's cost depends on the changes, not on the size of the store.
 */
#pragma once

#include "base/calendar/zone.h"
#include "control/manager/store/store.h"
#include "control/model/busy.h"
#include "control/model/replace.h"
#include "control/model/wire.h"

struct brain;
/* Watches s; the first step checks everything. Exists while this node leads. brain_learn must end before the first step. */
struct brain *brain_new(struct store *s, struct mesh_rng *rng);
/* Learns of the next n tasks, so that many of them do not hold up other work. True: it knows all. */
bool brain_learn(struct brain *b, size_t n);
void brain_free(struct brain *b);
/* How to read the time zones of jobs that run by the clock (zone_load). Without it they can only use UTC. */
typedef int (*brain_zone_fn)(const char *name, struct zone **out, struct mesh_err *err);
void brain_zones(struct brain *b, brain_zone_fn load);
/* Is there something for brain_step to do? */
bool brain_pending(const struct brain *b);
/*
 * Puts decisions about all that changed into tx, and uses its time as now. Returns when to call again even if nothing
 * changes: ns on the same clock, INT64_MAX for never.
 */
int64_t brain_step(struct brain *b, struct store_tx *tx);
/* What the dispatcher knows of an absent node; before each step. now: on the clock of brain_step. */
void brain_absent(struct brain *b, const char *node, const struct md_absence *is, int64_t now);
/* Addresses of a network in use and in total; false: it has none, or brain_learn has not ended. */
bool brain_network_usage(const struct brain *b, const char *id, size_t *used, size_t *total);
/* The last step's transaction was refused: the next one decides about its objects again. */
void brain_retry(struct brain *b);

/* ---- which tasks are at work (control/model/busy.h) ---- */

/* From now on a service waits for the nodes' answers, two seconds at most, before it chooses among running tasks. */
void brain_may_ask(struct brain *b);
/* After a step: the next service to ask the nodes about. False: there is none. */
bool brain_next_question(struct brain *b, service_id *service);
void brain_busy(struct brain *b, const char *service, const char *node, const struct wire_busy *answer);
/* No more answers will come. */
void brain_answered(struct brain *b, const char *service);

/* ---- changes that requests make ---- */

/* Starts moving tasks until nodes have equally many. MESH_E_INVALID: not a replicated service with strategy spread. */
int brain_rebalance(struct md_service *service, struct mesh_err *err) MESH_MUST_CHECK;
/*
 * A node's request about one of its tasks without a service (enum wire_run_op).
 * want: for CREATE the whole task (desired state READY or RUNNING, networks by name), for RENAME id and name, else the
 * id. MESH_E_FORBIDDEN: the network is not attachable, or the task is not the node's.
 */
int brain_run(struct store_tx *tx, enum wire_run_op op, const char *node, const struct md_task *want,
              struct mesh_err *err) MESH_MUST_CHECK;
/*
 * Creates a new cluster's objects: the cluster with defaults filled in, its first node and the ingress network.
 */
void brain_bootstrap(struct store_tx *tx, const struct md_cluster *cluster, const struct md_node *first,
                     struct mesh_rng *rng);
