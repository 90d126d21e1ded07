/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the group of a stateful service, whose members stop in turn: the stateful services of its stack that have the same
 *       mesh.stateful.group, or none. Siblings are those of them that may form one cluster with it, and so share a majority
 *       and a primary: they have that label, or at most one replica each. Pure.
 */
#pragma once

#include "control/manager/store/store.h"

bool services_are_siblings(const struct md_service *a, const struct md_service *b);
bool service_may_have_group(const struct md_service *svc);
/* Has a sibling mesh.ready? */
bool sibling_may_be_primary(const struct store *s, const struct md_service *svc);
#define SIBLINGS_EACH(s, svc, other)                                                                                   \
	if (service_may_have_group(svc))                                                                               \
		STORE_EACH(s, STORE_SERVICE, struct md_service, other)                                                 \
			if (services_are_siblings(svc, other))
/* Adds the names of the group's services, in their order. */
void group_names(const struct store *s, const struct md_service *svc, struct str_list *out);

/* A member is missing. Both are NULL if none is, and the task is NULL if the member is yet to be created. */
struct missing {
	const struct md_service *service;
	const struct md_task *task;
};
/*
 * Finds a member that is to remain and is not healthy. To an asker that fails its own health check, only those that are down
 * are missing. asker may be NULL.
 */
struct missing group_missing(const struct store_tx *tx, const struct md_service *svc, const struct md_task *asker);
/* t stands for a missing member. Has it crashed, or had its time to start? */
bool member_is_stuck(const struct store *s, const struct md_task *t, int64_t now);
/* Returns a task of the group that is stopping, or NULL. */
const struct md_task *group_stopping(const struct store_tx *tx, const struct md_service *svc);
/* Has the service mesh.ready, while no task of its group is ready? A rollback waits for none. */
bool group_awaits_first_ready(const struct store *s, const struct md_service *svc);
