/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the VXLAN device. Its MTU and that of tasks follow the narrowest route to another node. */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part tunnel_part;
