/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the Engine API's calls on containers: find, stop, kill, remove, diff, commit. */
#pragma once

#include "control/agent/core/agent_state.h"

/* An images_use_fn; arg is the agent. */
enum image_use agent_image_use(void *arg, const char *id, char container[65]);
