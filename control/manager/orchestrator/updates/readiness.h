/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the service's ready_before for the gate, and says when an update with mesh.ready is done with a slot, or with all. */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Takes the census, and stores or forgets the service's ready_before. It is called before the slots are decided. */
void readiness_count(struct reconcile *rec);
/* The slot's new task is up. Does the update still wait for its check? */
bool readiness_awaited(struct reconcile *rec, const struct slot *s);
/* Are enough tasks ready for the update to complete? */
bool readiness_restored(struct reconcile *rec);
