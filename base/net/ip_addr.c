/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/ip_addr.h"

#include <arpa/inet.h>
#include <stdlib.h>

int ip_addr_parse(const char *text, struct ip_addr *out, unsigned *prefix)
{
	char host[64];
	const char *slash = text ? strchr(text, '/') : NULL;
	size_t n = slash ? (size_t)(slash - text) : (text ? strlen(text) : 0);
	if (!n || n >= sizeof(host))
		return MESH_E_INVALID;
	memcpy(host, text, n);
	host[n] = '\0';
	unsigned bits;
	memset(out, 0, sizeof(*out));
	if (inet_pton(AF_INET, host, out->b + 12) == 1) {
		out->b[10] = out->b[11] = 0xff;
		bits = 32;
	} else if (inet_pton(AF_INET6, host, out->b) == 1) {
		bits = 128;
	} else {
		return MESH_E_INVALID;
	}
	if (slash) {
		char *end;
		unsigned long v = strtoul(slash + 1, &end, 10);
		if (!slash[1] || *end || v > bits)
			return MESH_E_INVALID;
		bits = (unsigned)v;
	}
	if (prefix)
		*prefix = bits;
	return 0;
}

const char *ip_addr_format(const struct ip_addr *ip, char out[IP_ADDR_TEXT_MAX])
{
	if (ip_addr_is_v4(ip))
		inet_ntop(AF_INET, ip->b + 12, out, IP_ADDR_TEXT_MAX);
	else
		inet_ntop(AF_INET6, ip->b, out, IP_ADDR_TEXT_MAX);
	return out;
}

int ip_addr_parse_net6(const char *subnet6, struct ip_addr *net6, unsigned *bits)
{
	unsigned n = 0;
	*net6 = (struct ip_addr){ 0 };
	if (!subnet6 || !*subnet6)
		return 0;
	struct ip_addr ip;
	if (!strchr(subnet6, '/') || ip_addr_parse(subnet6, &ip, &n) || ip_addr_is_v4(&ip) || !n ||
	    n > IP_ADDR_NET6_BITS)
		return MESH_E_INVALID;
	memcpy(net6->b, ip.b, n / 8);
	if (n % 8)
		net6->b[n / 8] = (uint8_t)(ip.b[n / 8] & 0xff00 >> n % 8);
	if (bits)
		*bits = n;
	return ip_addr_is_none(net6) ? MESH_E_INVALID : 0;
}

bool ip_addr_same_prefix(const struct ip_addr *a, const struct ip_addr *b, unsigned bits)
{
	if (memcmp(a->b, b->b, bits / 8) != 0)
		return false;
	return !(bits % 8) || ((a->b[bits / 8] ^ b->b[bits / 8]) & 0xff00 >> bits % 8 & 0xff) == 0;
}

bool ip_addr_in_subnet(const struct ip_addr *ip, const char *subnet)
{
	struct ip_addr base;
	unsigned bits;

	return !ip_addr_parse(subnet, &base, &bits) &&
	       ip_addr_same_prefix(ip, &base, bits + (ip_addr_is_v4(&base) ? 96 : 0));
}

bool ip_addr_is_private(const struct ip_addr *ip)
{
	static const char *const ranges[] = { "10.0.0.0/8",     "100.64.0.0/10", "169.254.0.0/16", "172.16.0.0/12",
		                              "192.168.0.0/16", "fc00::/7",      "fe80::/10" };

	for (size_t i = 0; i < sizeof(ranges) / sizeof(*ranges); i++)
		if (ip_addr_in_subnet(ip, ranges[i]))
			return true;
	return false;
}
