/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   docker diff: which of its image's files a container has added, changed and deleted, read from the upper
 *         directory of its overlay. Mount points that the runtime created there are left out.
 * Blocks: reads directories; for a thread.
 */
#pragma once

#include "base/core/schema.h"

#define AGENT_CHANGES_MAX 1000000

enum agent_change_kind { CHANGE_MODIFIED, CHANGE_ADDED, CHANGE_DELETED }; /* numbers of the Engine API */
struct agent_change {
	char *path;
	enum agent_change_kind kind;
};
struct agent_changes {
	struct agent_change *v;
	size_t n;
};
/* Adds the targets of all mounts in a config.json, and OCI_MARKER. Returns false if there is no such file. */
bool agent_mounts_read(const char *config_path, struct str_list *out);
/* task_dir has upper/ and config.json; lower is the image's root. out is zeroed before. */
void agent_changes_read(const char *task_dir, const char *lower, struct agent_changes *out);
void agent_changes_clear(struct agent_changes *c);
