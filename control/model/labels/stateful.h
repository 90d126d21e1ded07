/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the label mesh.stateful, with which each slot of a service is a member with a lasting address and name. */
#pragma once

#include "base/core/schema.h"

#define MD_LABEL_STATEFUL "mesh.stateful"
#define MD_LABEL_GROUP "mesh.stateful.group" /* The members of services with the same value stop in turn. */

/* The labels are those of a service, or a task's copy of them. */
bool md_is_stateful(const struct str_map *labels);

struct md_task_spec;
/* Returns the template of a task's host name: that of its spec, or the default of members, or "". */
const char *md_hostname_template(const struct md_task_spec *spec, const struct str_map *labels);
