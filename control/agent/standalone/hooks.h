/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a standalone container needs when its task is attached, detached or ended. */
#ifndef CONTROL_AGENT_STANDALONE_HOOKS_H
#define CONTROL_AGENT_STANDALONE_HOOKS_H

#include "control/agent/core/agent_state.h"

extern const struct standalone_hooks standalone_hooks;

#endif
