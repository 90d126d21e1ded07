/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the roots by which the proxy checks the certificates of a route's tasks, from their secret. Pure.
 * Errors: MESH_E_INVALID; err names the label, and says what to do.
 */
#pragma once

#include "base/spec/routes/route.h"
#include "control/manager/store/store.h"

/* *pem gets the certificates, written anew; NULL if the route names none. labels: its service's. The caller frees. */
int roots_of_route(const struct store *s, const struct str_map *labels, const struct md_http *r, char **pem,
                   struct mesh_err *err) MESH_MUST_CHECK;
/* The same for the authority of its clients' certificates. */
int roots_of_clients(const struct store *s, const struct str_map *labels, const struct md_http *r, char **pem,
                     struct mesh_err *err) MESH_MUST_CHECK;
