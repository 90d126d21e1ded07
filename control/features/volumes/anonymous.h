/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the anonymous volumes of a service that can sleep. They are stored in it, and each task of a slot takes them over. Pure. */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/*
 * Records and drops the service's anonymous volumes, and keeps the tasks that have them in the history. Returns true if
 * it has recorded a new one.
 */
bool anonymous_reconcile(struct reconcile *rec);
