/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the parts of a plan of connections share. Pure. Each function takes the text "what". */
#pragma once

#include "base/core/mem.h"
#include "control/doctor/connections.h"

/* Why a check is skipped. */
#define PLANNER_SLEEPS "a connection would wake a service, or keep it awake"
#define PLANNER_UNSERVED "no task serves it yet"
#define PLANNER_TOO_MANY "there are too many for one run"

struct planner {
	const struct store *s;
	uint64_t turn;
	struct doctor_plan *out;
	struct VEC(const struct md_node *) nodes;
	struct VEC(const struct md_service *) services;
};
struct planner_tasks VEC(const struct md_task *);

/* ---- planner.c ---- */

/* How many of n things are taken; notes if that is not all. */
size_t planner_at_most(struct planner *pl, size_t n, size_t max);
/* Begins the check to which the next attempts belong. v may be NULL. The pointer is valid until the next one. */
struct doctor_check *planner_check(struct planner *pl, const struct md_service *v, char *what);
/* Counts a check in *spent. False: it is skipped, because there are too many. */
bool planner_spend(struct planner *pl, struct doctor_check *c, size_t *spent);
struct doctor_attempt *planner_add(struct planner *pl, int kind, const char *from, const char *to,
                                   struct doctor_order order, char *what);
/* Adds a connection of a task to itself. */
void planner_inside(struct planner *pl, int kind, const struct md_task *t, struct ip_addr ip, uint32_t port);
/* A listener also shows whether the task has that address. */
struct doctor_attempt *planner_listener(struct planner *pl, const struct md_task *t, struct ip_addr ip);
struct doctor_order planner_order_in(const struct md_task *t, int verb, struct ip_addr address, uint32_t port);

/* Can the node open connections? */
bool planner_has_node(const struct md_node *n);
/* The services, beginning with another one at each turn. */
const struct md_service *planner_service(const struct planner *pl, size_t i);
bool planner_may_sleep(const struct md_service *v);
bool planner_is_serving(const struct store *s, const struct md_task *t);
/* Finds up to DOCTOR_CALLED_MAX such tasks. */
void planner_serving(const struct planner *pl, const struct md_service *v, struct planner_tasks *out);
/* "web.1"; for a global service its name. The caller frees. */
char *planner_task_name(const struct md_task *t);

/* ---- plan_ports.c; k is the number of a node ---- */

void planner_ports(struct planner *pl);
void planner_containers(struct planner *pl, size_t k);
void planner_door_port(struct planner *pl, uint16_t port, size_t k);
bool planner_ingress_address(const struct store *s, const struct md_task *t, struct ip_addr *out);

/* ---- plan_tasks.c ---- */

/* Between some tasks of each network; to the tasks of each service. */
void planner_networks(struct planner *pl);
void planner_service_networks(struct planner *pl);
/* To the ports that the plan does not have yet. */
void planner_inner_ports(struct planner *pl);
