/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the steps for the secrets and configs of a plan. Their contents never change: new contents create a new version,
 *       "name.2" and so on, and the services that use it are updated to that one.
 */
#pragma once

#include "cli/stack/release/steps.h"

[[nodiscard]] int versions_plan(struct steps *s, struct mesh_err *err);
/* Gives the secrets and configs of a spec their versions, and their ids if they have any yet. key: of the service. */
[[nodiscard]] int versions_resolve(struct steps *s, const char *key, json_t *spec, struct mesh_err *err);
