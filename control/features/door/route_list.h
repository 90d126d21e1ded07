/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the routes as users see them, with what keeps one from answering. The list is made from the objects that the
 *        nodes get (objects.h).
 * Owner: a list owns everything in it (sch_clear). Its JSON is the answer of GET /_mesh/routes.
 * Pure.
 */
#pragma once

#include "control/features/door/objects.h"
#include "control/model/routes/certificate.h"

enum route_state : int {
	ROUTE_SERVING,
	ROUTE_ASLEEP,   /* The next request wakes a service. */
	ROUTE_NO_TASKS, /* No task serves. */
	ROUTE_NO_PORT,  /* Tasks serve, but their port is not known. */
	ROUTE_TAKEN,    /* An older service has the name (control/features/door/routes/clash.h). */
	ROUTE_CLOSED,   /* A secret is missing, or the route's login service does not answer. */
	ROUTE_STATE_MAX
};

struct route_target {
	service_id service;
	char *name;
	uint32_t weight;
	uint32_t tasks;    /* This many tasks get requests. */
	uint32_t portless; /* This many tasks serve, and would get requests if their port were known. */
	uint32_t port;     /* The route names this port, or the newest task has it. It is 0 if unknown. */
	bool sleeps;
	bool by_rule; /* A rule of the split sends clients to this service. */
};

struct route_certificate {
	enum md_cert_source source;
	bool stands_in;    /* This certificate is served until the requested one has come. */
	int64_t not_after; /* It is 0 until there is a certificate. */
	int64_t renew_at;  /* It is 0 if the cluster does not renew the certificate. */
	char *error;
};

/* A row describes one path of one name. */
struct route_row {
	char *host, *path, *url;
	service_id service;
	char *service_name;
	enum door_tls tls;
	enum door_protocol protocol;
	enum route_state state;
	char *message;           /* This explains ROUTE_TAKEN, ROUTE_CLOSED and ROUTE_NO_PORT. */
	char *route;             /* This names a further route. It is NULL for the main one. */
	char *rules;             /* This lists what a request must match. It may be NULL. */
	struct str_list options; /* These are the keys of the options that are not rules. */
	SCH_LIST(struct route_target) targets;
	struct route_target *login;            /* This is the service of auth.forward, or NULL. */
	struct route_certificate *certificate; /* It is NULL if the route needs none, or has none yet. */
};

/* A problem says why a node does not answer for the names as it should. */
struct route_problem {
	node_id node;
	char *hostname, *text;
};

struct route_list {
	SCH_LIST(struct route_row) routes; /* The rows are sorted by host, then by path. */
	SCH_LIST(struct route_problem) problems;
};
extern const struct schema route_list_schema;

void route_list_all(const struct store *s, struct route_list *out);
void route_list_of_service(const struct store *s, const struct md_service *svc, struct route_list *out);
