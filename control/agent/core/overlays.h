/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the networks of the cluster that this node knows without a store: ingress, and those that its containers are on.
 * Owner: a result is borrowed until the next call of agent_overlays_take.
 * Files: RUN/overlays, so that a restarted daemon knows them before it reaches a manager.
 */
#pragma once

#include "control/agent/agent.h"

void overlays_open(struct agent *a);
void overlays_close(struct agent *a);
/* Takes note of the networks in a change from the manager. d is borrowed. */
void agent_overlays_take(struct agent *a, const struct dp_delta *d);
void agent_each_overlay(struct agent *a, bool (*fn)(void *arg, const struct md_network *n), void *arg);
/* ref: an id, a name, or the beginning of only one id. NULL: there is none. */
const struct md_network *agent_find_overlay(struct agent *a, const char *ref);
/* Also knows a network that only stopped containers are on. NULL: not known. */
const char *agent_overlay_name(struct agent *a, const char *id);
