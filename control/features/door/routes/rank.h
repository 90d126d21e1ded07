/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the order in which the routes of one name are tried. Managers and nodes must agree on it. Pure. */
#pragma once

#include "control/model/routes/delta.h"

/*
 * Returns a text that strcmp sorts before those of later routes. The caller frees it. service is the service's id, and
 * number is the route's index in it, 0 for the main route. variant is a variant's own index, and 0 for other routes.
 */
char *route_rank(const struct str_map *options, const char *path, const char *service, size_t number, size_t variant);
/* Can a route with these options come before one with a longer path? */
bool route_outranks_paths(const struct str_map *options);
/* Returns the index of a route in its service. A variant has that of its route. */
size_t route_number(const struct door_route *service, const struct door_route *r);
/* Returns route_rank for one path of a route that a node has got. */
char *route_rank_of(const struct door_route *service, const struct door_route *r, const char *path);
