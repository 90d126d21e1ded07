/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what to decide next: services that changed, and times at which services must be checked again. */
#pragma once

#include "control/manager/orchestrator/step/state.h"

/* The feature must be in the table. */
struct feature_ctx *orch_feature(struct orch *orch, const struct feature *f);
/* Adds id to a set: a map whose values have no meaning. */
void ids_add(struct map *set, const char *id);
/* What the orchestrator knows of a service; created if missing. */
struct service_state *orch_service(struct orch *orch, const char *id);
void orch_service_free(struct service_state *v);
void orch_dirty(struct orch *orch, const char *service);
/* Checks the service again at this time; NEVER: only after a change. */
void orch_alarm(struct orch *orch, struct service_state *m, int64_t at);
/* Removes the earliest alarm; there must be one. */
struct alarm orch_alarm_pop(struct orch *orch);
/* Has the services of all tasks of the node checked. */
void orch_dirty_node(struct orch *orch, const char *node);
