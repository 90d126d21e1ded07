/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what a node may do with the copy of a volume that it finds on its disk (docs/internals/volumes.md).
 *        Managers decide what each copy is, and the node writes that stamp beside the data. Of two stamps of one copy the
 *        higher generation counts, whether the store has it or the disk.
 * Pure:  found is what the disk has at that moment; NULL: nothing. expected may be NULL.
 */
#pragma once

#include "control/model/wire/wire.h"

/* NULL: the list has none for this volume. */
const struct md_stamp *md_stamp_named(const struct md_stamps *l, const char *name);
/* Makes to a copy of from. */
void md_stamps_set(struct md_stamps *to, const struct md_stamps *from);
/* Is the stamp meant for this copy, and later than the one that it has? */
bool md_stamp_applies(const struct wire_volume *found, const struct md_stamp *stamp);
/* Has the user given the copy up? If it is missing, the node then stops waiting for it. */
bool md_stamp_gives_up(const struct md_stamp *stamp);

/*
 * A standby's disk has the pass that brought its files. The disk of their source has the last pass of each series, and gets
 * it before the standby does. So a source that lacks a standby's pass has lost data since.
 */
#define MD_SERIES_MAX 8 /* that a disk remembers; it counts earlier ones as made */

/* Have the files with these passes made this one? */
bool md_passes_include(const struct md_passes *l, struct md_pass pass);
struct md_pass md_passes_next(const struct md_passes *l, uint64_t series);
void md_passes_add(struct md_passes *l, struct md_pass pass);
/* Makes to a copy of from, with MD_SERIES_MAX passes at most. */
void md_passes_set(struct md_passes *to, const struct md_passes *from);

/* These return MESH_E_CONFLICT and say what to do. The name in their messages is the path of a folder. */

/* May a task start on the copy, or a move read it, once expected is written? Without a copy: may an empty one be made? */
[[nodiscard]] int md_copy_usable(const char *name, const struct wire_volume *found, const struct md_stamp *expected,
                                 struct mesh_err *err);
/* May a copy of the volume with this id, which comes from another node with this stamp and these passes, take its place? */
[[nodiscard]] int md_copy_replaceable(const struct wire_volume *found, int64_t id, const struct md_stamp *stamp,
                                      const struct md_passes *passes, struct mesh_err *err);
/* Is it still the old copy that a prune has named? */
[[nodiscard]] int md_copy_prunable(const struct wire_volume *found, const struct md_stamp *expected,
                                   struct mesh_err *err);
