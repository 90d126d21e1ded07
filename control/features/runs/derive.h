/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   makes the spec of a one-off from its stored origin. A client chooses only what it could also give to "exec".
 * Pure.
 * Errors: MESH_E_INVALID for any other field, MESH_E_UNSUPPORTED while managers or the data's node have an older version.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/service.h"

/* asked may have Command, Args, Env, User, Dir, TTY and OpenStdin. out is zeroed, and needs sch_clear also after an error. */
[[nodiscard]] int run_derive(const struct store *s, const struct md_service *origin,
                             const struct md_container_spec *asked, const char *id, struct md_service_spec *out,
                             struct mesh_err *err);
