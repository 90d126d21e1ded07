/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the leader stores which tasks are ejected, and their weights. These are hooks of struct feature. Pure. */
#pragma once

#include "base/core/map.h"
#include "control/manager/feature/feature.h"

struct balancer {
	struct map loads;    /* task id -> struct task_load */
	struct map reported; /* ids of the services with news since their tasks were weighed */
};
extern const struct feature balance_feature;

/* May its tasks be ejected? */
bool balance_ejects(const struct md_service *svc);
/* Do clients keep their task: its own, or those of a service whose split names it? */
bool balance_has_affinity(const struct store *s, const struct md_service *svc);

void balance_close(struct feature_ctx *c);
void balance_on_event(struct feature_ctx *c, const struct store_event *ev);
int64_t balance_on_loads(struct orch *orch, const char *node, const struct wire_loads *l, int64_t now);
void balance_step(struct feature_ctx *c);
void balance_reconcile(struct feature_ctx *c, struct reconcile *rec);
