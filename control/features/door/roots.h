/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the roots by which the proxy checks the certificates of a route's tasks, from their secret. Pure.
 * Errors: MESH_E_INVALID; err names the label, and says what to do.
 */
#pragma once

#include "base/spec/routes/route.h"
#include "control/manager/store/store.h"

/*
 * Sets *pem to the root certificates, encoded anew, or to NULL if the route names none. The caller frees the text.
 * labels are those of the route's service.
 */
[[nodiscard]] int roots_of_route(const struct store *s, const struct str_map *labels, const struct md_http *r,
                                 char **pem, struct mesh_err *err);
/* Works like roots_of_route, for the authorities of the clients' certificates (auth.client). */
[[nodiscard]] int roots_of_clients(const struct store *s, const struct str_map *labels, const struct md_http *r,
                                   char **pem, struct mesh_err *err);
