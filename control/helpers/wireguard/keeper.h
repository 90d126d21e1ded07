/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the mode of mesh-shim that keeps the network namespace of the VPN's gateway. */
#pragma once

#include "dataplane/parts/gateway/launch.h"

int keeper_main(void);
