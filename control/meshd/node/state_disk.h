/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  tells a state directory whose disk is missing from that of a new machine.
 * Files: CONFIG.node, beside the configuration file, exists while the machine is in a cluster. A daemon without a
 *        configuration file, or with --state on its command line, has none.
 */
#pragma once

#include "control/meshd/config/options.h"

void state_disk_mark(const struct options *o);
void state_disk_unmark(const struct options *o);
/* Why the daemon must not start yet, and what ends the wait; NULL: it may. The caller frees. */
char *state_disk_missing(const struct options *o);
