/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what mesh.ready means for replacing tasks. An update takes the tasks that are not ready first, and a ready one only
 *       while as many are ready as before. The service stores that number until an update or a rollback has completed.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Fills rec->ready, and stores or forgets the service's ready_before. It is called before the slots are decided. */
void readiness_count(struct reconcile *rec);
/* The slot's new task is up. Does the update still wait for its check? */
bool readiness_awaited(struct reconcile *rec, const struct slot *s);
/* Is the outdated task ready, while one that is not ready has no successor yet? */
bool readiness_goes_later(const struct reconcile *rec, const struct md_task *old);
/* May the outdated task get a successor? */
bool readiness_lets_replace(struct reconcile *rec, const struct md_task *old);
/* May the task stop although its successor is not ready? If so, it is counted as stopped. */
bool readiness_claim_stop(struct reconcile *rec, const struct md_task *old);
/* May the old task stop for the successor that is up beside it? */
bool readiness_hands_over(struct reconcile *rec, const struct md_task *old, const struct md_task *next);
/* Are enough tasks ready for the update to complete? */
bool readiness_restored(struct reconcile *rec);
