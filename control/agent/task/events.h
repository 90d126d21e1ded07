/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the events of containers, and those that their runs cause on volumes and networks. */
#pragma once

#include "control/agent/core/callback.h"

/* Reports an event of the container; more: attributes besides those that all its events have. */
void agent_container_event(struct agent *a, const char *id, const char *action, const struct str_map *more);

void agent_emit(struct atask *t, const char *action, const char *key, const char *value);
/* The events of its volumes and networks when a run begins (on) or ends. */
void agent_emit_uses(struct atask *t, bool on);
/* Adds the container's labels, which its events have too: the image's, the spec's, and those that name its task. */
void atask_labels(const struct atask *t, struct str_map *out);
