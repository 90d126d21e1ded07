/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  remembers which names have led a service to the target of a CNAME or SRV record, because a client may ask for
 *        that target by itself later.
 * Trust: an earlier resolver may have written the table, so all functions accept any content.
 * Pure:  the table has a fixed size; a full set gives up the entry that ends first.
 */
#pragma once

#include "base/core/schema.h"
#include "dataplane/parts/dns/asked.h"

#define DNS_TARGET_SETS 256
#define DNS_TARGET_WAYS 8

struct dns_target {
	service_id service;
	int64_t until;
	char target[DNS_NAME_SIZE], name[DNS_NAME_SIZE];
};
struct dns_targets {
	struct dns_target sets[DNS_TARGET_SETS][DNS_TARGET_WAYS];
};

void dns_target_note(struct dns_targets *all, const service_id *service, const char *target, const char *name,
                     int64_t until);
/* Adds the names that have led the service to target. */
void dns_target_names(const struct dns_targets *all, const service_id *service, const char *target, int64_t now,
                      struct str_list *out);
void dns_targets_merge(struct dns_targets *all, const struct dns_targets *from, int64_t now);
