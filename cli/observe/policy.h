/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "meshctl policy record", and the rules that it proposes for what was seen. */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"
#include "cli/core/command.h"

extern const struct command policy_record_command;

/* Returns the Calls of an answer of /_mesh/policy/seen. Where it has a host's name, To is "dns:NAME", not "outside". */
json_t *policy_calls_of(const json_t *seen);
/*
 * Appends the commands that give services the labels they lack. Pure. services: of /services. calls: of
 * policy_calls_of. named: only these services; none: all that can have rules. to: mesh.allow.to as well.
 */
void policy_propose(const json_t *services, const json_t *calls, const struct str_list *named, bool to,
                    struct buf *out);
