/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: connects the decisions about TCP shortcuts (offers.h) with the programs and the prober. */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part shortcut_part;
