/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   pods: services with the same label mesh.pod in one stack, their members. The n-th tasks of all members
 *         belong together; for global services those of one node.
 * Pure:   no state.
 */
#pragma once

#include "control/model/objects/common.h"

#define MD_LABEL_POD "mesh.pod"
#define MD_LABEL_POD_AFTER "mesh.pod.after" /* members, "db,cache", that must run before this one starts */

/* The pod's name, NULL: the labels name none. */
const char *md_pod_name(const struct str_map *labels);
/* Do the labels of two services name the same pod? */
bool md_pod_same(const struct str_map *a, const struct str_map *b);
/* Do two tasks belong together? False for tasks of one service. */
bool md_pod_mates(const struct md_task *a, const struct md_task *b);
