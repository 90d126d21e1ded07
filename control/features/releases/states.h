/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the history as a series of versions: which one runs, and to which a rollback returns. A version is the specs of the
 *       services, without their numbers of replicas and without the jobs that run once. Pure.
 */
#pragma once

#include "control/features/releases/history.h"

/* Does a service run a version that no release gave it? now: the stack's services, by plan_add_others. */
bool stack_was_changed(const struct store *s, const char *stack, const struct md_release_plan *now);
/* Puts back into now the services that were removed or scaled to 0 by hand, if the release with the plan next runs them. */
void stack_fill_gaps(const struct store *s, const char *stack, struct md_release_plan *now,
                     const struct md_release_plan *next);
/* The plan of the newest release that completed; NULL: none has. */
const struct md_release_plan *stack_last_up(const struct store *s, const char *stack);
/* Has that plan this spec, which is one of a plan too? */
bool stack_has_run(const struct store *s, const char *stack, const struct md_service_spec *spec);
/*
 * The number of the release that came up before the last change; 0: none is kept. All that a deploy has changed counts. Of the
 * changes by hand, only another version does.
 */
uint64_t stack_way_back(const struct store *s, const char *stack);
