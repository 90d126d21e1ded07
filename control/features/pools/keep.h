/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: why a machine must stay. Each function returns a reason that the caller frees, or NULL. Pure. */
#pragma once

#include "control/features/volumes/moves/loss.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/nodes/pool.h"

/* What the caller does not count as a reason. */
enum keep_despite {
	DESPITE_NOTHING,
	DESPITE_SILENCE, /* the disk cannot be asked now, but has answered before */
	DESPITE_NO_ANSWER,
};

/* Nothing overrules this one. */
char *keep_for_role(const struct md_node *n);
/* May it serve the swarm of which this one is a copy? Nothing overrules this one either. */
bool keep_for_original(const struct store *s, const struct md_machine *m);
/* It includes the role. */
char *keep_for_loss(const struct evidence *e, const struct md_node *n, enum keep_despite despite);
/* The same by what the leader knows. disk, if not NULL, is what the node has just found. */
char *keep_for_data(struct orch *orch, const struct md_node *n, const struct wire_volumes *disk,
                    enum keep_despite despite);
/* Why a successor on another node cannot take over without an interruption. */
char *keep_for_task(const struct md_service *svc);
