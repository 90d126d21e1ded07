/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the cluster's records and forwarded domains, as the resolver and its opener get them. table_build.c writes them,
 *         and table.c reads them.
 * Owner:  a table is one block of `size` bytes without pointers. It is never changed, and replaced as a whole.
 * Format: that of one build on one machine.
 */
#pragma once

#include "dataplane/parts/dns/messages.h"
#include "dataplane/state/dns.h"

struct dns_table_record {
	char name[DP_NAME_SIZE];
	char target[DP_NAME_SIZE]; /* It is empty if there are addresses. */
	network_id network;        /* as in dp_record */
	uint32_t n;
	struct ip_addr ips[DP_RECORD_ADDRESSES_MAX];
};

struct dns_table_forward {
	size_t wire_len;
	uint8_t wire[DNS_WIRE_MAX + 1]; /* the domain, as in a message */
	struct dns_servers servers;
	network_id networks[DNS_UPSTREAMS_MAX]; /* as in dp_name_server */
};

/* The forwards are in the order of dns_table_by_domain. The records follow them, in the order of their names. */
struct dns_table {
	size_t size, n_forwards, n_records;
	struct dns_table_forward forwards[];
};
int dns_table_by_domain(const void *a, const void *b);

/* Returns a new table, and adds the addresses of its servers to for_opener. It runs in the node's network namespace. */
struct dns_table *dns_table_new(const struct dp_dns *dns, struct dns_opener_forwards *for_opener);

/* Returns the record for the first of these networks that has one, or else that for all tasks; NULL: there is none. */
const struct dns_table_record *dns_table_record(const struct dns_table *t, const char *name, const network_id *networks,
                                                size_t n);
/* Returns the longest domain that has the name of q, or NULL. */
const struct dns_table_forward *dns_table_forward(const struct dns_table *t, const struct dns_query *q);
