/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  brings the replicas that may write one path to one copy of it. A new path that is empty on all nodes is for data, so
 *        they start together. Over one with files they spread, until one of them writes it. copies/replicas.h binds them.
 * Pure:  changes in a transaction.
 */
#pragma once

#include "control/features/volumes/folders/search.h"
#include "control/manager/orchestrator/step/view.h"

/* Asks the nodes about the new paths of a replica that has no node. It sets x->awaited while an answer is missing. */
void together_ask(struct folder_search *x, const struct md_service *svc, const struct md_task *t);
/* Sets follows_writer in a new task. The tasks of earlier versions lack it, so they stay where they are. */
void together_mark(const struct store *s, const struct md_service *svc, struct md_task *t);
/* Moves the replicas on unwritten copies to the one that is written. Each runs until its successor is up. */
void together_follow_writer(struct reconcile *rec);
