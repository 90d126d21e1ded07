/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/gateway/proxy_link.h"

#include <errno.h>

#include "dataplane/netlink/kern.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/peer_routes.h"
#include "dataplane/state/gateway.h"

#define GATEWAY_END "169.254.0.81"
constexpr unsigned PREFIX = 31;
constexpr uint32_t MTU = 1500;

struct end {
	int ns;
	struct kern *kern;
	struct ip_addr addr;
	struct kern_link link; /* Its index is 0 if it is missing. */
};

static void end_close(struct end *e)
{
	if (e->kern)
		kern_close(e->kern);
	if (e->ns >= 0)
		close(e->ns);
}

static int end_open(struct end *e, pid_t pid, const char *addr, struct mesh_err *err)
{
	e->ns = netns_open(pid, err);
	int prev = e->ns < 0 ? e->ns : netns_enter(e->ns, err);
	if (prev < 0)
		return prev;

	int rc = kern_open(&e->kern, err);
	netns_leave(prev);
	if (rc)
		return rc;

	rc = kern_link_get(e->kern, PROXY_LINK, &e->link);
	if (rc && rc != -ENODEV)
		return rc;
	return ip_addr_parse(addr, &e->addr, NULL);
}

static int end_remove(const struct end *e)
{
	return e->link.ifindex ? kern_links_del(e->kern, &e->link.ifindex, 1) : 0;
}

static int end_start(struct end *e)
{
	int rc = kern_link_get(e->kern, PROXY_LINK, &e->link);
	if (rc)
		return rc;
	rc = kern_addr_set(e->kern, e->link.ifindex, &e->addr, PREFIX);
	if (rc)
		return rc;
	return kern_link_up(e->kern, e->link.ifindex, 0);
}

/* A single end leads to an earlier namespace, which the kernel has not removed yet. */
static int ensure_pair(const struct end *gateway, const struct end *proxy)
{
	struct kern_veth v = { .name = PROXY_LINK, .peer_name = PROXY_LINK, .mtu = MTU, .peer_ns = proxy->ns };
	if (gateway->link.ifindex && proxy->link.ifindex)
		return 0;

	int rc = end_remove(gateway->link.ifindex ? gateway : proxy);
	if (rc)
		return rc;

	dp_mac_of(&gateway->addr, v.mac);
	dp_mac_of(&proxy->addr, v.peer_mac);
	return kern_veth_add(gateway->kern, &v);
}

/* The answers go by their source, because the proxy reaches the peers' subnets by its other interface too. */
static int route_answers(const struct end *gateway, const struct end *proxy, struct mesh_err *err)
{
	int prev = netns_enter(proxy->ns, err);
	if (prev < 0)
		return prev;

	int rc = peer_routes_add_source(&(struct peer_route){ proxy->addr, gateway->addr, 0, PROXY_LINK });
	netns_leave(prev);
	return rc;
}

static int connect_ends(struct end *gateway, struct end *proxy, struct mesh_err *err)
{
	int rc = ensure_pair(gateway, proxy);
	if (rc)
		return rc;
	rc = end_start(gateway);
	if (rc)
		return rc;
	rc = end_start(proxy);
	if (rc)
		return rc;
	return route_answers(gateway, proxy, err);
}

int proxy_link_set(pid_t gateway, pid_t proxy, struct mesh_err *err)
{
	__attribute__((cleanup(end_close))) struct end near = { .ns = -1 };
	__attribute__((cleanup(end_close))) struct end far = { .ns = -1 };

	int rc = end_open(&near, gateway, GATEWAY_END, err);
	if (rc)
		return rc;
	rc = end_open(&far, proxy, DP_PEERS_PROXY, err);
	if (rc)
		return rc;
	return connect_ends(&near, &far, err);
}
