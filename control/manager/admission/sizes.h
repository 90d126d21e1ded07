/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   refuses a service that the leader could not store or send (docs/reference/limits.md). A stored service may stay
 *         beyond a limit, as long as it does not grow.
 * Pure:   no state.
 * Errors: MESH_E_INVALID.
 */
#pragma once

#include "control/manager/store/store.h"

/* The secrets and configs of spec must be resolved. old: the stored spec; NULL for a new service. */
[[nodiscard]] int admission_check_sizes(const struct store *s, const struct md_service_spec *spec,
                                        const struct md_service_spec *old, struct mesh_err *err);
