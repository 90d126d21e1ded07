/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what keeps a peer from its networks, as far as the store tells. Pure. */
#pragma once

#include "control/features/vpn/vpn.h"

/* Returns why the peer's file does not fit the grant's network any more, or NULL. The caller frees it. */
char *grant_outdated(const struct store *s, const struct md_grant *g);
