/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: before a service loses some of its running tasks, the nodes are asked which of them are at work. */
#pragma once

#include "control/manager/orchestrator/orchestrator.h"
#include "control/model/wire/busy.h"

struct reconcile;

void busy_forget(struct orch *orch, const char *service);
/* Have the nodes said which tasks of the service are at work? If not, they are asked, and a step follows. */
bool busy_known(struct reconcile *rec);
enum md_busy busy_of(const struct reconcile *rec, const struct md_task *t);
/* From now on a service waits for the nodes' answers, two seconds at most, before it chooses among running tasks. */
void orch_may_ask(struct orch *orch);
/* After a step: the next service to ask the nodes about. False: there is none. */
bool orch_next_question(struct orch *orch, service_id *service);
void orch_busy(struct orch *orch, const char *service, const char *node, const struct wire_busy *answer);
/* No more answers will come. */
void orch_answered(struct orch *orch, const char *service);
