/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: where an answer of an upstream server leads: along its CNAMEs, to the addresses at their end. Pure. */
#pragma once

#include "base/core/schema.h"
#include "dataplane/parts/dns/dns.h"

#define DNS_CHAIN_MAX 16   /* CNAMEs */
#define DNS_SERVERS_MAX 64 /* targets of SRV records */

struct dns_chain {
	struct str_list names; /* The first is that of the question. Each further one is the CNAME of the one before. */
	struct str_list servers; /* These are the targets of the last name's SRV records. */
	struct ip_addrs addrs;   /* These belong to the last name, or to one of its servers. */
	bool is_record;          /* as in dns_query */
	uint32_t ttl;            /* A client may remember one of these targets for so long. */
};

/* Records of other owners do not count: whoever has a domain can put any record into its answers. */
struct dns_chain dns_chain_of(const uint8_t *msg, size_t n, const struct dns_query *q);
void dns_chain_fini(struct dns_chain *c);
#define CLEAN_CHAIN __attribute__((cleanup(dns_chain_fini)))
