/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: admits a release whole or not at all, and begins it. The stage has its new networks, secrets and configs already. Pure.
 */
#pragma once

#include "control/features/releases/batch.h"
#include "control/model/stacks/release.h"

/* The caller fills in the release's stack, origin and steps, and plans a spec for each step that creates or updates. */
struct release_draft {
	struct md_release release;
	struct md_release_plan plan;
	size_t bytes; /* release_check sets this to the size of all that the release writes. */
};
void release_draft_fini(struct release_draft *d);

/*
 * Returns true if the release is admitted. Its plan then has all services of the stack. The stage is not changed.
 * `verdicts` gets the errors and warnings, and borrows its names from the steps and the stage.
 */
bool release_check(const struct stage *st, struct release_draft *d, struct batch *verdicts);
/* Returns true if the checked release would repeat the newest one, and that has neither failed nor been overtaken. */
bool release_repeats(const struct store *s, const struct release_draft *d);
/* Stores the checked release, and starts its first steps. The result belongs to the stage. */
const struct md_release *release_begin(const struct stage *st, const struct release_draft *d);
