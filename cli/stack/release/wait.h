/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shows how the leader takes the steps of a release. */
#pragma once

#include "cli/stack/release/steps.h"

/*
 * release: as the daemon has admitted it. Returns when all steps have begun, or without detach when the release has ended. A
 * step that cannot begin goes into the list of errors.
 */
[[nodiscard]] int release_wait(struct steps *s, json_t *release, struct mesh_err *err);
