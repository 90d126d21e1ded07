/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: starts the steps of a release that wait for no dependency any more. Pure. */
#pragma once

#include "control/features/releases/batch.h"
#include "control/model/stacks/release.h"

/*
 * Services are removed with the last of the other steps, or earlier if one needs their port, name or volume. A step that the
 * present state refuses goes on waiting, with the reason, and so does one whose job is running. Returns whether any step has started.
 */
bool release_start(const struct stage *st, struct md_release *r, const struct md_release_plan *plan);
/* Returns the name of the running job for which the step has to wait, or NULL. */
const char *release_awaited_job(const struct store *s, const struct md_release *r, const struct md_release_plan *plan,
                                const struct md_release_step *step);
