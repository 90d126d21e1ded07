/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps a step within an entry of the Raft log, and divides it among the services. Loops over tasks stop when
 *       orch.budget is spent, so a step goes beyond it by the changes of one slot at most.
 */
#pragma once

#include "control/manager/orchestrator/step/state.h"

/* Pays for the size of an object. orch_touch has paid for its first KiB. */
void budget_charge(struct orch *orch, size_t bytes);
/* Returns true if nothing is left. The next step then checks the service again. */
bool budget_defers(struct orch *orch, const char *service);
/* May the step edit this task, which need not belong to a service that it checks? */
bool budget_covers(struct orch *orch, const struct md_task *t);

/* Between these two calls, orch.budget is the share of one service. */
struct share {
	long step_budget, granted;
	size_t tx_bytes;
};
struct share share_begin(struct orch *orch);
void share_end(struct orch *orch, const struct share *s);

/* Has the step room to check the service? */
bool budget_admits(struct orch *orch, const char *service);

/* ---- services whose changes fit into no command, which earlier versions have accepted ---- */

/* Call it after the service was checked. */
void oversized_note(struct orch *orch, struct service_state *m);
/* The step was refused. If a service has overfilled it, the next steps go on without that one. */
void oversized_set_aside(struct orch *orch);
/* Returns true while the service is set aside, and has it checked when that ends. */
bool oversized_waits(struct orch *orch, struct service_state *m);
/* Adds the names of those that have been set aside, and have not fitted since. */
void oversized_names(const struct orch *orch, struct str_list *out);
