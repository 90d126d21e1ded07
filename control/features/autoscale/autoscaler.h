/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the leader's memory of what nodes report about autoscaled services, and its decisions about their numbers of tasks.
 * Pure: times are of the clock of the steps.
 */
#pragma once

#include "control/manager/feature/feature.h"
#include "control/model/wire/wire.h"

struct autoscaler {
	struct map services; /* id -> struct scaled */
	struct map splits;   /* ids of services with the label mesh.split */
};
extern const struct feature autoscale_feature;

/* What a node's tasks have to do. Returns when a step is due, at the latest. */
int64_t autoscaler_report(struct orch *orch, const char *node, const struct wire_loads *l, int64_t now);
/* A node has clients for these sleeping services: the next step, which is due now, wakes them. */
void autoscaler_wake(struct orch *orch, const struct str_list *services, int64_t now);

/* During a step: calls fn with the number of tasks that a service's load needs and no node has room for. */
typedef void (*autoscaler_lacking_fn)(void *arg, const struct md_service *svc, uint64_t tasks);
void autoscaler_each_lacking(struct orch *orch, autoscaler_lacking_fn fn, void *arg);

/* Hooks of struct feature. */
void autoscaler_close(struct feature_ctx *c);
void autoscaler_on_event(struct feature_ctx *c, const struct store_event *ev);
void autoscaler_retry(struct feature_ctx *c);
void autoscaler_step(struct feature_ctx *c);
void autoscaler_new_task(struct feature_ctx *c, const struct md_service *svc, const struct listened *earlier,
                         struct md_task *t);
