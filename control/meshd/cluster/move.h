/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  keeps a node in its swarm when the machine gets another address, by DHCP or on a new network.
 * Owner: the daemon has one struct move while it runs.
 */
#pragma once

#include "control/meshd/node/meshd.h"

/* Checks the node's addresses each second. */
struct move *move_open(struct meshd *m);
/* Makes no more calls into the daemon. The memory returns later. */
void move_close(struct move *mv);
/* Notes in st the links that its addresses are on. False: nothing new. */
bool move_note(struct node_state *st);
/* Replaces addresses in m->st that the machine has lost, and saves it. True: there was one. */
bool move_choose(struct meshd *m);
/* Other nodes find this one at addr and port from now on, because an operator says so. */
[[nodiscard]] int move_to(struct meshd *m, const char *addr, uint16_t port, struct mesh_err *err);
/* The port of an "address:port" of struct node_state. */
uint16_t move_port_of(const char *at);
