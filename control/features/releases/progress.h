/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: decides from the tasks which steps of a release are over, which dependencies are met, and when it ends. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/stacks/release.h"

/* Drops the dependencies that are met now. */
void release_drop_met_dependencies(const struct store *s, struct md_release *r);
/*
 * Updates the states of the steps. `marks` records when each step last made progress. It starts empty, also on a new
 * leader, and the caller frees it with map_free_values.
 */
void release_progress(const struct store *s, struct md_release *r, struct map *marks, int64_t now);
/* Ends the release if all its steps are over. */
void release_conclude(struct md_release *r, int64_t now);
/* Skips the steps that wait, because a client has updated this service. The others are watched to their end. */
void release_cancel(struct md_release *r, const char *service);
/* Ends a release that still runs when the next one comes. */
void release_supersede(struct md_release *r, int64_t now);
