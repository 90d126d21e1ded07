/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: meshctl node reboot. The leader does the work, and the command only watches. */
#pragma once

#include "cli/core/api.h"

extern const struct command cmd_node_reboot;
/* What "node ls" says about a node's machine; "": nothing. */
const char *node_machine_state(const json_t *node);
/* Prints why the reboot window can never reboot some machines. */
void reboot_window_warn(struct cli *c);
