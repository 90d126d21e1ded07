/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: relates the services of a mesh.split. A call to a split is counted for the chosen service where the socket
 *       connects to a task directly, and else for the service that has the label.
 */
#pragma once

#include "control/manager/store/store.h"

struct why_services VEC(const struct md_service *);

/* Adds the services that get a share of the calls to v. */
void why_split_members(const struct store *s, const struct md_service *v, struct why_services *out);
/* Adds the services that get chosen clients of v, whatever the weights are. */
void why_split_rule_targets(const struct store *s, const struct md_service *v, struct why_services *out);
/* Returns the first service whose split gives member a share, or NULL. */
const struct md_service *why_split_of(const struct store *s, const struct md_service *member);
