/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the history as a series of versions: which one runs, and to which a rollback returns. A version is the specs of the
 *       services, without their numbers of replicas and without the jobs that run once. Pure.
 */
#pragma once

#include "control/features/releases/history.h"

/* Returns true if a service runs a version that no release gave it. The caller fills `present` with plan_add_others. */
bool stack_was_changed(const struct store *s, const char *stack, const struct md_release_plan *present);
/* Puts the services that were removed or scaled to 0 by hand back into `present`, if the plan `next` runs them. */
void stack_fill_gaps(const struct store *s, const char *stack, struct md_release_plan *present,
                     const struct md_release_plan *next);
/* Returns the plan of the newest completed release, or NULL if none has completed. */
const struct md_release_plan *stack_last_up(const struct store *s, const char *stack);
/* Returns true if the newest completed release has this spec, which must be in the form that plan_add gives it. */
bool stack_has_run(const struct store *s, const char *stack, const struct md_service_spec *spec);
/*
 * Returns the number of the release that came up before the last change, or 0 if it is not kept. Every change by a deploy
 * counts. A change by hand counts only if it makes another version.
 */
uint64_t stack_way_back(const struct store *s, const char *stack);
