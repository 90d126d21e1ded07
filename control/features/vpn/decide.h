/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the leader's decisions: which node has the gateway, and which addresses the gateway and the peers get. Pure. */
#pragma once

#include "control/features/vpn/vpn.h"

struct orch;

/* Stores where the gateway's node has last heard the peers, for the next gateway. */
void vpn_note_endpoints(struct orch *orch);
/* Moves the gateway if its machine is lost. Cheap. True: it has, and vpn_allocate must follow. */
bool vpn_place(struct orch *orch);
/* Records all addresses of the store, and gives those that are missing. False: a network is full. */
bool vpn_allocate(struct orch *orch);
