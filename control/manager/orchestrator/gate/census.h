/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: counts the ready tasks of a service with mesh.ready, and says how many an update needs. That follows from the
 *       service's ready_before, which lasts until an update or a rollback has completed. Pure.
 */
#pragma once

#include "control/manager/store/store.h"

struct census {
	uint64_t slots;                 /* These slots have a node. */
	uint64_t ready;                 /* These slots have a ready task. */
	const struct md_task *starting; /* It stands for a slot that has a node and is not up. It may be NULL. */
	const struct md_task *warming;  /* It is the newest task that is up and not ready. It may be NULL. */
};

/* It is zero without the label. */
struct census census_take(const struct store_tx *tx, const struct md_service *svc);
/* Returns how many slots must be ready for the update to go on. */
uint64_t census_needed(const struct store *s, const struct md_service *svc, const struct census *c);
/* Is only one task ready, with no sign that it is a primary whose end lets another task take over? */
bool census_is_last_replica(const struct md_service *svc, const struct census *c);
/* Returns until when a new task that is not ready is waited for. INT64_MAX means that it has to become ready. */
int64_t census_awaits_until(const struct md_service *svc, const struct census *c, const struct md_task *t, int64_t now);
/* The same outside an update, for the task that is warming. */
int64_t census_warms_until(const struct md_service *svc, const struct census *c, int64_t now);
