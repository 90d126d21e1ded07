/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the one map in which the proxy looks up routes and rules, by the longest prefix. So a request costs the same
 *       with any number of names, and one commit changes all of them at once. control/features/door/haproxy/config.c has the lookups.
 *       Pure.
 *
 *   key                          value
 *   HOST/PATH/                   FLAGS|HOST|SERVICE|BACKEND
 *   HOST=SCHEME                  BACKEND, if every such request goes there; looked up exactly
 *   HOST:PORT=SCHEME             the same, with the scheme's usual port
 *   =sni/HOST/                   the same if its TLS is passed through, else "ends"
 *   =authority/HOST/             the mark of the authority of its clients; control/features/door/haproxy/handshakes.h
 *   =path/HOST/PATH//            "route", or "above" if only longer paths have routes; for requests.lua
 *   =acme/HOST/                  the account's thumbprint, if the leader names no tokens
 *   =token/TOKEN/                the same for a challenge that it has named
 *   =address/SERVICE/ADDRESS     "yes" or "no": does it answer on this address of the node?
 *   =source/SERVICE/ADDRESS      the same for a client, by mesh.publish.sources
 *   =client/BACKEND/ADDRESS      the same by mesh.allow.from
 *   =wait/BACKEND/               "yes", while its requests wait for a task that starts
 *   =share/SERVICE/NUMBER        BACKEND, for a number below DOOR_SHARES
 *   =range/SERVICE/ADDRESS       RULE|BACKEND; the lowest rule decides, and BACKEND "-" leaves it to the shares
 *   =header/SERVICE/NAME/VALUE/  the same; also =cookie
 *   =choice/...                  control/features/door/haproxy/choices.h and detours.h
 *   =user/USERS/NAME/            known|HASH|USERLIST, for basic authentication; USERS is a mark
 *   =peer/SERVICE/SOURCES/IP/    "yes", if the option sources with that mark admits this peer; looked up exactly
 *   =internal/IP/PORT/           FLAGS|-|SERVICE|BACKEND, for a virtual IP as text; looked up exactly
 *   =caller/NUMBER/              "@NAME" of the service of this node's task whose address ends so, or "@-"
 *   HOST=held                    replaces the value of each of its routes, in a process that lacks a new protection
 *
 * SERVICE is a service's id; for a further route a dot and a number follow, and for an internal one ".i" and perhaps a number.
 * ADDRESS is "8/" or "32/" and hex digits; NUMBER and VALUE are hex digits. A key that ends early stands for all that
 * begin with it. BACKEND is a stem (control/features/door/haproxy/backends.h).
 */
#pragma once

#include "control/features/door/haproxy/want.h"

#define DOOR_SHARES 65536

/* These are the words in FLAGS. None is a part of another. */
#define DOOR_FLAG_REDIRECT "redirect" /* Port 80 sends clients to 443. */
#define DOOR_FLAG_PLAIN "plain"       /* Port 443 does not serve the route. */
#define DOOR_FLAG_PASSED "passed"     /* The route's TLS is passed through. */
#define DOOR_FLAG_PATH "path"         /* Another path of the host may have another route. */
#define DOOR_FLAG_H2C "h2c"
#define DOOR_FLAG_RULES "rules"       /* The route has keys for addresses, clients, a split or a wait. */
#define DOOR_FLAG_AFFINITY "affinity" /* A client keeps its share. */

/* Fills backends, listeners, routes, headers, cookies, clients, passthrough, options, sections, roots, guards and problem, which must be empty. */
void door_routes_plan(struct door_want *w, const struct door_state *s, const struct door_node *node);
/* Does the policy of a backend's service accept the client? */
bool door_routes_accept(const struct door_want *w, const char *backend, const struct ip_addr *client);
/* Returns the backend for calls to that port of a virtual IP, or NULL if it has none. The caller frees the name. */
char *door_routes_internal_backend(const struct door_want *w, const struct ip_addr *vip, unsigned long port);
