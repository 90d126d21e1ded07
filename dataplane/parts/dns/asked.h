/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  remembers for which name the tasks of a service were last given an address outside the cluster, so that
 *        diagnoses can show it, and a new rule for that name applies to what programs already know.
 * Trust: the table is in memory that the resolver writes, so both functions accept any content.
 * Pure:  the table has a fixed size; a full set gives up the entry that was answered longest ago.
 */
#pragma once

#include "base/core/id.h"
#include "base/net/ip_addr.h"

#define DNS_ASKED_SETS 2048
#define DNS_ASKED_WAYS 4
#define DNS_NAME_SIZE 256

struct dns_asked_entry {
	struct ip_addr addr;
	service_id service;
	uint32_t at_s;
	uint32_t writes; /* odd while the resolver changes the entry */
	char name[DNS_NAME_SIZE];
};
struct dns_asked {
	struct dns_asked_entry sets[DNS_ASKED_SETS][DNS_ASKED_WAYS];
};

/* Does text end within size bytes, and have only lower case letters, digits, '-', '_' and '.'? */
bool dns_is_host_name(const char *text, size_t size);
void dns_asked_note(struct dns_asked *all, const service_id *service, const struct ip_addr *addr, const char *name,
                    uint32_t now_s);
/* False: there is no entry, or its name is no host name. */
bool dns_asked_find(const struct dns_asked *all, const service_id *service, const struct ip_addr *addr,
                    char name[DNS_NAME_SIZE]);
typedef void (*dns_asked_fn)(void *arg, const char *name, const struct ip_addr *addr, uint32_t at_s);
/* Visits the service's entries that have a host name. */
void dns_asked_each(const struct dns_asked *all, const service_id *service, dns_asked_fn fn, void *arg);
