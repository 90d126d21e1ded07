/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the link of this machine to which an address of the cluster belongs. Pure. */
#pragma once

#include "dataplane/netlink/kern.h"

/* Borrowed. */
struct site_in {
	const struct kern_links *links;
	const struct kern_addrs *addrs;   /* without those of the cluster */
	const struct kern_routes *routes; /* of the main table */
	const int *uplinks;
	size_t n_uplinks;
	/* If this node is behind NAT: the addresses of those that are not. A subnet with one of them is not its own. */
	const struct ip_addrs *outside;
};

enum site_kind {
	SITE_OFF_LINK,
	SITE_ON_LINK,
	SITE_LOOKALIKE, /* a private network has the same numbers: the address means another machine here */
	SITE_OWN,       /* it is an address of this machine */
	SITE_SUBNET,    /* it is the first or last one of an IPv4 subnet */
};

/* Has no padding, so it can be compared as bytes. Of SITE_ON_LINK, all but kind. */
struct site {
	enum site_kind kind;
	int ifindex;
	char link[IFNAMSIZ];
	struct ip_addr via;     /* this machine's own address there; may be none */
	struct ip_addr gateway; /* a router there; may be none */
	unsigned prefix;        /* of the subnet */
	uint8_t mac[6];
	bool carrier;
	bool ethernet; /* the link has neighbours to ask */
};
struct site site_of(const struct site_in *in, const struct ip_addr *ip);
/* Is ip the gateway, or another machine of the subnet? A machine of a wrong VLAN is neither. */
bool site_has_neighbour(const struct site *s, const struct ip_addr *ip);
