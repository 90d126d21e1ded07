/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the authentication of a route needs from the store: the users of its secrets, and its service. Pure.
 * Errors: MESH_E_INVALID; err names the label, and says what to do.
 */
#pragma once

#include "base/spec/routes/route.h"
#include "control/manager/admission/admission.h"

/* Adds each user of the route's auth.basic to out, with the hash as value. labels are those of its service. */
[[nodiscard]] int auth_users(const struct store *s, const struct str_map *labels, const struct md_http *r,
                             struct str_map *out, struct mesh_err *err);
/*
 * Returns the service that auth.forward names, and sets port to that of its URL. Returns NULL after an error, and
 * also if the route has no such option.
 */
const struct md_service *auth_service(const struct store *s, const struct str_map *labels, const struct md_http *r,
                                      uint32_t *port, struct mesh_err *err);
/* Fails if the route lets nobody in, because a secret or its login service cannot be used. */
[[nodiscard]] int auth_fault(const struct store *s, const struct str_map *labels, const struct md_http *r,
                             struct mesh_err *err);
/* Would a split of the first service lead past the authentication of the second? */
bool auth_is_bypassed(const struct str_map *owner, const struct str_map *target);
[[nodiscard]] int auth_admit(const struct admission *a, const struct md_service_spec *spec, struct mesh_err *err);
