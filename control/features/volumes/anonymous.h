/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the anonymous volumes of services, which include those that images declare (md_keeps_anonymous).
 *        A task's new volume gets a record of its user (md_volume_user), and binds nothing. Once its node reports it as
 *        written, the slot keeps it (md_service.slot_volumes), and each later task takes it over. A volume that nobody has
 *        written is not taken over, because it has the files of the earlier image.
 * Pure:  changes in a transaction.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Records, keeps and releases the service's anonymous volumes. Returns true if it has stored a new volume. */
bool anonymous_reconcile(struct reconcile *rec);
/* Has the services checked again that wait for this change of a volume. One of was and is may be NULL. */
void anonymous_on_volume(struct orch *orch, const struct md_volume *was, const struct md_volume *is);
/* Names in the task the volumes that its slot keeps. */
void anonymous_hand_over(const struct md_service *svc, struct md_task *t);
/* Must the task wait, because it is not known yet whether an earlier one has written its volume? */
bool anonymous_undecided(const struct orch *orch, const struct md_service *svc, const struct md_task *t);
/* Has the task got its node without a volume that its slot keeps? */
bool anonymous_lacks(const struct md_service *svc, const struct md_task *t);
