/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: questions about the labels of all routes of a service, which need no md_http_parse. Pure. */
#pragma once

#include "base/spec/routes/route.h"

/* The KEY of the label mesh.http.KEY or mesh.http.routes.NAME.KEY; "": it is neither. */
const char *md_http_key_of(const char *label);
/* Is the label mesh.http.KEY or mesh.http.routes.NAME.KEY? */
bool md_http_label_is(const char *label, const char *key);
/* Does any route set the key? */
bool md_http_any_has(const struct str_map *labels, const char *key);
/* The first label that nodes below MD_RELEASES_LEVEL cannot serve, or NULL. */
const char *md_http_first_option(const struct str_map *labels);
/* Makes an error about "label mesh.http.KEY" name the label of a further route. route may be NULL. Returns code. */
int md_http_blame(const char *route, int code, struct mesh_err *err);
