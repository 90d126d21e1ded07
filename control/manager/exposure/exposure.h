/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  who may reach each route and service, as a function of the store. openings.h compares two results. Pure.
 * Owner: exposure_fini frees all that an exposure has. It borrows the services from the store.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/labels/labels.h"

/* One of those whom a guard lets pass. */
struct admitted {
	char *who;     /* a range of addresses, a service, "@STACK", or any value of an option */
	char *stack;   /* "@STACK" of that service; may be NULL */
	uint32_t port; /* 0: all */
};

/* A label that keeps out all whom it does not name. */
struct guard {
	char *name;         /* "auth.basic", "mesh.allow.from" */
	const char *hidden; /* "user": its entries come from a secret, so messages only count them. Else NULL */
	bool by_address;    /* with "::/0" it keeps nobody out */
	SCH_LIST(struct admitted) admits;
};

#define WAY_PORT "port " /* The key of a published port begins with this. */

/* A published port, a network, one path of a route, or a service's way out. A client must pass all its guards. */
struct way {
	const struct md_service *service; /* whose tasks it leads to */
	SCH_LIST(struct guard) guards;

	/* All but routes have these. */
	char *key;   /* is the same for ways of a service that lead to the same thing */
	char *place; /* for people: "the published port 8080/tcp" */

	/* Only routes have these. */
	struct str_list hosts;
	char *path;
	struct str_list rules; /* "KEY=VALUE" */
	char *rank;            /* of the routes of a name that match a request, the lowest one gets it */
	char *rewrites;        /* the options that change the path on its way to the tasks; NULL: none */
	uint32_t port;         /* of the tasks; 0: that of the main route */
};

struct exposure {
	SCH_LIST(struct way) ways;
};

/* Adds the ways that a service makes: to its own tasks, and to those of its split. */
void exposure_add(const struct store *s, const struct md_service *svc, struct exposure *out);
void exposure_fini(struct exposure *e);
#define CLEAN_EXPOSURE __attribute__((cleanup(exposure_fini)))

/* The rest is for the features that add ways. */

struct exposed VEC(const struct md_service *);
/* Appends the services whose tasks get the clients of svc: itself, and those of its split. */
void exposure_targets(const struct store *s, const struct md_service *svc, const struct md_labels *labels,
                      struct exposed *out);
/* The result is valid until the way gets another guard. */
struct guard *way_guard(struct way *w, const char *name);
void guard_admit(struct guard *g, const char *who);
/* Adds a guard by addresses, unless the list is empty. */
void way_guard_ranges(struct way *w, const char *name, const struct str_list *ranges);
/* Adds what the policy of the way's service demands of clients from outside. port: of its tasks; 0: not known. */
void way_guard_clients(struct way *w, uint32_t port);
