/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds where the data of services is, and which volumes are copied. It reads only the containers and volumes of the
 *        machines, so it serves both directions, and needs no manager. Pure.
 * Owner: results are new references.
 */
#pragma once

#include "cli/adopt/plan/survey.h"

/* [{Node, Slot, Container}]: for each slot of the service the container that runs, or else that ran last. Sorted by slot. */
json_t *data_holders(const json_t *machines, const json_t *spec);
/* Adds the service's anonymous volumes to the plan, with names, and mounts these in spec. Returns their targets. */
json_t *data_name_anonymous(const json_t *machines, json_t *spec, json_t *plan);
/* Adds the named volumes to the plan. It follows data_name_anonymous of all services. */
void data_plan_named(const json_t *machines, const json_t *services, json_t *plan);
/*
 * {Nodes, Local, Loose, Slots} for a plan with all its volumes. Local: the service has data on the disks of Nodes. Loose: only
 * a constraint keeps it there in meshd. Slots: the node of each slot, if volumes are named by slot.
 */
json_t *data_locate(const json_t *machines, const json_t *spec, const json_t *plan);
/* Adds the constraints to spec that keep it on these nodes, and returns those that it did not have. */
json_t *data_pin(const json_t *machines, const json_t *nodes, json_t *spec);
/* Checks the room on each disk. Returns the seconds that the last copy takes on the slowest machine. */
double data_check_room(const json_t *machines, json_t *plan);
