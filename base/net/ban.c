/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/ban.h"

#include <stdio.h>

#define V4_BITS 96 /* of the prefix of ::ffff:a.b.c.d */

static struct ip_addr masked(const struct ip_addr *ip, unsigned bits)
{
	struct ip_addr out = *ip;
	for (unsigned i = bits; i < 128; i++)
		out.b[i / 8] &= (uint8_t)~(0x80u >> i % 8);
	return out;
}

int ban_parse(const char *text, struct ban *out, struct mesh_err *err)
{
	static const struct ip_addr any4 = { .b = { [10] = 0xff, 0xff } };
	char meant[BAN_TEXT_MAX];
	if (ip_addr_parse(text, &out->net, &out->bits))
		return mesh_fail(err, MESH_E_INVALID, "\"%.60s\" is no address or range, as 192.0.2.7 or 2001:db8::/64",
		                 text ? text : "");
	out->bits += strchr(text, ':') ? 0 : V4_BITS;
	if (out->bits < V4_BITS && ip_addr_same_prefix(&out->net, &any4, out->bits))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s includes all IPv4 addresses; the public ones of IPv6 are 2000::/3", text);
	struct ban whole = { masked(&out->net, out->bits), out->bits };
	if (memcmp(&whole.net, &out->net, sizeof(whole.net)) != 0)
		return mesh_fail(err, MESH_E_INVALID, "%s has bits behind its prefix; the range is %s", text,
		                 ban_format(&whole, meant));
	return 0;
}

const char *ban_format(const struct ban *b, char out[BAN_TEXT_MAX])
{
	size_t n = strlen(ip_addr_format(&b->net, out));
	if (b->bits < 128)
		snprintf(out + n, BAN_TEXT_MAX - n, "/%u", b->bits - (ip_addr_is_v4(&b->net) ? V4_BITS : 0));
	return out;
}
