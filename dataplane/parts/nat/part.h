/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds and keeps the paths to nodes behind NAT (nat.h). */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part nat_part;
