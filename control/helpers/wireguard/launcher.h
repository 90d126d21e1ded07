/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the mode of mesh-shim that confines itself, and then executes wireguard-go. */
#pragma once

#include "dataplane/parts/wireguard/launch.h"

/* Returns only after a failure. */
int wireguard_launcher_main(void);
