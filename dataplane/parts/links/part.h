/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the links, routes and sysctls that meshd has set (docs/reference/host.md) as they are. */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part links_part;
