/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  turns the options of a route into the rules of its backends. A route with options has backends of its own, so other
 *        routes run none of these rules, and no way to a task leads past them. Pure.
 * Trust: a label's text is written as hex digits. Only names of headers, paths, ranges and media types, which
 *        door_options_check has limited to plain characters, are written as they are.
 */
#pragma once

#include "control/features/door/haproxy/want.h"

/* options.lua asks an authentication service through a frontend at this port of the proxy's own loopback device. */
#define DOOR_AUTH_PORT 8001
#define DOOR_AUTH_HEADER "x-mesh-backend" /* The header carries the stem of that service's backends. */
#define DOOR_AUTH_RULES "\thttp-request del-header " DOOR_AUTH_HEADER "\n\ttimeout server 30s\n"
/*
 * A route gets these rules if the node cannot serve it as its labels demand. Without the condition, later rules would
 * cause warnings.
 */
#define DOOR_CLOSED_RULES "\thttp-request return status 503 if TRUE\n"

struct door_options_ctx {
	const struct door_route *service;
	const struct door_route *route; /* The options of this route of the service have passed door_options_check. */
	const char *auth;               /* This is the stem of its authentication service, or "" if it has none. */
	struct map *entries;            /* The plan adds keys of the map of routes here. */
	struct map *sections;           /* The plan adds to door_want.sections here. */
	struct map *roots;              /* The plan adds to door_want.roots here. */
};
/* Appends the lines. They differ whenever the route's protection does. */
void door_options_plan(const struct door_options_ctx *o, struct buf *out);
/*
 * Returns the words of a server for TLS, which the caller frees. Returns NULL if the options ask for no TLS or are not
 * valid, or if the roots that they need are missing.
 */
char *door_options_tls(const struct str_map *options, const char *roots);
/* Adds the file of these certificates to the roots of a struct door_want. pem may be NULL. */
void door_options_add_roots(struct map *roots, const char *pem);
/* Returns the door_want.header_room that these options need. */
size_t door_options_header_room(const struct str_map *options);
/* Appends a text as options.lua reads it. NULL counts as the empty text. */
void door_options_word(struct buf *out, const char *text);
