/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: admits changes of several services against the state that results from all of them, so that they can exchange ports and
 *       names. Pure.
 */
#pragma once

#include "control/manager/admission/admission.h"

/* A stage collects changes in a.tx. They are visible at once in `draft`, which is the same store as a.store. */
struct stage {
	struct admission a;
	struct store *draft;
	struct mesh_rng *rng;
	const char *stack;
	bool assumes_jobs_ended; /* The stage simulates a later time, so no step waits for a running job. */
};
/* Opens a trial stage on top of another one. stage_drop discards the trial's changes. */
struct stage stage_try(const struct stage *below);
void stage_drop(struct stage *trial);
#define CLEAN_STAGE __attribute__((cleanup(stage_drop)))

struct batch_item {
	const char *name;
	const struct md_service_spec *spec; /* The spec is NULL if the service is to be removed. */
	bool rolls_back;
	struct str_list errors, warnings;
	struct str_list notes;       /* These tell the user what meshd has concluded. */
	struct str_list idle_labels; /* These are the warnings about labels that have no effect. */
};
struct batch VEC(struct batch_item);
void batch_clear(struct batch *b);
#define CLEAN_BATCH __attribute__((cleanup(batch_clear)))

/* Returns whether all items were admitted. If not, the stage holds a part of them, and must be dropped. */
bool batch_admit(const struct stage *st, struct batch *b);
