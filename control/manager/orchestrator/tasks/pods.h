/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: pods (control/model/labels/pod.h). The first task of a pod's slot to be placed needs a node with room for all of them; the
 * others follow it. If one cannot, all move, provided that some node takes them together.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Adds what a task of the service needs of a node to sum. */
void pod_add_needs(struct md_task *sum, const struct md_service *s);
/* A copy of t that needs what all tasks of its slot need. The caller frees it. */
struct md_task *pod_whole(struct orch *orch, const struct md_task *t);
/* A key for maps of the slots of pods. The caller frees it. */
char *pod_key(const struct md_task *t);
/* Gives a task of a pod its node and records it. False: why says what is missing. */
bool pod_place(struct orch *orch, struct md_task *t, char why[SCHED_TEXT_MAX]);
/* Does another service of its pod have the label mesh.pod.after? */
bool pod_has_followers(const struct orch *orch, const struct md_task *t);
/* Has another task of its pod's slot a node? */
bool pod_has_node(struct orch *orch, const struct md_task *t);
/* For sorting: the tasks of one slot of a pod come together, and pods before others. */
int pod_order(const struct orch *orch, const struct md_task *x, const struct md_task *y);
/* Are the other tasks of its slot up, on the node where the slot will stay? True without a pod. */
bool pod_is_up(struct orch *orch, const struct md_task *t);
/* A task of a pod runs now, or is up: others may have waited for it. */
void pod_started(struct orch *orch, const struct md_task *t);
/* Have the tasks that the service's label names started in this slot? */
bool pod_may_start(struct orch *orch, const struct md_service *s, const struct slot *slot);
