/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: gives tasks their way to the outside. The host masquerades what they send, except IPv6 of routed networks. For such
 *       tasks it answers neighbour discovery on the link between the nodes, so that a router sends answers to the right node.
 */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part outside_part;
