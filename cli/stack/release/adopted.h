/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps over a deploy what `swarm adopt` has added to a service, and its stack file therefore lacks. Pure. */
#pragma once

#include <jansson.h>

/* Its value is JSON: {Mounts: [target], Ports: [port], Constraints: [text], Renamed: [{From, To}]}. */
#define ADOPTED_LABEL "adopted-from-swarm"

/* Adds to spec what the label of running names, if running still has it and spec does not decide it. */
void adopted_keep(json_t *spec, const json_t *running);
