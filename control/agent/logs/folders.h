/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   STATE/containers/ID, which log shippers know as /var/lib/docker/containers/ID, and the senders of the logs in
 *         it. A folder lasts for all runs of its container, and after its removal until its log is sent or given up.
 * Files:  ID-json.log for json-file, with config.v2.json; container-cached.log and sent for the drivers that send.
 * Loop:   the agent's. Senders count as its pending work.
 */
#pragma once

#include "control/agent/core/agent_state.h"
#include "control/model/log/source.h"

#define LOG_ACCESS_ID "acce5500000000000000000000000000" /* the first half of the id of an access log (access.h) */

[[nodiscard]] int log_folders_open(struct agent *a, struct mesh_err *err);
/* Stops the senders; the next daemon goes on where they are. */
void log_folders_close(struct agent *a);

/* The caller frees both. The file is NULL if the driver writes no JSON records. */
char *log_folder_path(const struct agent *a, const char *container_id);
char *log_folder_file(const struct agent *a, const char *container_id, const struct md_driver *d);
/* Writes what shippers read about the container. */
[[nodiscard]] int log_folder_describe(const struct agent *a, const struct md_log_source *s, const char *file,
                                      struct mesh_err *err);
/* Sends the container's log until log_folder_ended. */
[[nodiscard]] int log_folder_send(struct agent *a, const struct md_driver *d, const struct md_log_source *s,
                                  struct mesh_err *err);
/* The container's run has ended, and its log is complete. */
void log_folder_ended(struct agent *a, const char *container_id);
/* Removes the folder unless a task has this container. */
void log_folder_remove(struct agent *a, const char *container_id);
/* The same for all folders, once the tasks of an earlier daemon are known. */
void log_folders_sweep(struct agent *a);
/* Removes the folders of access logs, which log_folders_sweep leaves alone. keep: an id, or NULL. */
void log_folders_sweep_access(struct agent *a, const char *keep);
