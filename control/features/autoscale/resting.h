/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the slots of a service that can sleep. Sleep stops their tasks and removes nothing, so history, logs and volumes
 *       stay. Such a slot rests: it is not live until the service wants it again. Pure.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Stops the tasks of a service that sleeps, and says which slots wake. */
void resting_choose(struct feature_ctx *c, struct reconcile *rec);
