/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a look at the rules of iptables-legacy, which are in no nftables ruleset. Needs CAP_NET_ADMIN; blocks shortly. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Has the chain FORWARD of this namespace the policy DROP, and no rule that accepts what carries this mark? */
bool legacy_drops(uint32_t mark);
/*
 * The same for a copy of the table's entries, which is not trusted. first: offset of the chain's first rule; last: of
 * its policy. Pure.
 */
bool legacy_decode(const void *entries, size_t n, size_t first, size_t last, uint32_t mark);
