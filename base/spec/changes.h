/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what differs between two specs of a service, in the JSON of the Engine API, as text for people. The daemon
 *        uses it for "service history", meshctl for "stack deploy --dry-run". Pure.
 * Owner: results are new references of the caller.
 */
#pragma once

#include <jansson.h>

/*
 * [{"Field":"TaskTemplate.ContainerSpec.Image","From":"web:1","To":"web:2"}]; "" stands for absent. A variable and a
 * label are fields of their own. A list has one change for each element that comes or goes.
 */
json_t *spec_changes(const json_t *from, const json_t *to);

enum spec_restart {
	SPEC_RESTARTS_NONE,
	SPEC_RESTARTS_MISPLACED, /* only tasks whose node does not fit the new placement */
	SPEC_RESTARTS_ALL,
};
/* Which running tasks the changes between two specs replace. It must agree with orch_task_current in the orchestrator. */
enum spec_restart spec_changes_restart(const json_t *from, const json_t *to);
