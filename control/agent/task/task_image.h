/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gets the image of a task: this node's copy, or what its registry has under the tag now (docs/internals/images.md). */
#pragma once

#include "control/agent/core/agent_state.h"

/* Finds or pulls the task's image. The event TK_IMAGE_OK or TK_IMAGE_FAILED follows, possibly before it returns. */
void task_image_get(struct atask *t);
/* t is being deleted: notes it if the next task of its slot is only a restart or a wake. */
void task_image_remember(const struct atask *t);
