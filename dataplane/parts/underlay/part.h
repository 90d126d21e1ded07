/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the address of this machine at which tunnels end. */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part underlay_part;
