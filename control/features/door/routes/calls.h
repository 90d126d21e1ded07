/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the table of the ports at which proxies call the tasks of one service, whichever service's label names them.
 * Owner: the entries borrow from the store and from the labels. Free the table with vec_fini.
 * Pure.
 */
#pragma once

#include "control/manager/store/store.h"

enum route_call_kind {
	ROUTE_CALL_MAIN,     /* The service's main route names the port. */
	ROUTE_CALL_FURTHER,  /* A further route of the service names it. */
	ROUTE_CALL_INTERNAL, /* The service's mesh.http.internal names it. */
	ROUTE_CALL_SPLIT,    /* A further route of a service that splits to this one names it. */
	ROUTE_CALL_LOGIN,    /* The option auth.forward of any service names it. */
	ROUTE_CALL_POD,      /* The port is called for another service of the pod. */
};

struct route_call {
	enum route_call_kind kind;
	const struct md_service *by;
	const char *label; /* This label of the service "by" names the port. */
	uint32_t port;     /* The port is 0 if it is guessed. */
};
struct route_calls VEC(struct route_call);

/*
 * Fills the table for a task that keeps to these labels of its service. If the service is behind the door, the first
 * entry is that of the main route.
 */
void route_calls_of(const struct store *s, const struct md_service *svc, const struct str_map *labels,
                    struct route_calls *out);
/* Returns the entry that forbids the main route to guess this port, or NULL. */
const struct route_call *route_calls_claim(const struct route_calls *calls, uint32_t port);

/* Can the labels of svc put entries into the tables of other services? svc may be NULL. */
bool route_calls_others(const struct md_service *svc);
