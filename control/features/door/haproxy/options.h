/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  turns the options of a route into the rules of its backends. A route with options has backends of its own, so other
 *        routes run none of these rules, and no way to a task leads past them. Pure.
 * Trust: a label's text is written as hex digits. Only names of headers, paths, ranges and media types, which
 *        door_options_check has limited to plain characters, are written as they are.
 */
#pragma once

#include "control/features/door/haproxy/want.h"

/* The frontend through which options.lua asks an authentication service. It listens on the proxy's own loopback device. */
#define DOOR_AUTH_PORT 8001
#define DOOR_AUTH_HEADER "x-mesh-backend" /* has the stem */
#define DOOR_AUTH_RULES "\thttp-request del-header " DOOR_AUTH_HEADER "\n\ttimeout server 30s\n"
/* The rules of a route that the node cannot serve as its labels demand. Without a condition, later rules cause warnings. */
#define DOOR_CLOSED_RULES "\thttp-request return status 503 if TRUE\n"

struct door_options_of {
	const struct door_route *service;
	const struct door_route *route; /* one of the service's; its options have passed door_options_check */
	const char *auth;               /* the stem of its authentication service; "": there is none */
	struct map *entries;            /* gets keys of the map of routes */
	struct map *sections;           /* gets what the rules name; as in struct door_want */
	struct map *roots;              /* the same */
};
/* Appends the lines. They differ whenever the route's protection does. */
void door_options_plan(const struct door_options_of *o, struct buf *out);
/* The words of a server for TLS; NULL: it has none, or the options are not valid, or roots are missing. The caller frees. */
char *door_options_tls(const struct str_map *options, const char *roots);
/* Adds the file of these certificates to the roots of a struct door_want. pem may be NULL. */
void door_options_add_roots(struct map *roots, const char *pem);
/* For struct door_want. */
size_t door_options_header_room(const struct str_map *options);
/* Appends a text as options.lua reads it. NULL is empty. */
void door_options_word(struct buf *out, const char *text);
void door_options_script(struct buf *out);
