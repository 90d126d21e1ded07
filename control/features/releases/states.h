/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the history as a series of states: which one runs, and to which a rollback returns. Pure. */
#pragma once

#include "control/features/releases/history.h"

/* Has a client changed the stack's services without a release, since the newest one? now: they, by plan_add_others. */
bool stack_was_changed(const struct store *s, const char *stack, const struct md_release_plan *now);
/* The plan of the newest release that completed; NULL: none has. */
const struct md_release_plan *stack_last_up(const struct store *s, const char *stack);
/* Has that plan this spec, which is one of a plan too? */
bool stack_has_run(const struct store *s, const char *stack, const struct md_service_spec *spec);
/* The number of the last different state that came up; 0: none is kept. */
uint64_t stack_way_back(const struct store *s, const char *stack);
