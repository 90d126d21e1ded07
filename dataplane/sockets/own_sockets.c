/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/sockets/own_sockets.h"

#include "dataplane/dp.h"
#include "dataplane/sockets/port_proxy.h"

/* Ours are bound to single addresses. The doctor listens at the resolver's port. */
static bool is_own(const struct sd_sock *s)
{
	static const struct ip_addr resolver = { { [10] = 0xff, 0xff, 127, 0, 0, 11 } },
				    any4 = { { [10] = 0xff, 0xff } };
	if (!memcmp(&s->local, &resolver, sizeof(resolver)))
		return true;
	if (ip_addr_is_none(&s->local) || ip_addr_is_loopback(&s->local) || !memcmp(&s->local, &any4, sizeof(any4)))
		return false;
	return s->port == DP_DNS_PORT || (s->port == PORT_PROXY_PORT && !ip_addr_is_v4(&s->local));
}

int dp_program_listening(int fd, struct sd_socks *out)
{
	size_t n = 0;
	int rc = sd_listening(fd, out);
	for (size_t i = 0; i < out->len; i++)
		if (!is_own(&out->data[i]))
			out->data[n++] = out->data[i];
	out->len = n;
	return rc;
}
