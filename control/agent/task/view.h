/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a task and its mounts as the Engine API shows a container. */
#pragma once

#include "control/agent/core/agent_state.h"

/* The task as the API sees it; c borrows. */
void atask_container(const struct atask *t, struct agent_container *c);
