/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: makes, joins and leaves a swarm, and resumes it after a restart. */
#pragma once

#include "control/meshd/node/meshd.h"

/* Call it before all others (callbacks.c). */
void cluster_set_callbacks(struct meshd *m);
[[nodiscard]] int cluster_resume(struct meshd *m, struct mesh_err *err);
void cluster_init(struct meshd *m, const struct api_init_request *r, api_done done, void *arg);
void cluster_join(struct meshd *m, const struct api_join_request *r, api_done done, void *arg);
void cluster_leave(struct meshd *m, bool force, api_done done, void *arg);
/* Removes what a failed init, join or restore left behind. */
void cluster_undo(struct meshd *m);
/* Fills the addresses in m->st, and its list of managers with this node alone. */
[[nodiscard]] int cluster_addresses(struct meshd *m, const char *advertise, const char *listen, const char *data_path,
                                    struct mesh_err *err);
/* Opens the manager role, the data plane and the session as m->st says. */
[[nodiscard]] int cluster_start(struct meshd *m, struct mesh_err *err);
/* Called when this manager becomes the leader: a waiting init commits the first objects. */
void cluster_leads(struct meshd *m);
/* Called at the first welcome of a session: a worker's join is complete. */
void cluster_welcomed(struct meshd *m);
/* Called when the leader has removed this node while it was joining: the node leaves, also after a restart of its daemon. */
void cluster_refused(struct meshd *m, const struct mesh_err *why);
/* Called when this manager's store is up to date: a manager's join is complete as soon as it votes. */
void cluster_managed(struct meshd *m);
