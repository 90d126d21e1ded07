/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the labels mesh.allow.* as the rules that nodes get (dataplane/state/policy.h). Pure. */
#pragma once

#include "control/manager/dispatcher/world.h"
#include "control/model/labels/labels.h"

uint32_t policy_flags_of(const struct str_map *labels); /* enum dp_policy */
/* Adds the rules that follow from one part of a label of svc to o. A service that does not exist gives none. */
void policy_put_rules(const struct store *s, const struct md_service *svc, bool to, const struct md_policy_rule *a,
                      struct dp_service *o);

struct md_peer;
/* A peer has no labels. So on a closed network a server accepts the services that name it in mesh.allow.to. */
void policy_put_callers(const struct store *s, const struct md_peer *p, const struct md_network *net,
                        struct dp_service *o);
