/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the socket the API listens on. A small process, the keeper, can hold it while no daemon runs: requests then
 *        wait for the next daemon.
 * Life:  listener_open before the HTTP server starts, listener_watch once it runs, listener_close with it (closes its
 *        handle on the loop), listener_free when that handle is closed.
 */
#pragma once

#include "control/api/http/http.h"

/* Returns the listening descriptor, which the caller owns, or an error: -EADDRINUSE when a daemon answers there. */
[[nodiscard]] int listener_open(struct api *a, const struct api_socket *s, struct listener **out, struct mesh_err *err);
void listener_watch(struct listener *l);
/* Removes the socket's file, unless a keeper holds the socket. */
void listener_close(struct listener *l);
void listener_free(struct listener *l);
