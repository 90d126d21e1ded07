/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   decides whether a service is created or changed as a request asks, and what follows from it: versions, the
 *         previous spec, a job's next run, the number of tasks. The API's handlers only translate.
 * Pure:   (store, request) -> changes in a transaction. What depends on the machine comes through struct admission.
 * Errors: have the engine's texts. After one, the caller drops the transaction.
 */
#pragma once

#include "control/model/calendar/zone.h"
#include "control/manager/store/store.h"

struct stack_limit;

struct admission {
	const struct store *store;
	struct store_tx *tx;
	struct str_list *warnings;
	int (*load_zone)(const char *name, struct zone **out, struct mesh_err *err);
	/* Is the port free on every node, at host_ip if it has one? NULL: nodes are not asked. */
	int (*check_published)(void *arg, const struct md_port *p, struct mesh_err *err);
	void *arg;
	bool by_update; /* the request says whose registry credentials count, as service update does and service scale does not */
	bool by_release; /* a step of a release makes the change, and no client */
	bool rolls_back; /* The service returns to a spec that it has had. */
	bool from_file;  /* The client has made the spec, and has not read it. Admission sets this itself. */
	const struct stack_limit *limit; /* stack_limits.h; NULL: an administrator asks */
	const char *user;                /* for the service's history; may be NULL */
};

/* A spec without a name gets a random one. id: of the new service. */
[[nodiscard]] int admission_create_service(const struct admission *a, const struct md_service_spec *spec,
                                           struct mesh_rng *rng, char id[MESH_ID_LEN + 1], struct mesh_err *err);
/* previous_auth: registry credentials that spec omits are those of the previous spec, not of the present one. */
[[nodiscard]] int admission_update_service(const struct admission *a, const struct md_service *old,
                                           const struct md_service_spec *spec, bool previous_auth,
                                           struct mesh_err *err);
[[nodiscard]] int admission_rollback_service(const struct admission *a, const struct md_service *old,
                                             struct mesh_err *err);
/* number: of a spec in the service's history (control/model/stacks/history.h). If that spec is in force, nothing changes. */
[[nodiscard]] int admission_rollback_service_to(const struct admission *a, const struct md_service *old,
                                                uint64_t number, struct mesh_err *err);
/* Adds the errors of all checks that do not depend on each other. old: NULL for a new service. */
void admission_list_errors(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                           struct str_list *all);
/* The features' part of the checks above. old: NULL for a new service. */
[[nodiscard]] int admission_check_features(const struct admission *a, const struct md_service_spec *spec,
                                           const struct md_service *old, struct mesh_err *err);
/* The part of a rollback that checks nothing: exchanges spec and previous_spec, which must exist. */
void admission_swap_specs(struct md_service *s);
