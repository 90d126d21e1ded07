/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what the TLS handshake of a name offers and asks for: HTTP/2, and a certificate of the client. All routes of a
 *        name share it. Pure.
 * Rules: a client chooses the name of its handshake freely, and HAProxy may answer for a name with the wildcard's entry.
 *        So a connection notes the name and the authority, and a route compares both with its own.
 */
#pragma once

#include "control/features/door/haproxy/want.h"

#define DOOR_SUBJECT_HEADER "X-Forwarded-Client-Subject"
#define DOOR_SUBJECT_ROOM 1024 /* The subject may take this many bytes. */

/* Fills handshakes and asks_clients, and adds to roots and problem. entries gets keys of the map of routes. */
void door_handshakes_plan(struct door_want *w, const struct door_state *s, struct map *entries);
/* Makes a mark that differs whenever the result of door_handshakes_options may. */
void door_handshakes_mark(const struct door_want *w, char out[DOOR_MARK_MAX]);
/* Appends the options of the line of the crt-list that has these names, and a space, if the line needs any. */
void door_handshakes_options(const struct door_want *w, const struct str_list *hosts, struct buf *out);

/* These append rules of a frontend: for its sessions, and for its requests. */
void door_handshakes_session(const struct door_want *w, enum door_frontend frontend, struct buf *out);
void door_handshakes_request(const struct door_want *w, enum door_frontend frontend, struct buf *out);
/*
 * Appends the rules by which a process that stops tells the next one about the client. Returns the words for the
 * server that leads to the next process.
 */
const char *door_handshakes_pass_on(const struct door_want *w, struct buf *out);

/* These append rules of a route's backends, if it has the option. */
void door_handshakes_http2(const struct door_route *r, struct buf *out);
void door_handshakes_client(const struct door_route *r, struct buf *out);
