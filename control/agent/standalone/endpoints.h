/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the endpoints of standalone containers, and their services for published ports, as the data plane wants them. */
#pragma once

#include "control/agent/agent.h"

struct atask;

/* Adds the container's endpoints, with their DNS names, to the data plane, or removes them. */
void endpoints_update(struct atask *t, bool present);
/* Saves t, whose attachments have changed, and attaches it anew if it runs. */
void endpoints_rewire(struct atask *t);
/* Takes t off a network. */
void endpoint_remove(struct atask *t, const char *network);
/* Appends this node's networks and its containers' endpoints to a snapshot. The data plane deletes what a snapshot lacks. */
void agent_networks_put(struct agent *a, struct dp_delta *d);
