/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a standalone container needs when its task is attached, detached or ended. */
#pragma once

#include "control/agent/core/agent_state.h"

extern const struct standalone_hooks standalone_hooks;
