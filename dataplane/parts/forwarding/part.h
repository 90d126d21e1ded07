/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the kernel's forwarding on, and limited to containers (forwarding.h). */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part forwarding_part;
