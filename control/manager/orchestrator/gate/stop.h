/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: stops tasks if the gate allows it. No other file gives a task a desired state after RUNNING (tests/includes.py).
 *       `desired` is such a state.
 */
#pragma once

#include "control/manager/orchestrator/gate/gate.h"
#include "control/manager/orchestrator/step/view.h"

/* This is for a request, outside a step. */
struct verdict gate_stop(struct store_tx *tx, const struct stop *stop, int desired);
/* Stops all of the tasks, or returns false and stops none. */
bool gate_stop_together(struct orch *orch, const struct stop *stops, size_t n, int desired);

/*
 * Asks for the task of a view; the stop's own task need not be set. A refusal is shown in the task or in the status of the
 * update, and the service is checked again in time.
 */
struct verdict view_ask(struct reconcile *rec, struct view *v, struct stop stop);
/* The same, and stops the task if it may. */
struct verdict view_stop(struct reconcile *rec, struct view *v, struct stop stop, int desired);
/* The cause must be a forced one. */
void view_force(struct reconcile *rec, struct view *v, enum md_stop_cause cause, int desired);
/* Shows the verdict in the task, until a step has no such reason. */
void view_note_wait(struct reconcile *rec, struct view *v, enum md_stop_cause cause, const struct verdict *verdict);
/* Shows the verdict in the status of the update, unless that has a reason to wait already. */
void update_note_wait(struct reconcile *rec, enum md_stop_cause cause, const struct verdict *verdict);
/* Takes the waits out of the tasks for which this step has had no refusal. */
void views_end_waits(struct reconcile *rec);
