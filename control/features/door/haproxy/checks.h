/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  has HAProxy try the handshakes that an update waits for, with the tasks of this node, and reads the results. They
 *        are health checks in two backends that no request reaches, so the verdict is that of the proxy's own TLS. Pure.
 * Rules: a task has a server for each name of its route. One that passes suffices, since other names may only redirect.
 */
#pragma once

#include "control/features/door/haproxy/have.h"

/* The names are as long as those of services' backends, so the plan treats their servers alike. */
#define DOOR_CHECK_BACKEND "check-0000000000000000000.tls"
#define DOOR_CHECK_H2_BACKEND "check-0000000000000000000.h2"
#define DOOR_ASK_CHECKS "show servers state " DOOR_CHECK_BACKEND
#define DOOR_ASK_CHECKS_H2 "show servers state " DOOR_CHECK_H2_BACKEND

static inline bool door_mode_is_check(enum door_mode mode)
{
	return mode == DOOR_MODE_CHECK || mode == DOOR_MODE_CHECK_H2;
}

/* Adds the servers for r->checks. A route that may have some adds the backend, so that an update needs no reload. */
void door_checks_add(struct door_want *w, const struct door_state *s, const struct door_node *node,
                     const struct door_route *r);
/* Does this backend have a server to check? */
bool door_checks_pending(const struct door_want *w, const char *backend);
/* Calls passed for each wanted server whose check has succeeded, by the answer to one of the questions above. */
void door_checks_parse(const struct door_want *w, const char *answer, size_t n,
                       void (*passed)(void *arg, const char *task, uint32_t port), void *arg);
