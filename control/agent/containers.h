/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the Engine API's calls on containers: find, stop, kill, remove, diff, commit. */
#pragma once

#include "control/agent/changes.h"
#include "control/agent/core/callback.h"
#include "control/agent/task/view.h"
#include "control/image/images.h"

/* Calls fn for each, oldest first, until it returns false. all: also those that have ended. */
void agent_each_container(struct agent *a, bool all, bool (*fn)(void *arg, const struct agent_container *c), void *arg);
/* The upper directory of its overlay, with all files the container has written. Caller frees. */
char *agent_container_upper(const struct agent_container *c);
/* ref: id, unique prefix of an id, or name. MESH_E_NOT_FOUND "No such container: x". */
[[nodiscard]] int agent_find_container(struct agent *a, const char *ref, struct agent_container *out,
                                       struct mesh_err *err);
/* sig by name or number. */
[[nodiscard]] int agent_kill_container(struct agent *a, const char *id, const char *sig, struct mesh_err *err);
/* True: the container is being made or started, and cb is called when that has succeeded or failed. */
bool agent_await_start(struct agent *a, const char *id, agent_done_fn cb, void *arg);
/* Calls cb when the container has ended; at once if it does not run. */
void agent_await_end(struct agent *a, const char *id, agent_done_fn cb, void *arg);
/* Sets the signal that agent_stop_container sends; NULL or "": the container's own stop signal. */
[[nodiscard]] int agent_stop_signal(struct agent *a, const char *id, const char *sig, struct mesh_err *err);
void agent_stop_container(struct agent *a, const char *id, int timeout_s, agent_done_fn cb, void *arg);
/* force: kills a running container. A service's task whose container is removed has failed, and is replaced. */
void agent_rm_container(struct agent *a, const char *id, bool force, agent_done_fn cb, void *arg);

void agent_resize_container(struct agent *a, const char *id, uint16_t rows, uint16_t cols);
/* Exit code of a recently removed container. False: unknown. */
bool agent_gone_exit(const struct agent *a, const char *id, int *code);
/* docker commit: n, whose parent and upper are set here, from what the container has written. */
[[nodiscard]] int agent_container_commit(struct agent *a, const char *container, struct images_new *n, images_cb cb,
                                         void *arg, struct mesh_err *err);

/* docker diff: changes are borrowed; NULL: they were not read. */
typedef void (*agent_changes_fn)(void *arg, const struct agent_changes *c);
[[nodiscard]] int agent_container_changes(struct agent *a, const char *container, agent_changes_fn fn, void *arg,
                                          struct mesh_err *err);
/*
 * Before agent_rm_container: drop also deletes the container's anonymous volumes. Those of services and of run --rm
 * always are.
 */
void agent_drop_volumes(struct agent *a, const char *container, bool drop);

/* An images_use_fn; arg is the agent. */
enum image_use agent_image_use(void *arg, const char *id, char container[65]);
