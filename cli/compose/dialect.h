/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells a file that only docker compose takes from one that docker stack takes too. Pure. */
#pragma once

#include "cli/compose/value.h"

/* root: as it was written, before any key is checked. */
bool only_compose_takes(const struct cv *root);
