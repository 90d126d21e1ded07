/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  address leases: the addresses of standalone containers on networks of the cluster, which the managers choose
 *        (docs/internals/containers.md). A lease belongs to a container's id, so it outlives a run.
 * Form:  a task with one network and no process, also at the managers. Its attachment has the network's id, and the
 *        addresses while it is granted.
 * Files: STATE/ties/<id>, an encoded md_task.
 */
#pragma once

#include "base/core/map.h"
#include "control/agent/agent.h"

struct atask;
struct lease;

[[nodiscard]] int leases_open(struct agent *a, struct mesh_err *err);
/* Deletes the leases that a crash has left without a container. It follows the loading of the tasks. */
void leases_drop_unowned(struct agent *a);
void leases_close(struct agent *a);

/* ---- the leases of a container, by its whole id ---- */

/* The nth of them that names a network; NULL: there are no more. */
const struct md_task *lease_nth(const struct agent *a, const char *container, size_t nth);
/* network: its id, or the name by which the user chose it. NULL: there is none. */
struct lease *lease_find(const struct agent *a, const char *container, const char *network);
/* NULL if x is. */
struct md_task *lease_task(struct lease *x);
/* One that is not granted; NULL: all are. */
struct lease *lease_missing(const struct agent *a, const char *container);
/* Appends their attachments to t. Fails if one is not granted. */
[[nodiscard]] int leases_attach(const struct agent *a, const char *container, struct md_task *t, struct mesh_err *err);
/* These tell the managers that t can be reached at their addresses, and that it cannot any more. */
void leases_serve(const struct atask *t);
void leases_detach(const struct atask *t);
/* Emits an event of each of their networks. */
void leases_emit(const struct atask *t, const char *action);
/* The container has another name. */
void leases_rename(const struct atask *t);

/* ---- beginning and end ---- */

/* A lease that is not granted yet. initial: the container is created on this network, not connected to it later. */
struct lease *lease_new(struct agent *a, const struct md_task *container, const struct md_network_config *c,
                        bool initial);
/* Replaces the networks in t's spec that are not this node's by initial leases. */
void leases_from_spec(struct agent *a, struct md_task *t);
/* Asks the managers to grant x. Calls cb (nullable) once, possibly before it returns. A new lease that they refuse is freed. */
void lease_request(struct lease *x, agent_done_fn cb, void *arg);
/* The error for a second lease of a container on one network. */
int lease_refuse_second(const char *name, const char *network, struct mesh_err *err);
/* Does x share its task at the managers with other leases? Then it must not end alone. */
bool lease_is_shared(const struct lease *x);
/* Takes the container off x's network and frees x. cb (nullable) follows the managers' answer. */
void lease_end(struct lease *x, agent_done_fn cb, void *arg);
/*
 * Gives addresses back to the managers, and calls cb (nullable) after their answers. removed: all, and the leases are
 * freed. Otherwise those of initial leases without a fixed address, which the next start requests again.
 */
void leases_return(struct agent *a, const char *container, bool removed, agent_done_fn cb, void *arg);
/* The node leaves the cluster: ends all leases of t. True: one of them was initial. */
bool leases_leave(struct atask *t);

/* ---- what the managers send ---- */

void leases_on_assigned(struct agent *a, const struct md_task *task);
void leases_on_removed(struct agent *a, const char *task);
/* tasks: the ids of all that they have for this node. */
void leases_on_snapshot(struct agent *a, const struct map *tasks);
/* Removes the endpoints of this node's leases from d: the containers have their own (endpoints.h). */
void leases_filter(struct agent *a, struct dp_delta *d);

/* ---- for control/migrate/containers.c ---- */

void lease_save(const struct lease *x);
/* Frees x and deletes its file, without a word to the managers. */
void lease_delete(struct lease *x);
