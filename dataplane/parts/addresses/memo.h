/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   numbers by name, in a file of the run directory: they outlive the daemon and end with the kernel's state.
 *         Names have no spaces.
 * Thread: one at a time for each file.
 */
#pragma once

#include "base/core/map.h"

struct memo_entry {
	char name[64];
	uint32_t value;
};
struct memo VEC(struct memo_entry);

/* A file that is not there is empty. */
void memo_load(const char *dir, const char *file, struct memo *out);
/* An empty one removes the file. -errno. */
[[nodiscard]] int memo_save(const char *dir, const char *file, const struct memo *m);
const struct memo_entry *memo_get(const struct memo *m, const char *name);
void memo_add(struct memo *m, const char *name, uint32_t value);
