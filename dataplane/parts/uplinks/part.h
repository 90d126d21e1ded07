/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the links by which clients may come in, and attaches the driver to them. */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part uplinks_part;
