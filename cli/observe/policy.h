/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "meshctl policy record", and the rules that it proposes for what was seen. */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"
#include "cli/core/command.h"

extern const struct command policy_record_command;

/*
 * Appends the commands that give services the labels they lack. Pure. services: of /services. calls: of
 * /_mesh/policy/seen. named: only these services; none: all that can have rules. to: mesh.allow.to as well.
 */
void policy_propose(const json_t *services, const json_t *calls, const struct str_list *named, bool to,
                    struct buf *out);
