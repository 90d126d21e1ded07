/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: meshctl swarm adopt (docs/internals/adoption.md). */
#pragma once

#include "cli/core/command.h"

extern const struct command sub_swarm_adopt;
