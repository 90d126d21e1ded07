/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   calls the daemon's API with JSON in both directions. Errors of the daemon are worded as docker words them.
 * Owner:  returned values are new references of the caller (JSON_CLEAN).
 * Errors: "Error response from daemon: <message>", with the code that belongs to the HTTP status.
 */
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "base/go/gojson.h"
#include "cli/core/command.h"
#include "cli/core/http.h"

#define API_REFUSAL "Error response from daemon: " /* stands before the message of the daemon */
/* Every 503 has this code. The cause of the error tells whether the leader or something else is missing. */
#define API_UNAVAILABLE MESH_E_NO_LEADER

/* path is a printf format without the version prefix. Escape user input in it with url_escape. */
[[nodiscard]] int api_get(struct cli *c, json_t **out, struct mesh_err *err, const char *path, ...) MESH_PRINTF(4, 5);
/* body and out may be NULL. An empty answer gives JSON null. */
[[nodiscard]] int api_post(struct cli *c, json_t *body, json_t **out, struct mesh_err *err, const char *path, ...)
	MESH_PRINTF(5, 6);
[[nodiscard]] int api_delete(struct cli *c, json_t **out, struct mesh_err *err, const char *path, ...)
	MESH_PRINTF(4, 5);
/* For requests that need another method, extra headers or the answer's status. */
[[nodiscard]] int api_call(struct cli *c, struct http_request *req, json_t **out, struct mesh_err *err);
/* The same, and out gets the JSON of a refusal too. */
[[nodiscard]] int api_call_refusable(struct cli *c, struct http_request *req, json_t **out, struct mesh_err *err);
/* Starts a request whose answer is then read with http_read(c->http, ...). An error status is returned as an error. */
[[nodiscard]] int api_stream(struct cli *c, struct http_request *req, struct mesh_err *err);
/* Connects and agrees on an API version. The first call does it if this was not called before. */
[[nodiscard]] int api_ping(struct cli *c, struct mesh_err *err);
/* The agreed version as path prefix: "/v1.44". */
const char *api_prefix(const struct cli *c);

/* Turns --filter key=value… into the escaped query parameter "filters=..."; "" without filters. */
char *api_filters(const struct str_list *filters, struct mesh_err *err);
/* {"key":{"value":true}}, escaped for use after "filters=". */
char *api_filter1(const char *key, const char *value);
/* Escaped copy. */
char *url_dup(const char *text);

/* Read a member of foreign JSON. Return "", 0 or NULL when it is absent or has another type. */
const char *js(const json_t *o, const char *path); /* "Spec.Name" */
int64_t ji(const json_t *o, const char *path);
double jf(const json_t *o, const char *path);
bool jb(const json_t *o, const char *path);
json_t *jo(const json_t *o, const char *path);
/* The first element of an array with this text at path, or NULL. The path "" stands for the element itself. */
json_t *list_find(const json_t *list, const char *path, const char *text);
/* Creates missing objects on the path: jset(spec, "TaskTemplate.ContainerSpec.Image", value). Takes over value. */
void jset(json_t *o, const char *path, json_t *value);
void jdel(json_t *o, const char *path);

/* Is the text UTF-8, as JSON requires? */
bool json_text_ok(const char *text);
char *json_line(const json_t *v);

/* Loops over the elements of a JSON array, which may be NULL. */
#define EACH(x, array)                                                                                                 \
	for (size_t x##_i = 0, x##_on = 1; x##_on && x##_i < json_array_size(array); x##_i++)                          \
		for (json_t *x = (x##_on = 0, json_array_get(array, x##_i)); !x##_on; x##_on = 1)
