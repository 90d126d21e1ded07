/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   converts what earlier versions have left on a node's disk into today's form, which is the only one that other code knows.
 * Rule:   a conversion recognizes its work by the form of a file, and replaces each file at once. So the next start goes on
 *         after a crash, and finds nothing to do after a success. It leaves damage to the file's owner, who names the way out.
 * Blocks: all functions. The daemon calls them in this order, before its loop runs.
 */
#pragma once

#include "base/core/err.h"

struct agent;
struct options;

/* Sets o->state to the directory that version 0.1.0 has read from the same configuration, if the node's data is there. */
[[nodiscard]] int migrate_state_name(struct options *o, struct mesh_err *err);

/* Runs the table. The caller holds the lock of the state directory, and has opened nothing in it. */
[[nodiscard]] int migrate_disk(const char *state_dir, struct mesh_err *err);

/* Converts standalone containers. That depends on which of them run, so it follows agent_open. */
void migrate_containers(struct agent *a);
