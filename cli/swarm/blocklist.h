/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads lists of addresses in the forms of public block lists (docs/operations/bans.md). Pure. */
#pragma once

#include "base/net/ban.h"

/* Lists that were joined repeat addresses, so this is more than a cluster holds. */
#define BLOCKLIST_MAX (4 * BANS_MAX)

/* Appends the bans of a list. MESH_E_INVALID names the first line that is not understood whole; MESH_E_EXHAUSTED. */
[[nodiscard]] int blocklist_parse(const char *text, size_t n, struct ban_list *out, struct mesh_err *err);
