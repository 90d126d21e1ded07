/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which slots a service has, in each of the four modes. */
#pragma once

#include "control/manager/orchestrator/services/slots.h"

void replicated_decide(struct reconcile *rec);
void global_decide(struct reconcile *rec);
void job_decide(struct reconcile *rec);
