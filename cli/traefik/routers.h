/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: takes Traefik's routers apart into routes, each for one name, one alternative of the rule, and one port. Pure. */
#pragma once

#include "cli/traefik/match.h"
#include "cli/traefik/middlewares.h"

#define TRAEFIK_ROUTES_MAX 8192

struct traefik_route {
	const char *host;
	const struct traefik_match *match;
	const struct traefik_action *action;
	long long priority; /* as Traefik has it */
	const char *fault;  /* why it is left out; or NULL */

	/* For choose.h: */
	struct traefik_route *twin; /* the route that is printed in its place; or NULL */
	bool also_plain;            /* it serves port 80 for a twin */
	bool only_its_port;         /* it must leave requests on the other port to other routes */
	bool ranked;                /* its priority is printed */
};
struct traefik_routes VEC(struct traefik_route);

/* Adds those of all routers, also of other stacks and of files. It stops above TRAEFIK_ROUTES_MAX. */
void traefik_routes_of(const struct traefik_setup *s, struct traefik_routes *out);
/* Why admission would refuse a service with these labels, whatever else the cluster has; or NULL. */
const char *traefik_refusal(struct arena *a, const struct cv *labels);
/* Adds "service NAME: router NAME: text" to a list, if the router is of the stack that is converted. */
void traefik_tell(struct str_list *list, const struct traefik_item *router, const char *text);
