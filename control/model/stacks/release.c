/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/stacks/release.h"

#include "base/core/mem.h"

static const char *const states[MD_RELEASE_STATE_MAX] = { "running", "completed", "failed", "superseded" };
static const char *const actions[MD_ACTION_MAX] = { "keep", "create", "update", "remove" };
static const char *const step_states[MD_STEP_STATE_MAX] = { "waiting", "running", "completed", "failed", "skipped" };
static const char *const conditions[MD_CONDITION_MAX] = { "service_started", "service_healthy",
	                                                  "service_completed_successfully" };
const struct sch_enum md_release_state_names = { states, ARRAY_SIZE(states) };
const struct sch_enum md_step_action_names = { actions, ARRAY_SIZE(actions) };
const struct sch_enum md_step_state_names = { step_states, ARRAY_SIZE(step_states) };
const struct sch_enum md_condition_names = { conditions, ARRAY_SIZE(conditions) };

#define T md_dependency
SCHEMA(SF(1, STR, "Service", service, SCH_ALWAYS),
       SF_ENUM(2, "Condition", condition, &md_condition_names, SCH_ALWAYS),
       SF(3, BOOL, "Required", required, SCH_ALWAYS));
#undef T

#define T md_release_step
static SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
                 SF_ENUM(2, "Action", action, &md_step_action_names, SCH_ALWAYS),
                 SF_ENUM(3, "State", state, &md_step_state_names, SCH_ALWAYS),
                 SF(4, STR, "Message", message, SCH_ALWAYS),
                 SF_LIST(5, "After", after, md_dependency, 0),
                 SF(6, STRS, "PassedOver", passed_over, 0),
                 SF(7, ID, "ID", service, 0),
                 SF(8, TIME, "StartedAt", started_at, 0),
                 SF(9, U64, "spec_version", spec_version, SCH_INTERNAL));
#undef T

#define T md_release
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "name", name, SCH_INTERNAL),
       SF(3, STR, "Stack", stack, SCH_ALWAYS),
       SF(4, U64, "Number", number, SCH_ALWAYS),
       SF(5, STR, "Author", author, SCH_ALWAYS),
       SF(6, STR, "Commit", commit, SCH_ALWAYS),
       SF(7, U64, "RollbackOf", rollback_of, SCH_ALWAYS),
       SF_ENUM(8, "State", state, &md_release_state_names, SCH_ALWAYS),
       SF(9, STR, "Message", message, SCH_ALWAYS),
       SF(10, TIME, "EndedAt", ended_at, 0),
       SF(11, I64, "Timeout", timeout, 0),
       SF(12, BOOL, "HasSource", has_source, SCH_ALWAYS),
       SF(13, BOOL, "OnlyScales", only_scales, 0),
       SF(15, BOOL, "Unchanged", unchanged, 0),
       SF(16, STR, "ImagesFrom", images_from, SCH_SINCE(25)),
       SF(17, BOOL, "OwnBuilds", own_builds, SCH_SINCE(25)),
       SF(40, STRS, "warned", warned, SCH_INTERNAL | SCH_SINCE(25)),
       SF(30, BOOL, "Limited", limited, SCH_SINCE(25)),
       SF_LIST(14, "Services", steps, md_release_step, SCH_ALWAYS));
#undef T

#define T md_planned_service
static SCHEMA(SF_OBJ(1, "Spec", spec, md_service_spec, SCH_ALWAYS),
                 SF_LIST(2, "After", after, md_dependency, SCH_ALWAYS));
#undef T

#define T md_release_plan
SCHEMA(SF_OBJ(1, "meta", meta, md_meta, SCH_INTERNAL),
       SF_LIST(2, "Services", services, md_planned_service, SCH_ALWAYS),
       SF(3, STRS, "networks", networks, SCH_INTERNAL),
       SF(4, STR, "source", source, SCH_INTERNAL));
#undef T

bool md_release_is_overtaken(const struct md_release *r)
{
	for (size_t i = 0; i < r->steps.n; i++)
		if (r->steps.v[i].spec_version == MD_STEP_OVERTAKEN)
			return true;
	return false;
}

struct md_release_step *md_release_step(const struct md_release *r, const char *service)
{
	for (size_t i = 0; i < r->steps.n; i++)
		if (streq(r->steps.v[i].name, service))
			return &r->steps.v[i];
	return NULL;
}

struct md_planned_service *md_planned_service(const struct md_release_plan *p, const char *service)
{
	for (size_t i = 0; i < p->services.n; i++)
		if (streq(p->services.v[i].spec.name, service))
			return &p->services.v[i];
	return NULL;
}
