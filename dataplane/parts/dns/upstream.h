/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which servers to ask: text forms of addresses, and what resolv.conf says of them. Pure. */
#pragma once

#include <net/if.h>
#include <sys/socket.h>

#include "dataplane/state/state.h"
#include "dataplane/state/lookups.h"

#define DNS_UPSTREAMS_MAX NAME_SERVERS_MAX

struct dns_upstream {
	struct ip_addr ip;
	uint16_t port;
	char link[IFNAMSIZ]; /* It is the name or number after the '%' of a scoped address. */
	/* dns_upstreams_locate sets these two. */
	uint32_t ifindex;
	bool is_node; /* Only the node's namespace has the address, or its link. */
};
struct dns_upstreams {
	struct dns_upstream v[DNS_UPSTREAMS_MAX];
	size_t n;
	unsigned timeout_s; /* The option "timeout" gives each server so long. It is 0 without that option. */
};

/* "10.1.1.1", "10.1.1.1#5353" or "fe80::1%eth0". */
[[nodiscard]] int dns_upstream_parse(const char *text, struct dns_upstream *out);
/* Returns that text. The caller frees it. */
char *dns_upstream_text(const struct dns_upstream *u);
socklen_t dns_upstream_sockaddr(const struct dns_upstream *u, struct sockaddr_storage *ss);
/* Appends while there is room. It ignores what is no address. */
void dns_upstreams_add(struct dns_upstreams *u, const char *text);
/* Reads one line of options, such as "ndots:2 timeout:1". */
void dns_upstreams_take_options(struct dns_upstreams *u, const char *line);
/* Reads the name servers and options of a resolv.conf. Without a valid address the server is 127.0.0.1, as for the C library. */
void dns_resolv_conf_parse(const char *text, struct dns_upstreams *out);
