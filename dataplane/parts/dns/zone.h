/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the names of one network, built from the state; what a task sees is the zones of its networks.
 * Owner:  a zone is built, then never changed, and replaced as a whole. It is one block of dns_zone_size bytes, and a
 *         copy of them is a zone too.
 * Names:  service and its aliases -> VIP, or the serving tasks for dnsrr; tasks.<those> -> the serving tasks, and those
 *         that run and began while none served: members of a cluster may become healthy only once they have found each
 *         other; a task's own names, and its host name unless a service has that -> its address, whatever its state.
 *         A task that has not started has its host name only while no started one has it. Members have the names of
 *         docs/reference/members.md. All of them also with ".<network name>". An alias "*.x" stands for all
 *         names that end with ".x" and are not known otherwise. A service also has its name below .internal, which is
 *         the domain of the targets of its SRV records (docs/reference/names.md).
 */
#pragma once

#include "base/core/map.h"
#include "dataplane/state/state.h"

struct dns_zone;

/* A zone is made of these objects of one network. */
struct dns_zone_in {
	const struct dp_network *net;
	const struct dp_service *const *services;
	size_t n_services;
	const struct dp_endpoint *const *endpoints;
	size_t n_endpoints;
	const struct dp_member *const *members;
	size_t n_members;
	/* The tasks with these ids have started on this node, even if the leader does not know it yet. May be NULL. */
	const struct map *attached;
	/* The zone that is replaced knows which tasks began while none served. May be NULL. */
	const struct dns_zone *before;
};

/* Copies what it needs. */
struct dns_zone *dns_zone_new(const struct dns_zone_in *in);
void dns_zone_free(struct dns_zone *z);
size_t dns_zone_size(const struct dns_zone *z);
/* Does the service sleep, and does a lookup of its name wake it? */
bool dns_zone_wakes(const struct dns_zone *z, const service_id *service);

/* What a name is; borrowed from the zone. Neither ips nor ptr: the name is known and has no such record. */
struct dns_found {
	const struct ip_addr *ips;
	size_t n;
	const struct ip_addr
		*net6;  /* the IPv6 addresses of ips follow from it (ip_addr_in6); NULL or none: there are none */
	bool ipv6_only; /* nobody there has the IPv4 addresses */
	const char *ptr;
	const service_id *asleep; /* the name is of this service, which a lookup wakes; else NULL */
	const char *services; /* the names below .internal of the services that have it, as in zone_name; may be NULL */
	uint32_t rank;        /* as in dp_member */
	bool is_domain;       /* It is an alias with a dot, for which the outside may have other records. */
};
enum dns_outcome {
	DNS_UNKNOWN, /* not a name of these networks: upstream resolvers have to be asked */
	DNS_FOUND,
	DNS_ABSENT, /* an address of these networks that no task has */
};
/*
 * name in lower case. Zones in the order of the task's interfaces: the first that knows the name answers. A member's name
 * leads to the oldest of its networks among them.
 */
enum dns_outcome dns_lookup(struct dns_zone *const *zones, size_t n, const char *name, struct dns_found *out);
/* The same for a task of this service: a name of its own stack, on any of its networks, hides that of others. */
enum dns_outcome dns_lookup_from(struct dns_zone *const *zones, size_t n, const service_id *caller, const char *name,
                                 struct dns_found *out);
enum dns_outcome dns_lookup_ptr(struct dns_zone *const *zones, size_t n, const struct ip_addr *ip,
                                struct dns_found *out);

/* An SRV record, whose target is "<label>.<domain>"; borrowed from the zone. */
struct dns_srv {
	const char *label, *domain;
	uint16_t port;
	struct dns_found addrs; /* of the target */
};
struct dns_srvs VEC(struct dns_srv);
/*
 * Adds the SRV records of "SERVICE" or "_PORT._PROTOCOL.SERVICE" to out; service gets what SERVICE is. DNS_ABSENT: the
 * service has no port of that name. DNS_UNKNOWN: the name is neither, or the outside may have its records.
 */
enum dns_outcome dns_lookup_srv(struct dns_zone *const *zones, size_t n, const service_id *caller, const char *name,
                                struct dns_found *service, struct dns_srvs *out);
bool dns_zone_internal(const struct dns_zone *z);
