/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps the subnets of this node's own networks apart from those of dockerd and others. They give a new network a
 *       range in which the machine has no route, so each of ours has one, to its first address.
 */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part subnets_part;
