/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what users' requests change about following and notifying. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/json.h"
#include "control/model/stacks/follow.h"

/* These two replace the settings; NULL removes them. id: for the stack's object, if it has none yet. */
int follow_set_repository(struct store_tx *tx, const char *stack, const char *id, const struct md_repository *r,
                          struct mesh_err *err) MESH_MUST_CHECK;
int follow_set_notify(struct store_tx *tx, const char *stack, const char *id, const struct md_notify *n,
                      struct mesh_err *err) MESH_MUST_CHECK;
/* Names the sources of variables and files that the stack has, and that the settings next lack. */
void follow_warn_of_losses(const struct store *s, const char *stack, const struct md_repository *next,
                           struct str_list *warnings);
/* Replaces the settings that changes has as members. Variables and files from secrets are replaced one by one. */
int follow_change(struct store_tx *tx, const char *stack, const json_t *changes, struct mesh_err *err) MESH_MUST_CHECK;
/* Has the branch deployed anew, in whichever state. file_secrets: are added to its settings; may be NULL. */
int follow_resume(struct store_tx *tx, const char *stack, const struct str_map *file_secrets,
                  struct mesh_err *err) MESH_MUST_CHECK;
/* These two do nothing to a stack that follows nothing. */
void follow_suspend(struct store_tx *tx, const char *stack, const char *why);
void follow_remove(struct store_tx *tx, const char *stack);
/* The stack gets its first release, so numbers that were posted before come again. */
void follow_first_release(struct store_tx *tx, const char *stack);

/* Finds a secret that may stand for a file. */
int follow_file_secret(const struct store *s, const char *name, const struct md_secret **out,
                       struct mesh_err *err) MESH_MUST_CHECK;
/* MESH_E_IN_USE: the settings of a stack name this secret. */
int follow_check_unused(const struct store *s, const struct md_secret *o, struct mesh_err *err) MESH_MUST_CHECK;
/* Begins a state, and forgets the problems of the last one. */
void follow_enter(struct md_follow_status *st, enum md_follow_state state, int64_t now);
