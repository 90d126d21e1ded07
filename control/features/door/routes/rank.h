/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the order in which the routes of one name are tried. Managers and nodes must agree on it. Pure. */
#pragma once

#include "control/model/routes/delta.h"

/*
 * A text that sorts before those of later routes. service: its id. number: the route's place in its service, 0 for the
 * main one. variant: its own place if it is a variant of that route, else 0. The caller frees it.
 */
char *route_rank(const struct str_map *options, const char *path, const char *service, size_t number, size_t variant);
/* Can such a route come before one with a longer path? */
bool route_outranks_paths(const struct str_map *options);
/* The place of a route in its service. A variant has that of its route. */
size_t route_number(const struct door_route *service, const struct door_route *r);
