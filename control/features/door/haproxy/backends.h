/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: which tasks of a service get the proxy's requests. The choice is that of the data plane for published ports
 *       (dataplane/plan/services.c). Pure.
 */
#pragma once

#include "control/features/door/haproxy/want.h"

/* Fitness says how well a service can answer. A split leaves out the services that are less fit than the best. */
enum door_fitness {
	DOOR_UNFIT,       /* The service has no task. */
	DOOR_STARTING,    /* No task serves, and requests wait for one that starts. */
	DOOR_LAST_RESORT, /* The tasks drain or are ejected, or their nodes are silent. */
	DOOR_FIT,         /* A task serves, or a request wakes one. */
};

/*
 * Adds the backends of one target of a route, whose service must be a valid id. stem gets their name without ".http",
 * ".h2c" or ".tls". rules has the lines for the route's options, and may be NULL.
 */
enum door_fitness door_backends_add(struct door_want *w, const struct door_state *s, const struct door_node *node,
                                    const struct door_route *r, const struct door_target *t, const char *rules,
                                    char stem[DOOR_NAME_MAX]);
/* Do all tasks of the route get HTTP/2? Then it has no backend ".http". */
bool door_route_is_h2c(const struct door_route *r);
/* Does the task run on this node? */
bool door_endpoint_is_local(const struct dp_endpoint *e, const struct door_node *node);

/* Gives a server its name, address, port and id. Returns false if the address or the port is not valid. */
bool door_server_set_address(const char *task, const char *addr, uint32_t port, struct door_server *out);
/* Appends a mark to the server's name, which tells it from one at the same address with another protocol or TLS. */
void door_server_mark(struct door_server *s);
uint32_t door_server_weight(const struct door_backend *b, const struct door_server *s);
/* Takes the words, which may be NULL, and returns a copy that lasts as long as w's backends. */
const char *door_tls_words_keep(struct door_want *w, char *words);
void door_backends_fini(struct map *backends);
