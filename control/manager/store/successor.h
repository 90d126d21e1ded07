/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: finds the volume or folder that a service has now in place of a saved one, so that a restore does not fill a name
 *       that nobody uses. Pure.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/wire/wire.h"

struct successor_question {
	const char *saved; /* It is a path or the name of a volume. */
	/* Only a backup in a repository knows the rest. */
	struct str_list mounts; /* It has "SERVICE TARGET" for each mount that had it. Version 0.5.0 has noted none. */
	int64_t saved_at;
	const char *stack; /* All volumes of this stack are restored, or it is NULL. */
};

/* out must be empty, and stays so if there is no successor. The caller clears it. */
void successor_find(const struct store *s, const struct successor_question *q, struct wire_successor *out);
