/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: decides the IPv6 addresses and the default route of a task (docs/internals/ipv6.md). */
#pragma once

#include "dataplane/node/node.h"

/* Sets what the interfaces of t have of IPv6; everything else about them is set. */
void ipv6_resolve(const struct node *node, struct dp_task *t);
