/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads a secret that a setting names, as text without the line breaks at its end. Pure.
 * Errors: MESH_E_INVALID: it does not exist, is empty, or is one that the leader keeps.
 */
#pragma once

#include "control/manager/store/store.h"

/* *text is NULL without a name, and after an error. The caller frees it. */
[[nodiscard]] int secret_text(const struct store *s, const char *name, char **text, struct mesh_err *err);
[[nodiscard]] int secret_text_check(const struct store *s, const char *name, struct mesh_err *err);
