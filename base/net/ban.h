/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a banned address or range as a value, parsed from and written as text. Pure. */
#pragma once

#include "base/net/ip_addr.h"

#define BANS_MAX 131072

/* An address, or a range of them. */
struct ban {
	struct ip_addr net;
	unsigned bits; /* of 128, also for IPv4 */
};
struct ban_list VEC(struct ban);

/* Reads "192.0.2.7" or "2001:db8::/64". MESH_E_INVALID, also for a range with bits behind its prefix. */
[[nodiscard]] int ban_parse(const char *text, struct ban *out, struct mesh_err *err);
/* The one spelling of a ban; that of a single address has no prefix. */
#define BAN_TEXT_MAX (IP_ADDR_TEXT_MAX + 4)
const char *ban_format(const struct ban *b, char out[BAN_TEXT_MAX]);
