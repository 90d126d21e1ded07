/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/asked.h"

#include <stdatomic.h>

#include "base/os/clock.h"

bool dns_is_host_name(const char *text, size_t size)
{
	size_t n = strnlen(text, size);
	return n && n < size && strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == n;
}

static size_t set_of(const service_id *service, const struct ip_addr *addr)
{
	uint64_t high, low, id;
	memcpy(&high, addr->b, sizeof(high));
	memcpy(&low, addr->b + sizeof(high), sizeof(low));
	memset(&id, 0, sizeof(id));
	memcpy(&id, service->s, strnlen(service->s, sizeof(id)));

	uint64_t mixed = (high ^ id) * 0x9e3779b97f4a7c15 + low;
	return (size_t)((mixed ^ mixed >> 32) * 0x9e3779b97f4a7c15 >> 40) % DNS_ASKED_SETS;
}

static bool is_of(const struct dns_asked_entry *e, const service_id *service, const struct ip_addr *addr)
{
	return !memcmp(&e->addr, addr, sizeof(*addr)) && !strncmp(e->service.s, service->s, sizeof(service->s));
}

/* Returns the entry that has all three, or else the oldest. */
static struct dns_asked_entry *place_for(struct dns_asked_entry *set, const service_id *service,
                                         const struct ip_addr *addr, const char *name)
{
	struct dns_asked_entry *oldest = set;

	for (struct dns_asked_entry *e = set; e < set + DNS_ASKED_WAYS; e++) {
		if (is_of(e, service, addr) && !strncmp(e->name, name, sizeof(e->name)))
			return e;
		if (e->at_ns < oldest->at_ns)
			oldest = e;
	}
	return oldest;
}

void dns_asked_note(struct dns_asked *all, const service_id *service, const struct ip_addr *addr, const char *name,
                    int64_t now)
{
	struct dns_asked_entry *e = place_for(all->sets[set_of(service, addr)], service, addr, name);
	size_t n = strnlen(name, DNS_NAME_SIZE - 1);

	uint32_t writes = e->writes | 1;
	__atomic_store_n(&e->writes, writes, __ATOMIC_RELAXED);
	atomic_thread_fence(memory_order_release);
	e->addr = *addr;
	e->service = *service;
	e->at_ns = (uint64_t)now;
	memcpy(e->name, name, n);
	e->name[n] = '\0';
	__atomic_store_n(&e->writes, writes + 1, __ATOMIC_RELEASE);
}

/* False also for an entry that changes meanwhile, whose name may be that of another address. addr may be NULL. */
static bool copy_if_of(const struct dns_asked_entry *shared, const service_id *service, const struct ip_addr *addr,
                       struct dns_asked_entry *out)
{
	if (!is_of(shared, service, addr ? addr : &shared->addr))
		return false;

	uint32_t writes = __atomic_load_n(&shared->writes, __ATOMIC_ACQUIRE);
	memcpy(out, shared, sizeof(*out));
	atomic_thread_fence(memory_order_acquire);
	if (writes % 2 || writes != __atomic_load_n(&shared->writes, __ATOMIC_RELAXED))
		return false;
	return is_of(out, service, addr ? addr : &out->addr) && dns_is_host_name(out->name, sizeof(out->name));
}

void dns_asked_each(const struct dns_asked *all, const service_id *service, const struct ip_addr *addr, dns_asked_fn fn,
                    void *arg)
{
	size_t first = addr ? set_of(service, addr) : 0, end = addr ? first + 1 : DNS_ASKED_SETS;
	struct dns_asked_entry e;

	for (size_t set = first; set < end; set++)
		for (size_t i = 0; i < DNS_ASKED_WAYS; i++)
			if (copy_if_of(&all->sets[set][i], service, addr, &e))
				fn(arg, e.name, &e.addr, (uint32_t)(e.at_ns / NS_PER_SEC));
}

void dns_asked_merge(struct dns_asked *all, const struct dns_asked *from, int64_t now)
{
	struct dns_asked_entry e;

	for (size_t set = 0; set < DNS_ASKED_SETS; set++)
		for (size_t i = 0; i < DNS_ASKED_WAYS; i++) {
			const service_id service = from->sets[set][i].service;
			if (!copy_if_of(&from->sets[set][i], &service, NULL, &e) || e.at_ns > (uint64_t)now)
				continue;

			const struct dns_asked_entry *place =
				place_for(all->sets[set_of(&service, &e.addr)], &service, &e.addr, e.name);
			if (place->at_ns < e.at_ns)
				dns_asked_note(all, &service, &e.addr, e.name, (int64_t)e.at_ns);
		}
}

bool dns_asked_find(const struct dns_asked *all, const service_id *service, const struct ip_addr *addr,
                    char name[DNS_NAME_SIZE])
{
	const struct dns_asked_entry *set = all->sets[set_of(service, addr)];
	struct dns_asked_entry e;
	uint64_t latest = 0;

	*name = '\0';
	for (size_t i = 0; i < DNS_ASKED_WAYS; i++)
		if (copy_if_of(&set[i], service, addr, &e) && e.at_ns >= latest) {
			memcpy(name, e.name, DNS_NAME_SIZE);
			latest = e.at_ns;
		}
	return *name;
}
