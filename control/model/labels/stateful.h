/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the label mesh.stateful, with which each slot of a service is a member with a lasting address and name. */
#pragma once

#include "base/core/schema.h"

#define MD_LABEL_STATEFUL "mesh.stateful"
#define MD_LABEL_GROUP "mesh.stateful.group" /* The members of services with the same value stop in turn. */
/* A new member is up when it listens on these ports, instead of those of its predecessor. */
#define MD_LABEL_MEMBER_PORTS "mesh.stateful.ports"

#define MD_MEMBER_PORTS_MAX 16
struct md_member_ports {
	uint16_t v[MD_MEMBER_PORTS_MAX];
	size_t n;
};
/* Parses the value of MD_LABEL_MEMBER_PORTS. Returns false if it is invalid or NULL. */
bool md_member_ports_parse(const char *text, struct md_member_ports *out);

/* The labels are those of a service, or a task's copy of them. */
bool md_is_stateful(const struct str_map *labels);

struct md_task_spec;
/* Returns the template of a task's host name: that of its spec, or the default of members, or "". */
const char *md_hostname_template(const struct md_task_spec *spec, const struct str_map *labels);
