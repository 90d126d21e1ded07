/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the parts of mesh.allow.to that name hosts outside the cluster, as "dns:api.pay.example:443". Pure. */
#pragma once

#include "control/model/objects/common.h"

#define MD_HOST_PREFIX "dns:"
#define MD_HOST_SIZE 256

/* Does this part of a label name a host? "dns:53" does not: it is a port of the service dns. */
bool md_is_host_rule(const char *part);
/* Refuses a URL, and a host rule whose prefix has capitals. MESH_E_INVALID: the caller adds the subject. */
[[nodiscard]] int md_host_check_form(const char *part, struct mesh_err *err);
/* Has mesh.allow.to a host rule? */
bool md_has_host_rules(const struct str_map *labels);
/*
 * Writes the name in lower case and without its last dot. text has neither the prefix nor a port, and may begin with
 * "*.". MESH_E_INVALID: err says what is wrong, and the caller adds the subject.
 */
[[nodiscard]] int md_host_parse(const char *text, char name[MD_HOST_SIZE], struct mesh_err *err);
/* Does the name or pattern of a rule include this name or pattern? Both are as md_host_parse writes them. */
bool md_host_matches(const char *rule, const char *name);
