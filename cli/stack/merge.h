/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  applies an edit of a stack's files to the services that run: a three-way merge of plans (compose.h). Where the
 *        plans of the opened and the edited files agree, a service stays as it runs. Pure.
 * Owner: arguments are borrowed. Results are new.
 */
#pragma once

#include <jansson.h>

/* Makes {name: spec} from the API's lists. Networks are named as in a plan. */
json_t *merge_specs(const json_t *services, const json_t *networks);
/* The plan to deploy. Without opened, the services become as edited says, and keep only their digests. */
json_t *merge_plan(const json_t *opened, const json_t *edited, const json_t *specs);
/* How the services differ from a plan: [{"Name","State","Changes"}]. State: "changed", "added" or "missing". */
json_t *merge_differences(const json_t *plan, const json_t *specs);

/* Is image the named one, with or without a digest? */
bool merge_is_pinned(const char *image, const char *named);
