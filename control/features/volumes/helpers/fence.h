/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the program mesh-fence. It probes the node's witnesses, and freezes tasks when most nodes are silent
 *       (control/helpers/shared/fence.h). It outlives the daemon, and ends when its order has no witnesses and nothing is frozen.
 */
#pragma once

int fence_main(const char *dir);
