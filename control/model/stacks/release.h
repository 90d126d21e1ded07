/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a release is one deploy of a stack. Its plan has the same id and never changes, so the progress of a release does not
 *       write the files again.
 */
#pragma once

#include "control/model/objects/service.h"

enum md_release_state : int {
	MD_RELEASE_RUNNING,
	MD_RELEASE_COMPLETED,
	MD_RELEASE_FAILED,
	MD_RELEASE_SUPERSEDED,
	MD_RELEASE_STATE_MAX
};
enum md_step_action : int { MD_ACTION_KEEP, MD_ACTION_CREATE, MD_ACTION_UPDATE, MD_ACTION_REMOVE, MD_ACTION_MAX };
enum md_step_state : int {
	MD_STEP_WAITING,
	MD_STEP_RUNNING,
	MD_STEP_COMPLETED,
	MD_STEP_FAILED,
	MD_STEP_SKIPPED,
	MD_STEP_STATE_MAX
};
enum md_condition : int { MD_CONDITION_STARTED, MD_CONDITION_HEALTHY, MD_CONDITION_COMPLETED, MD_CONDITION_MAX };
extern const struct sch_enum md_release_state_names, md_step_action_names, md_step_state_names, md_condition_names;

struct md_dependency {
	char *service;
	enum md_condition condition;
	bool required;
};
/* What a release does to one service. */
struct md_release_step {
	char *name;
	enum md_step_action action;
	enum md_step_state state;
	char *message;                        /* what holds it up, or why it has failed */
	SCH_LIST(struct md_dependency) after; /* those that it still waits for */
	struct str_list passed_over;          /* dependencies without which it went on */
	service_id service;
	int64_t started_at;
	uint64_t spec_version; /* that it gave the service, or MD_STEP_OVERTAKEN */
};
#define MD_STEP_OVERTAKEN UINT64_MAX /* another client has sent the service a spec since the release began */
struct md_release {
	struct md_meta meta;
	char *name; /* "shop/3": the store refuses the second of two deploys that take one number */
	char *stack;
	uint64_t number;
	char *author, *commit;
	uint64_t rollback_of; /* a number, or 0 */
	char *images_from;    /* the stack whose images it has taken, or NULL */
	bool own_builds;      /* its client gives builds names of the stack's own, and not those of the file */
	enum md_release_state state;
	char *message;
	int64_t ended_at;
	int64_t timeout; /* how long it waits without progress; 0: the defaults */
	bool limited;    /* A stack's key or a push has made it, so its later steps have their limits too. */
	bool has_source;
	bool only_scales;
	bool unchanged; /* it has only another commit, other files or other credentials than the one before */
	SCH_LIST(struct md_release_step) steps;
	struct str_list warned; /* These are the keys of the warnings that its files had (base/spec/warning_keys.h). */
};

struct md_planned_service {
	struct md_service_spec spec; /* it refers to networks, secrets and configs by their names */
	SCH_LIST(struct md_dependency) after;
};
/* All services of the stack, as the release leaves them. */
struct md_release_plan {
	struct md_meta meta;
	SCH_LIST(struct md_planned_service) services;
	struct str_list networks; /* JSON: the requests that create them */
	char *source;             /* JSON: the files and variables, as meshctl sent them; may be NULL */
};
extern const struct schema md_dependency_schema, md_release_schema, md_release_plan_schema;

/* Such releases do not push others out of the history. */
static inline bool md_release_is_minor(const struct md_release *r)
{
	return r->only_scales || r->unchanged;
}

/* Has another client updated one of its services before it completed? */
bool md_release_is_overtaken(const struct md_release *r);

/* Both return NULL for a service that is not there. */
struct md_release_step *md_release_step(const struct md_release *r, const char *service);
struct md_planned_service *md_planned_service(const struct md_release_plan *p, const char *service);
