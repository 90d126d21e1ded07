/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/internal.h"

static_assert(DP_PROXIED_PORTS == DOOR_INTERNAL_PORTS_MAX, "the data plane takes all ports of the label");

bool door_listeners_add(struct door_want *w, const struct door_route *r, bool ipv6)
{
	if (!r->port || r->port > UINT16_MAX)
		return false;

	size_t before = w->listeners.len;
	for (size_t i = 0; i < r->addresses.n; i++) {
		struct door_listener l = { .port = (uint16_t)r->port };
		if (!r->addresses.v[i] || ip_addr_parse(r->addresses.v[i], &l.ip, NULL))
			continue;

		bool supported = ipv6 || ip_addr_is_v4(&l.ip);
		if (supported && !ip_addr_is_loopback(&l.ip))
			vec_push(&w->listeners, l);
	}
	return w->listeners.len > before;
}

/* Returns the last entry for a virtual IP, or NULL. */
static struct dp_proxied *find_vip(const struct dp_proxied_list *all, const struct ip_addr *vip)
{
	for (size_t i = all->len; i-- > 0;)
		if (memcmp(&all->data[i].vip, vip, sizeof(*vip)) == 0)
			return &all->data[i];
	return NULL;
}

static bool has_port(const struct dp_proxied *p, uint16_t port)
{
	for (size_t i = 0; i < DP_PROXIED_PORTS; i++)
		if (p->ports[i] == port)
			return true;
	return false;
}

/* Does nothing if the entry is full. */
static void add_port(struct dp_proxied *p, uint16_t port)
{
	for (size_t i = 0; i < DP_PROXIED_PORTS; i++) {
		if (!p->ports[i]) {
			p->ports[i] = port;
			return;
		}
	}
}

void door_listeners_proxied(const struct door_want *w, const char *proxy, struct dp_proxied_list *out)
{
	struct ip_addr proxy_ip;
	if (ip_addr_parse(proxy, &proxy_ip, NULL))
		return;

	VEC_EACH(&w->listeners, const struct door_listener, l) {
		if (!ip_addr_is_v4(&l->ip))
			continue;

		struct dp_proxied *entry = find_vip(out, &l->ip);
		if (entry)
			add_port(entry, l->port);
		else
			vec_push(out, ((struct dp_proxied){ .vip = l->ip, .proxy = proxy_ip, .ports = { l->port } }));
	}
}

void door_proxied_keep(struct dp_proxied_list *have, const struct dp_proxied_list *wanted)
{
	VEC_EACH(have, struct dp_proxied, p) {
		const struct dp_proxied *want = find_vip(wanted, &p->vip);
		struct dp_proxied kept = { .vip = p->vip, .proxy = p->proxy };
		size_t n = 0;

		for (size_t i = 0; i < DP_PROXIED_PORTS; i++)
			if (want && has_port(want, p->ports[i]))
				kept.ports[n++] = p->ports[i];
		*p = kept;
	}
}
