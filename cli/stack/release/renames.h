/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: refuses a release that seems to rename a service, because its anonymous volumes would not follow the name. */
#pragma once

#include "cli/stack/release/steps.h"

/* All steps of services must be there. */
[[nodiscard]] int renames_check(struct steps *s, struct mesh_err *err);
