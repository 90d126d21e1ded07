/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: values that a spec implies by leaving a field empty, and that the engine names in its answers: "vip", "any",
 *       "pause", "stop-first", "rprivate". The store keeps the spelling that a client first sent, because tasks are
 *       replaced when a stored template changes. Pure.
 */
#pragma once

#include "control/model/objects/common.h"

/* Returns the enum md_update_order of the spec's updates, which is never MD_ORDER_UNSET. */
int md_update_order_of(const struct md_service_spec *s);
/* These name the implied values, in a copy that is to be shown. Parts that the spec does not have stay absent. */
void md_service_spell_out(struct md_service *s);
void md_service_spec_spell_out(struct md_service_spec *s);
void md_task_spec_spell_out(struct md_task_spec *t);
/*
 * For a spec that is about to be stored. md_service_spell_out leaves the orders alone: earlier releases answered "" for
 * them, and a service that they stored reads the same until it is changed. Beside start-first updates, a rollback
 * without an order stays without one.
 */
void md_service_spec_name_orders(struct md_service_spec *s);
/* Where both specs have an implied value, named or not, s gets the spelling of stored. */
void md_service_spec_spell_like(struct md_service_spec *s, const struct md_service_spec *stored);
