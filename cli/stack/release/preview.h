/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: prints what the steps would do, for --dry-run. */
#pragma once

#include "cli/stack/release/steps.h"

/* kept: the old versions that the daemon would not remove; may be NULL. */
[[nodiscard]] int preview_print(struct steps *s, const json_t *kept, struct mesh_err *err);
