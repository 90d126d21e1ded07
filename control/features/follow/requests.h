/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what users' requests change about following and notifying. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/json.h"
#include "control/model/stacks/follow.h"

/* These two replace the settings. If the stack has no md_follow yet, they create one with this id. */
[[nodiscard]] int follow_set_repository(struct store_tx *tx, const char *stack, const char *id,
                                        const struct md_repository *r, struct mesh_err *err);
[[nodiscard]] int follow_set_notify(struct store_tx *tx, const char *stack, const char *id, const struct md_notify *n,
                                    struct mesh_err *err);
/* These two return MESH_E_NOT_FOUND if the stack has no such settings. */
[[nodiscard]] int follow_clear_repository(struct store_tx *tx, const char *stack, struct mesh_err *err);
[[nodiscard]] int follow_clear_notify(struct store_tx *tx, const char *stack, struct mesh_err *err);

/* Warns of the variables and files that the stack's settings have and `next` lacks. */
void follow_warn_of_losses(const struct store *s, const char *stack, const struct md_repository *next,
                           struct str_list *warnings);
/* Replaces the settings that are members of `changes`. Variables and files from secrets are replaced one by one. */
[[nodiscard]] int follow_change(struct store_tx *tx, const char *stack, const json_t *changes, struct mesh_err *err);
/* Makes the leader deploy the branch again, whatever the state. Adds file_secrets, which may be empty, to the settings. */
[[nodiscard]] int follow_resume(struct store_tx *tx, const char *stack, const struct str_map *file_secrets,
                                struct mesh_err *err);
/* Do pushes have the limits of a stack's key? Not while a manager of 0.5.0 may lead. */
bool follow_has_limits(const struct store *s);
/* Deploys the waiting commit with an administrator's rights. commit is the beginning of its name. */
[[nodiscard]] int follow_approve(struct store_tx *tx, const char *stack, const char *commit, const char *user,
                                 struct mesh_err *err);
/* Gives those rights to the commit that the branch has now, after follow_set_repository has made the object with this id. */
void follow_approve_next(struct store_tx *tx, const char *stack, const char *id, const char *user);
/* These two do nothing to a stack that follows nothing. */
void follow_suspend(struct store_tx *tx, const char *stack, const char *why);
void follow_remove(struct store_tx *tx, const char *stack);
/* Forgets which releases were posted, because their numbers begin again with the stack's first release. */
void follow_first_release(struct store_tx *tx, const char *stack);

/* Finds a secret that may stand for a file. */
[[nodiscard]] int follow_file_secret(const struct store *s, const char *name, const struct md_secret **out,
                                     struct mesh_err *err);
/* Returns MESH_E_IN_USE if the settings of a stack name this secret. */
[[nodiscard]] int follow_check_unused(const struct store *s, const struct md_secret *o, struct mesh_err *err);
/* Begins a state, and forgets the problems of the last one. */
void follow_enter(struct md_follow_status *st, enum md_follow_state state, int64_t now);
/* Refuses a token that would travel in clear. An earlier version may have stored such settings. */
[[nodiscard]] int follow_check_key(const struct md_repository *r, struct mesh_err *err);
