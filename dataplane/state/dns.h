/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cluster's own DNS records, and the domains that have name servers of their own (docs/reference/names.md). Pure. */
#pragma once

#include "dataplane/state/state.h"

constexpr size_t DP_RECORDS_MAX = 1000;
constexpr size_t DP_RECORD_ADDRESSES_MAX = 16;
constexpr size_t DP_RECORD_CHAIN_MAX = 8; /* records that lead to each other */
constexpr size_t DP_FORWARDS_MAX = 256;
constexpr size_t DP_NAME_SIZE = 256;

#define DP_INTERNAL ".internal"
#define DP_VPN_DOMAIN "vpn" DP_INTERNAL /* The peers of the VPN have the names below it. */

/* Names are in lower case, without the last dot. A record has either addresses or a target. */
struct dp_record {
	char *name;
	struct str_list addresses;
	char *target;
	network_id network; /* Only the tasks on it get the record. Empty: all do. */
};

struct dp_name_server {
	char *address;      /* "10.8.0.1", "10.8.0.1#5353" */
	network_id network; /* This overlay has the address, so only its tasks reach the server. It may be empty. */
};

struct dp_forward {
	char *domain;
	SCH_LIST(struct dp_name_server) servers;
};

/* There is one at most. Only nodes that know this kind get it. */
struct dp_dns {
	char id[MESH_ID_LEN + 1];
	SCH_LIST(struct dp_record) records;
	SCH_LIST(struct dp_forward) forwards;
};
extern const struct schema dp_dns_schema;

/* Is the name that domain, or below it? */
bool dp_name_is_in(const char *name, const char *domain);
/* Writes "db.shop.internal" for the service shop_db of the stack shop. stack may be NULL. False: it has no such name. */
bool dp_internal_name(const char *service, const char *stack, char out[DP_NAME_SIZE]);
