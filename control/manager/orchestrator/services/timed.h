/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: jobs that run by the clock. A run and the time of the next one are stored together. So each time counts once,
 * whoever leads, and times that passed without a leader make one run. Times without a run are counted as missed.
 */
#pragma once

#include "control/manager/orchestrator/services/slots.h"
#include "control/model/labels/cron.h"

/* Begins a run of a job with mesh.cron if its time has come. busy: the last run still goes on. */
void timed_decide(struct reconcile *rec, const struct md_cron *c, bool busy);
