/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the stop of a task has to respect in the other services of its pod. Pure. */
#pragma once

#include "control/manager/orchestrator/gate/gate.h"

/* Returns a task of the pod's slot that leaves too and waits for its turn, and so needs the asker until then. It may be NULL. */
const struct md_task *mate_leaving_first(const struct store_tx *tx, const struct stop *stop);
/* If t is in the last whole pod of its service, returns the task that an update replaces in another one. It may be NULL. */
const struct md_task *mate_being_updated(const struct store_tx *tx, const struct md_service *svc,
                                         const struct md_task *t);
