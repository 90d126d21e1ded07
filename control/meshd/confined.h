/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lets the daemon's threads start confined processes (base/os/confined.h), and makes an event of each that is lost. */
#pragma once

#include "control/meshd/node/meshd.h"

[[nodiscard]] int confined_open(struct meshd *m, struct mesh_err *err);
void confined_close(void);
