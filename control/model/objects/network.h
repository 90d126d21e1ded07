/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a network and its address ranges. */
#pragma once

#include "control/model/objects/common.h"

struct md_ipam_config {
	char *subnet, *ip_range, *gateway;
	struct str_map reserved; /* host name: address that no container gets */
};
struct md_ipam_options {
	struct md_driver driver;
	SCH_LIST(struct md_ipam_config) configs;
};
struct md_network_spec {
	char *name;
	struct str_map labels;
	struct md_driver driver;
	bool ipv6_enabled, internal, attachable, ingress;
	struct md_ipam_options *ipam;
	char *scope;        /* "swarm" */
	bool ipv4_disabled; /* internal; tasks have IPv6 addresses only */
	bool config_only;   /* internal; it only holds a node's settings for other networks (lan.h) */
	char *config_from;  /* internal; the name of such a network */
};
struct md_network {
	struct md_meta meta;
	struct md_network_spec spec;
	/* Set by the allocator. */
	uint32_t vni;                /* internal; shown as an option of DriverState */
	struct md_ipam_options ipam; /* effective subnet and gateway */
	char *filling;               /* why it was said that its addresses run out; NULL: they do not */
};

extern const struct schema md_ipam_config_schema, md_ipam_options_schema, md_network_spec_schema, md_network_schema;

/*
 * Allocated subnets that users see: from this index on. A network without IPv4 also has an IPv4 subnet: its IPv6 addresses
 * end with addresses of that.
 */
static inline size_t md_network_shown(const struct md_network *n)
{
	return n->spec.ipv4_disabled && n->ipam.configs.n > 1 ? 1 : 0;
}
/* The first of them, "10.0.1.0/24"; NULL: none yet. */
static inline const char *md_network_subnet(const struct md_network *n)
{
	return n->ipam.configs.n ? n->ipam.configs.v[md_network_shown(n)].subnet : NULL;
}
/* The allocated IPv6 subnet; NULL: none. */
static inline const char *md_network_subnet6(const struct md_network *n)
{
	return n->ipam.configs.n > 1 ? n->ipam.configs.v[1].subnet : NULL;
}

/* An address of a network as data planes know it, without prefix: of an IPv6 address, the IPv4 address that it ends with. */
char *md_addr4(const char *addr);
/* Are its packets encrypted between nodes? The engine's option, which has no value there. */
bool md_network_encrypted(const struct md_network_spec *s);
