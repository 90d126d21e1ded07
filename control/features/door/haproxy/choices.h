/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the routes of a name on which more than the path decides, as a list in the map of routes. options.lua takes the
 *       first route whose rules hold. A list's key is its digest, so a request never reads parts of two. Pure.
 *
 *   HOST/               choose|HOST|MARK|none
 *   =choice/MARK/N/     route|PREFIX|FLAGS|SERVICE|BACKEND, then KIND|NAME|VALUE for each of its rules; at last "end"
 */
#pragma once

#include "control/features/door/haproxy/want.h"

#define DOOR_CHOOSE "choose|" /* The value of a name that has a list begins with this. */

/* A choice is one path of a route. */
struct door_choice {
	const struct door_route *route;
	const char *path;
	char *target;    /* The form is FLAGS|SERVICE|BACKEND. */
	char *rank;      /* The text comes from route_rank. */
	bool valid;      /* The route has passed door_options_check and door_choices_rules_valid. */
	bool with_hosts; /* The list has a line "name||HOST" for each host of the route. */
};
struct door_choices {
	struct VEC(struct door_choice) all;
};

/* Do the names of this route need a list? */
bool door_choices_needed(const struct door_route *r);
/* Are the further rules of a variant valid? */
bool door_choices_rules_valid(const struct door_route *r);
/* Adds the keys to entries, and frees c. */
void door_choices_put(struct door_choices *c, const char *host, struct map *entries);
/* Sorts the list, and adds only its own keys. */
void door_choices_put_list(struct door_choices *c, struct map *entries, char mark[DOOR_MARK_MAX]);
void door_choices_fini(struct door_choices *c);
