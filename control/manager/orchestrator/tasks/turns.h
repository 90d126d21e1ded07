/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the members of a stateful service stop in turn. Whatever stops one on purpose asks here first. The answers include the
 *       changes of the transaction, so two causes in one step do not take two members.
 */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* A task that waits for another service is checked again after this time. */
#define TURN_POLL_NS NS_PER_SEC

/* Are these two services for one member each: stateful, with one replica, of one stack, and with one image but for its tag? */
bool services_are_siblings(const struct md_service *a, const struct md_service *b);
bool service_is_one_member(const struct md_service *svc);
bool service_has_siblings(const struct store *s, const struct md_service *svc);
#define SIBLINGS_EACH(s, svc, other)                                                                                   \
	if (service_is_one_member(svc))                                                                                \
		STORE_EACH(s, STORE_SERVICE, struct md_service, other)                                                 \
			if (services_are_siblings(svc, other))

/* Returns what a healthy member waits for before it may stop, or NULL. Other tasks wait for nothing. The caller frees it. */
char *turn_awaited(const struct store_tx *tx, const struct md_task *t);
char *turn_awaited_in_store(const struct store *s, const struct md_task *t);
/* Must the outdated task keep running? Sets rec->waits if so. */
bool turn_holds_outdated(struct reconcile *rec, const struct md_task *t);
/* Must the slot's stranded task stay on its node for now? */
bool turn_holds_stranded(struct reconcile *rec, const struct slot *s);
