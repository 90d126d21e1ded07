/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/listener.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/core/mem.h"

struct range {
	struct ip_addr ip;
	unsigned bits; /* of all 128 */
};

void listener_format(const struct ip_addr *ip, bool v6only, char out[IP_ADDR_TEXT_MAX])
{
	static const struct ip_addr link_local = { { 0xfe, 0x80 } };
	if (ip_addr_is_none(ip))
		snprintf(out, IP_ADDR_TEXT_MAX, "%s", v6only ? "::/0" : "");
	else if (ip_addr_same_prefix(ip, &link_local, 10)) /* name and time servers have a socket for every link */
		snprintf(out, IP_ADDR_TEXT_MAX, "fe80::/10");
	else
		ip_addr_format(ip, out);
}

static bool range_parse(const char *text, struct range *out)
{
	if (ip_addr_parse(streq(text, DP_ALL_IPV4) ? DP_ALL_IPV4 "/0" : text, &out->ip, &out->bits))
		return false;
	out->bits += strchr(text, ':') ? 0 : 96;
	return true;
}

/* A text that is no range stands for all addresses. */
static bool overlap(const char *a, const char *b)
{
	struct range x, y;
	if (!range_parse(a, &x) || !range_parse(b, &y))
		return true;
	return ip_addr_is_v4(&x.ip) == ip_addr_is_v4(&y.ip) && ip_addr_same_prefix(&x.ip, &y.ip, MIN(x.bits, y.bits));
}

static bool machine_has(const struct str_list *own, const char *address)
{
	for (size_t i = 0; own && i < own->n; i++)
		if (overlap(own->v[i], address))
			return true;
	return !own || overlap("127.0.0.0/8", address) || overlap("::1", address);
}

bool listener_meets(const char *listener, const struct str_list *addresses, const struct str_list *own)
{
	for (size_t i = 0; i < addresses->n; i++) {
		const char *address = addresses->v[i];
		if (streq(listener, address) || (overlap(listener, address) && machine_has(own, address)))
			return true;
	}
	return !addresses->n;
}
