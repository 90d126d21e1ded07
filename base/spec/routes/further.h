/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: questions about the labels of all routes of a service, which need no md_http_parse. Pure. */
#pragma once

#include "base/spec/routes/route.h"

/* The KEY of the label mesh.http.KEY or mesh.http.routes.NAME.KEY; "": it is neither. */
const char *md_http_key_of(const char *label);
/* Is the label mesh.http.KEY or mesh.http.routes.NAME.KEY? */
bool md_http_label_is(const char *label, const char *key);
/* The value of the label that gives a route the key; NULL: there is none. route: NULL for the main one. */
const char *md_http_label_of(const struct str_map *labels, const char *route, const char *key);
/* Does any route set the key? */
bool md_http_any_has(const struct str_map *labels, const char *key);
/* Cheap. False: no route has this name. */
bool md_http_may_have(const struct str_map *labels, const char *host);
/* The first label that is an option of a route, or asks for the PROXY protocol; NULL: there is none. */
const char *md_http_first_option(const struct str_map *labels);
/* Prefixes err with the label that gives a route the key, or without a key with the route. route: NULL for the main one. */
int md_http_blame(const char *route, const char *key, int code, struct mesh_err *err);
#define MD_HTTP_FAIL(route, key, err, ...) md_http_blame(route, key, mesh_fail(err, MESH_E_INVALID, __VA_ARGS__), err)
#define MD_HTTP_KEY(label) (&(label)[strlen(MD_LABEL_HTTP)])
