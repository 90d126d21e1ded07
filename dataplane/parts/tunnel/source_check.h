/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the table "<mark>_tunnel" of nftables, which drops the tunnel's packets from an address that the machine has lost.
 *       The VXLAN device would send them in clear on the machine's new link, also while no daemon runs.
 *       While it is closed, the table drops those from every other address too.
 */
#pragma once

#include "dataplane/node/node.h"

[[nodiscard]] int source_check_apply(struct node *node, bool closed, struct mesh_err *err);
/* Is the table as source_check_apply has made it? */
bool source_check_stands(struct node *node, bool closed);
void source_check_remove(struct node *node);
