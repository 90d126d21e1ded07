/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/targets.h"

#include <stdio.h>
#include <sys/param.h>

static size_t set_of(const service_id *service, const char *target)
{
	return (hash64(target, strlen(target)) + hash64(service->s, strlen(service->s))) % DNS_TARGET_SETS;
}

static bool is_of(const struct dns_target *e, const service_id *service, const char *target)
{
	return !strncmp(e->service.s, service->s, sizeof(e->service.s)) &&
	       !strncmp(e->target, target, sizeof(e->target));
}

void dns_target_note(struct dns_targets *all, const service_id *service, const char *target, const char *name,
                     int64_t until)
{
	struct dns_target *set = all->sets[set_of(service, target)], *first = set;

	for (struct dns_target *e = set; e < set + DNS_TARGET_WAYS; e++) {
		if (is_of(e, service, target) && !strncmp(e->name, name, sizeof(e->name))) {
			e->until = MAX(e->until, until);
			return;
		}
		if (e->until < first->until)
			first = e;
	}
	first->service = *service;
	first->until = until;
	snprintf(first->target, sizeof(first->target), "%s", target);
	snprintf(first->name, sizeof(first->name), "%s", name);
}

static bool holds(const struct dns_target *e, int64_t now)
{
	return e->until > now && memchr(e->service.s, 0, sizeof(e->service.s)) &&
	       dns_is_host_name(e->target, sizeof(e->target)) && dns_is_host_name(e->name, sizeof(e->name));
}

void dns_target_names(const struct dns_targets *all, const service_id *service, const char *target, int64_t now,
                      struct str_list *out)
{
	const struct dns_target *set = all->sets[set_of(service, target)];

	for (const struct dns_target *e = set; e < set + DNS_TARGET_WAYS; e++)
		if (is_of(e, service, target) && holds(e, now))
			strs_add_once(out, e->name);
}

void dns_targets_merge(struct dns_targets *all, const struct dns_targets *from, int64_t now)
{
	for (size_t set = 0; set < DNS_TARGET_SETS; set++)
		for (size_t i = 0; i < DNS_TARGET_WAYS; i++) {
			const struct dns_target e = from->sets[set][i];
			if (holds(&e, now))
				dns_target_note(all, &e.service, e.target, e.name, e.until);
		}
}
