/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the machine driver lab, which mesh-machine-lab runs: a machine is one more node of a lab. */
#pragma once

#include "cli/core/command.h"

extern const struct command cmd_lab_driver;
