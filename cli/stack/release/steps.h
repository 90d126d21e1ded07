/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the steps that lead from what the cluster has to a plan. Finding them changes nothing in the cluster.
 * Errors: a mistake of the plan goes into the list of errors, and the search goes on. Only a failed request ends it.
 */
#pragma once

#include "cli/core/api.h"
#include "cli/stack/release/release.h"

struct steps {
	struct cli *c;
	const struct release_request *r;
	json_t *list;     /* [{"Kind","Name","Action","Key","Spec","After","RegistryAuth"}], as the API takes them */
	json_t *services; /* of the stack, as the API shows them */
	json_t *found;    /* "secrets/NAME", or a path of the API -> the object, or null */
	json_t *versions; /* "secrets/NAME" of the plan -> the name of its version */
	int64_t newest;   /* the number of the release before this one */
	bool of_meshd;    /* the daemon has our routes */
	struct str_list errors, warnings;
};
struct steps steps_new(struct cli *c, const struct release_request *r);
void steps_fini(struct steps *s);

/* kind: "service", "network", "secret", "config". action: "create", "update", "remove", "keep". Returns the step, borrowed. */
json_t *steps_add(struct steps *s, const char *kind, const char *name, const char *action, const char *key);
/* Finds by Kind and Name; NULL: the list has none. */
json_t *step_named(const json_t *list, const char *kind, const char *name);
/* kind may be NULL. */
bool step_is(const json_t *step, const char *kind, const char *action);
/* Adds an error, with the place of the object in its file: "stack.yml:12: services.web: ...". */
void steps_refuse(struct steps *s, const char *kind, const char *key, const char *fmt, ...) MESH_PRINTF(4, 5);
/* The same for an error of the daemon about a step. */
void steps_refused(struct steps *s, const json_t *step, const char *refusal);
/* Prints "Creating service shop_web" and the like. */
void step_print(const struct steps *s, const json_t *step);
/* *out borrows the object with exactly this name or id, or is NULL. */
[[nodiscard]] int steps_look_up(struct steps *s, const char *kind, const char *name, const json_t **out,
                                struct mesh_err *err);
/* A copy of the service's spec with the replicas that were asked for, and not those of the autoscaler. */
json_t *stored_spec(const json_t *service);
