/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the routes as users see them, with what keeps one from answering. It asks about the objects that the nodes get
 *        (door.h).
 * Owner: a list owns everything in it (sch_clear). Its JSON is the answer of GET /_mesh/routes.
 * Pure.
 */
#pragma once

#include "control/features/door/objects.h"

enum route_state {
	ROUTE_SERVING,
	ROUTE_ASLEEP,   /* the next request wakes a service */
	ROUTE_NO_TASKS, /* none serves */
	ROUTE_NO_PORT,  /* tasks serve, but it is not known on which port */
	ROUTE_TAKEN,    /* an older service has the name (control/features/door/routes/clash.h) */
	ROUTE_CLOSED,   /* a secret is missing, or its login service does not answer */
	ROUTE_STATE_MAX
};

struct route_target {
	service_id service;
	char *name;
	uint32_t weight;
	uint32_t tasks;    /* those that get requests */
	uint32_t portless; /* those that serve, and would get requests if their port were known */
	uint32_t port;     /* of the newest task; 0: not known */
	bool sleeps;
	bool by_rule; /* a rule of the split sends clients to it */
};
struct route_certificate {
	int source;        /* enum md_cert_source */
	bool stands_in;    /* it is served until the one that was asked for has come */
	int64_t not_after; /* 0: there is none yet */
	int64_t renew_at;  /* 0: the cluster does not renew it */
	char *error;
};
/* One path of one name. */
struct route_row {
	char *host, *path, *url;
	service_id service;
	char *service_name;
	int tls, protocol;       /* enum door_tls, enum door_protocol */
	int state;               /* enum route_state */
	char *message;           /* with ROUTE_TAKEN: by whom; with ROUTE_CLOSED and ROUTE_NO_PORT: why */
	char *route;             /* the name of a further one */
	char *rules;             /* of door_options_rules */
	struct str_list options; /* the keys of the others */
	SCH_LIST(struct route_target) targets;
	struct route_target *login;            /* the service of auth.forward; NULL: none */
	struct route_certificate *certificate; /* NULL: the route needs none, or the leader has not made one yet */
};
/* A node that does not answer for the names as it should. */
struct route_problem {
	node_id node;
	char *hostname, *text;
};
struct route_list {
	SCH_LIST(struct route_row) routes; /* by host, then by path */
	SCH_LIST(struct route_problem) problems;
};
extern const struct schema route_list_schema;

/* only: the one service to list; NULL: all. */
void route_list_make(const struct store *s, const struct md_service *only, struct route_list *out);
