/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps the requests of a route from the paths that other routes of its service protect. A detour is another
 *       letter case of such a path, or a path that strip, rewrite or prefix turn into it. The route's backend tests the
 *       path that the task would get, and options.lua refuses a detour. Pure.
 *
 * The list has the form of choices.h. It has the routes to the same port, in their order. FLAGS is "open", or "protected"
 * if the route has a protection that this one lacks; then the target is the path that tasks get for PREFIX.
 */
#pragma once

#include "control/features/door/haproxy/options.h"

/* Appends the rules, if the route has a detour. They must follow all that change the path. */
void door_detours_plan(const struct door_options_ctx *o, struct buf *out);
