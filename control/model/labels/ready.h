/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the label mesh.ready, a check that decides which of a service's running tasks get new clients.
 *       The functions take the labels of a service, or a task's copy of them.
 */
#pragma once

#include "base/os/clock.h"
#include "control/model/objects/common.h"

#define MD_LABEL_READY "mesh.ready"
#define MD_LABEL_READY_INTERVAL "mesh.ready.interval"
#define MD_READY_INTERVAL_DEFAULT_NS NS_PER_SEC

[[nodiscard]] int md_ready_validate(const struct str_map *labels, struct mesh_err *err);
/* Returns NULL if there is no check. */
const char *md_ready_command(const struct str_map *labels);
/* Adds the command to an empty list, in the form of a health check's test. There must be a check. */
void md_ready_test(const struct str_map *labels, struct str_list *test);
int64_t md_ready_interval_ns(const struct str_map *labels);
/* Do both have the same check at the same interval, or none? */
bool md_ready_same(const struct str_map *a, const struct str_map *b);
/* Has the task a check that it has not passed yet, or has failed last? */
bool md_task_unready(const struct md_task *t);
