/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the kept releases of a stack, and how they compare with what runs. Pure.
 * Owner: lists borrow from the store; the caller frees the list itself.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/stacks/release.h"

#define RELEASES_KEPT 10
#define STACK_VERSION_LEN 16

struct releases VEC(const struct md_release *);
/* Lists the releases of the stack, oldest first. */
void releases_of(const struct store *s, const char *stack, struct releases *out);
/* These two return NULL if the store keeps no such release. */
const struct md_release *release_newest(const struct store *s, const char *stack);
const struct md_release *release_find(const struct store *s, const char *stack, uint64_t number);
/* Returns the release whose warnings count as known, or NULL. For an administrator it is none that a key has made. */
const struct md_release *release_last_warned(const struct store *s, const char *stack, bool limited);
/* Returns an empty plan if the store has none for the release. */
const struct md_release_plan *release_plan(const struct store *s, const struct md_release *r);

/* A one-off has the label of its stack, but is in no release. */
bool stack_has(const char *stack, const struct md_service *svc);
/* Returns NULL if the service does not exist, or belongs to another stack. */
const struct md_service *stack_service(const struct store *s, const char *stack, const char *name);
/* The version changes with each release, and with each change of a spec of the stack's services. */
void stack_version(const struct store *s, const char *stack, char out[STACK_VERSION_LEN + 1]);
/* Adds the names of the services that are not as the plan has them. */
void stack_drift(const struct store *s, const char *stack, const struct md_release_plan *plan, struct str_list *out);

bool spec_is_job(const struct md_service_spec *spec);
/* Returns true for a job without a schedule. */
bool spec_runs_once(const struct md_service_spec *spec);

/* Adds a copy of the spec that has names for ids, so that it also fits objects that were created again. */
struct md_planned_service *plan_add(struct md_release_plan *plan, const struct store *s,
                                    const struct md_service_spec *spec);
/* Adds the stack's services that the plan lacks, as they run. */
void plan_add_others(struct md_release_plan *plan, const struct store *s, const char *stack);
/* These two ignore registry credentials. The spec must be in the form that plan_add gives it. */
bool plan_has(const struct md_release_plan *plan, const struct md_service_spec *spec);
bool plan_same(const struct md_release_plan *a, const struct md_release_plan *b);
/* Returns true if the plans differ in numbers of replicas, and in nothing else. */
bool plan_only_scales(const struct md_release_plan *from, const struct md_release_plan *to);

/* Makes room for `coming` releases that are not minor. Minor ones are counted apart. The release `way_back` stays. */
void releases_trim(struct store_tx *tx, const char *stack, size_t coming, uint64_t way_back);
void releases_forget(struct store_tx *tx, const char *stack);
/* Forgets the stacks of which no object is left, as after "docker stack rm". */
void releases_sweep(struct store_tx *tx);
/* Returns true if a service of the plan names this secret or config. plan may be NULL. */
bool plan_names(const struct md_release_plan *plan, enum store_kind k, const char *name);
/* Returns true if a service, a release that tx keeps, or the plan `next` names this secret or config. */
bool releases_need(const struct store_tx *tx, const struct md_release_plan *next, enum store_kind k, const char *name);
