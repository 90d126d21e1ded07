/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides what an adoption, or its way back, does. Pure. A plan has:
 *          Errors, Notes   lines for people. A plan with an error is not carried out.
 *          Services        [{Name, Spec, First, Running, Nodes, Local, Slots, AwaySeconds}]. A service is created as First,
 *                          and gets Spec when Running tasks run. Specs name networks, secrets and configs without ids.
 *          Volumes         [{Node, Name, From, Path, Copy, Anonymous, Create, Bytes, Files, Changed}]
 *          Images          [{Node, ID, Name, Tag, Bytes}]. A name with a digest is pulled, any other is copied.
 *          Networks, Secrets, Configs, Init     bodies of requests
 *          Setup           [{Kind, Name, Nodes, Carried, Text}]: settings, rules, mounts and disks around Docker
 *          Ports           [{Port, Of, FromHere, FromNodes}] and ChangedPorts are added once the ports are probed (probes.h)
 * Owner: results are new references.
 */
#pragma once

#include "cli/adopt/plan/survey.h"

json_t *adopt_plan(const json_t *survey);
/* before: the survey of the swarm. now: that of meshd, or NULL if the data has not left Docker. */
json_t *adopt_plan_back(const json_t *before, const json_t *now);
/* The name of something that the later plan needs and the earlier one has not prepared, or NULL. Borrowed. */
const char *adopt_plan_differs(const json_t *earlier, const json_t *later);

void adopt_plan_format(const json_t *plan, struct buf *out);
/* The plan for scripts. It has no specs and no options of volumes, which may hold passwords. */
json_t *adopt_plan_summary(const json_t *plan);
