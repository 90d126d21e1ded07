/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads the users of basic authentication from the lines that htpasswd writes.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err has the line's number, and nothing of its text.
 */
#pragma once

#include "base/core/schema.h"

#define HTPASSWD_USERS_MAX 1000
/* HAProxy computes each hash of crypt(3) once when it starts. This bounds their sum in a cluster. */
#define HTPASSWD_START_MAX_MS 4000

/* Adds name -> hash. A hash has only letters, digits and "$./+={}". */
[[nodiscard]] int htpasswd_parse(const struct bytes *text, struct str_map *users, struct mesh_err *err);
/* About how long crypt(3) takes for a hash of htpasswd_parse; 0: it does not know the kind. */
unsigned htpasswd_crypt_ms(const char *hash);
