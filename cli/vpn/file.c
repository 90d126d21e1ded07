/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/vpn/file.h"

#include <inttypes.h>

#include "base/core/schema.h"
#include "cli/core/api.h"

/* With WireGuard's headers, a packet still fits into the tunnels between nodes and into mobile networks. */
constexpr int MTU = 1280;
/* A new gateway can call a peer only after a packet of it has arrived. */
constexpr int KEEPALIVE_S = 5;

struct lines {
	struct str_list addresses, allowed;
};

static void add_subnet(struct lines *l, const char *addr, const char *subnet)
{
	strs_addf(&l->addresses, "%s%s", addr, strchr(subnet, '/') ?: "");
	strs_add(&l->allowed, subnet);
}

/* The resolver has only an IPv4 address, which on a network without IPv4 is all that the peer reaches by it. */
static void add_network(struct lines *l, const json_t *n, bool has_resolver)
{
	if (!jb(n, "IPv6Only")) {
		add_subnet(l, js(n, "Address"), js(n, "Subnet"));
	} else if (has_resolver) {
		strs_addf(&l->addresses, "%s/32", js(n, "Address"));
		strs_addf(&l->allowed, "%s/32", js(n, "Gateway"));
	}
	if (*js(n, "Address6"))
		add_subnet(l, js(n, "Address6"), js(n, "Subnet6"));
}

static const json_t *resolver_network(const json_t *networks)
{
	EACH(n, networks)
		if (!jb(n, "IPv6Only"))
			return n;
	return json_array_get(networks, 0);
}

static void put_list(struct buf *out, const char *key, const struct str_list *values)
{
	buf_printf(out, "%s = ", key);
	strs_put(out, values, ", ");
	buf_puts(out, "\n");
}

void peer_file_write(const struct peer_file *f, struct buf *out)
{
	const json_t *networks = jo(f->peer, "Networks"), *resolver = resolver_network(networks);
	struct lines l = { 0 };

	EACH(n, networks)
		add_network(&l, n, n == resolver);

	buf_puts(out, "[Interface]\n");
	if (f->private_key)
		buf_printf(out, "PrivateKey = %s\n", f->private_key);
	else
		buf_printf(out, "# Add the line PrivateKey, for the public key %s\n", js(f->peer, "PublicKey"));
	put_list(out, "Address", &l.addresses);
	buf_printf(out, "%sDNS = %s\n", f->dns ? "" : "# ", js(resolver, "Gateway"));
	buf_printf(out, "MTU = %d\n", MTU);

	buf_printf(out, "\n[Peer]\nPublicKey = %s\n", js(f->vpn, "PublicKey"));
	buf_printf(out, strchr(f->endpoint, ':') ? "Endpoint = [%s]:%" PRId64 "\n" : "Endpoint = %s:%" PRId64 "\n",
	           f->endpoint, ji(f->vpn, "Port"));
	put_list(out, "AllowedIPs", &l.allowed);
	buf_printf(out, "PersistentKeepalive = %d\n", KEEPALIVE_S);
	strs_clear(&l.addresses);
	strs_clear(&l.allowed);
}
