/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what systemd passes to a service and wants to hear from it. Under another service manager, or none, all of this does nothing.
 */
#pragma once

#include <limits.h>

#include "base/core/err.h"

/*
 * Takes what was passed, and removes it from the environment: crun would take it for its own. Returns the listening
 * socket of the API and its path, or 0 when there is none. Call once, before other threads run.
 */
[[nodiscard]] int systemd_take(char path[PATH_MAX], struct mesh_err *err);
/* A line of sd_notify(3), such as "READY=1". */
void systemd_tell(const char *state);
