/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: prepares a task in steps: it finds the devices, mounts the volumes, waits until each of the user's paths answers,
 *       and writes the files (prepare.h). A step that hangs holds up only tasks that need the same path.
 * Life: t->preparing is the request of the step. It is cancelled when the task ends.
 */
#pragma once

#include "control/agent/core/agent_state.h"

/* Ends with the event TK_PREPARED or TK_PREPARE_FAILED, possibly before it returns. */
void atask_prepare(struct atask *t);
