/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the bytes of a zone, which zone_build.c writes and zone.c reads. They have offsets from the zone's start and
 *         no pointers, so the resolver uses a copy as it is.
 * Format: that of one build on one machine. Every part begins at a multiple of ZONE_ALIGN.
 */
#pragma once

#include "dataplane/parts/dns/zone.h"

#define ZONE_ALIGN 4u
#define ZONE_NAME_MAX 255

/* A slot of a hash table with open addressing. The key is a text, and its value follows it. */
struct zone_slot {
	uint32_t hash;
	uint32_t key_at; /* 0: the slot is free */
};
struct zone_table {
	uint32_t slots_at, mask;
};

struct zone_name {
	uint32_t asleep_at;   /* of the id of the service that a lookup wakes; 0: none */
	uint32_t rank;        /* as in dp_member; 0 for other names */
	uint32_t is_domain;   /* as in dns_found */
	uint32_t services_at; /* of keys of dns_zone.services, one after the other, and then an empty one; 0: none */
	uint32_t n;
	struct ip_addr ips[];
};

/* A task or a member, as the target of SRV records. */
struct zone_task {
	char label[64];
	struct ip_addr ips[2];
	uint8_t n_ips, n_ports;
	uint16_t ports[DP_LISTENERS_MAX]; /* It listens on these, by TCP. */
	bool is_listed;                   /* Otherwise only its name resolves. */
};
struct zone_service {
	uint32_t rank; /* as in dp_member; 0 without members */
	uint32_t n;
	struct zone_task tasks[];
};

struct dns_zone {
	uint32_t size;
	uint32_t suffix_at; /* ".<network name>", lower case */
	struct ip_addr subnet;
	uint32_t prefix;     /* of 128 */
	struct ip_addr net6; /* prefix of the network's IPv6 addresses, or none */
	bool internal, ipv6_only;
	bool has_wildcards;      /* A name begins with "*.". */
	struct zone_table names; /* lower case -> struct zone_name */
	struct zone_table ptrs;  /* address text -> name text */
	struct zone_table first; /* ids of tasks that run but do not serve, and began while none of their service did */
	struct zone_table asleep;     /* ids of the services that a lookup wakes */
	struct zone_table stateful;   /* ids of the services whose tasks are peers */
	struct zone_table peer_names; /* the names that have other addresses for peers -> struct zone_name */
	struct zone_table services;   /* "db.shop.internal" -> struct zone_service */
	struct zone_table ports;      /* "_http._tcp.db.shop.internal" -> the port, as text */
	struct zone_table stack_of;   /* service id -> name of its stack */
	struct zone_table stacks; /* stack -> offset of the zone of its services alone; 0 if this zone has no others */
};

static inline size_t zone_aligned(size_t n)
{
	return (n + ZONE_ALIGN - 1) / ZONE_ALIGN * ZONE_ALIGN;
}

/* Returns the FNV-1a of a key, and in the same pass its length. */
static inline uint32_t zone_hash(const char *key, size_t *len)
{
	uint32_t hash = 2166136261u;
	size_t n = 0;
	for (; key[n]; n++)
		hash = (hash ^ (uint8_t)key[n]) * 16777619u;
	*len = n;
	return hash;
}

/* Borrows the value of key; NULL: the table does not have it. */
const void *zone_get(const struct dns_zone *z, struct zone_table t, const char *key);
