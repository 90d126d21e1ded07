/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: follows the machine's firewall, and has the driver lead the first packets of clients through it while it has rules
 *       that could concern them (docs/internals/filtering.md).
 */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part firewall_part;
