/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  remembers for which names the tasks of a service were given an address outside the cluster, so that
 *        diagnoses can show them, and a new rule for such a name applies to what programs already know.
 * Trust: the table is in memory that the resolver writes, so all functions accept any content.
 * Pure:  the table has a fixed size; a full set gives up the entry that was answered longest ago.
 */
#pragma once

#include "base/core/id.h"
#include "base/net/ip_addr.h"

#define DNS_ASKED_SETS 1024
#define DNS_ASKED_WAYS 8 /* All names of one address are in one set. */
#define DNS_NAME_SIZE 256

struct dns_asked_entry {
	struct ip_addr addr;
	service_id service;
	uint32_t writes; /* odd while the resolver changes the entry */
	uint64_t at_ns;
	char name[DNS_NAME_SIZE];
};
struct dns_asked {
	struct dns_asked_entry sets[DNS_ASKED_SETS][DNS_ASKED_WAYS];
};

/* Does text end within size bytes, and have only lower case letters, digits, '-', '_' and '.'? */
bool dns_is_host_name(const char *text, size_t size);
void dns_asked_note(struct dns_asked *all, const service_id *service, const struct ip_addr *addr, const char *name,
                    int64_t now);
typedef void (*dns_asked_fn)(void *arg, const char *name, const struct ip_addr *addr, uint32_t at_s);
/* Visits the service's entries that have a host name: those of one address, or with NULL all. */
void dns_asked_each(const struct dns_asked *all, const service_id *service, const struct ip_addr *addr, dns_asked_fn fn,
                    void *arg);
void dns_asked_merge(struct dns_asked *all, const struct dns_asked *from, int64_t now);
/* Writes the name that was answered last. False: there is none. */
bool dns_asked_find(const struct dns_asked *all, const service_id *service, const struct ip_addr *addr,
                    char name[DNS_NAME_SIZE]);
