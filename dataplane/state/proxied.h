/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the ports of a virtual IP whose TCP connections go to this node's proxy (docs/internals/between-tasks.md). */
#pragma once

#include "base/core/id.h"
#include "base/net/ip_addr.h"

#define DP_PROXIED_PORTS 8

/* The packets keep their addresses, so the proxy listens on the virtual IP itself, by both protocols. */
struct dp_proxied {
	struct ip_addr vip;   /* IPv4 */
	struct ip_addr proxy; /* its address on the ingress network; none: the virtual IP is not proxied */
	uint16_t ports
		[DP_PROXIED_PORTS]; /* 0 follows the last. The connections that other ports had stay with the proxy */
};
struct dp_proxied_list VEC(struct dp_proxied);

/* The proxy has refused so many requests of a task in a row, because a policy forbids them. */
struct dp_refused {
	struct ip_addr from, vip;
	uint16_t port;
	service_id service; /* It was to answer. With a split, it is not the one of the virtual IP. */
	uint64_t count;
};
struct dp_refused_list VEC(struct dp_refused);
