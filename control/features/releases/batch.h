/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: admits changes of several services against the state that results from all of them, so that they can exchange ports and
 *       names. Pure.
 */
#pragma once

#include "control/manager/admission/admission.h"

/* Where changes go. a.store is draft, which also shows them. */
struct stage {
	struct admission a;
	struct store *draft;
	struct mesh_rng *rng;
	const char *stack;
	bool foresees; /* it stands for a time when all jobs have ended */
};
/* Opens a stage on top of another, whose changes stage_drop discards. */
struct stage stage_try(const struct stage *below);
void stage_drop(struct stage *trial);
#define CLEAN_STAGE __attribute__((cleanup(stage_drop)))

struct batch_item {
	const char *name;
	const struct md_service_spec *spec; /* NULL: the service is removed */
	struct str_list errors, warnings;
};
struct batch VEC(struct batch_item);
void batch_clear(struct batch *b);
#define CLEAN_BATCH __attribute__((cleanup(batch_clear)))

/* Returns whether all items were admitted. If not, the stage holds a part of them, and must be dropped. */
bool batch_admit(const struct stage *st, struct batch *b);
