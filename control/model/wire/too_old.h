/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the words with which a node older than 0.5.0 is refused (docs/internals/stored-state.md). Pure. */
#pragma once

#include "base/core/err.h"

/* STORE_LEVEL_OLDEST is its level. */
#define OLDEST_VERSION "0.5.0"
/* why and doctor say this of a refused node. */
#define TOO_OLD_FINDING "the leader refuses the node, because its meshd is older than " OLDEST_VERSION
#define TOO_OLD_MEND "upgrade meshd on that machine to " OLDEST_VERSION "; until then its tasks stay as they are"

/*
 * Returns MESH_E_VERSION, after which every earlier version keeps its state and its tasks, and calls again.
 * who is the subject of the sentence, such as "node n2". version may be NULL.
 */
int too_old_fail(struct mesh_err *err, const char *who, const char *version);
/* Is this version, such as "0.4.0+20270101", before the oldest one? A text that begins with no version is not. */
bool too_old_version(const char *version);
