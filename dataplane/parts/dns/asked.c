/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/asked.h"

#include <stdatomic.h>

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

void dns_asked_note(struct dns_asked *all, const service_id *service, const struct ip_addr *addr, const char *name,
                    uint32_t now_s)
{
	struct dns_asked_entry *set = all->sets[set_of(service, addr)], *e = set;
	size_t n = strnlen(name, DNS_NAME_SIZE - 1);

	for (size_t i = 1; i < DNS_ASKED_WAYS && !is_of(e, service, addr); i++)
		if (is_of(&set[i], service, addr) || set[i].at_s < e->at_s)
			e = &set[i];
	uint32_t writes = e->writes | 1;
	__atomic_store_n(&e->writes, writes, __ATOMIC_RELAXED);
	atomic_thread_fence(memory_order_release);
	e->addr = *addr;
	e->service = *service;
	e->at_s = now_s;
	memcpy(e->name, name, n);
	e->name[n] = '\0';
	__atomic_store_n(&e->writes, writes + 1, __ATOMIC_RELEASE);
}

/* False also for an entry that has changed meanwhile, whose name may be that of another address. */
static bool copy_checked(const struct dns_asked_entry *shared, struct dns_asked_entry *out)
{
	uint32_t writes = __atomic_load_n(&shared->writes, __ATOMIC_ACQUIRE);
	memcpy(out, shared, sizeof(*out));
	atomic_thread_fence(memory_order_acquire);
	return writes % 2 == 0 && writes == __atomic_load_n(&shared->writes, __ATOMIC_RELAXED) &&
	       dns_is_host_name(out->name, sizeof(out->name));
}

bool dns_asked_find(const struct dns_asked *all, const service_id *service, const struct ip_addr *addr,
                    char name[DNS_NAME_SIZE])
{
	const struct dns_asked_entry *set = all->sets[set_of(service, addr)];
	struct dns_asked_entry e;

	for (size_t i = 0; i < DNS_ASKED_WAYS; i++)
		if (is_of(&set[i], service, addr) && copy_checked(&set[i], &e) && is_of(&e, service, addr)) {
			memcpy(name, e.name, DNS_NAME_SIZE);
			return true;
		}
	*name = '\0';
	return false;
}

void dns_asked_each(const struct dns_asked *all, const service_id *service, dns_asked_fn fn, void *arg)
{
	struct dns_asked_entry e;

	for (size_t set = 0; set < DNS_ASKED_SETS; set++)
		for (size_t i = 0; i < DNS_ASKED_WAYS; i++) {
			const struct dns_asked_entry *shared = &all->sets[set][i];
			if (is_of(shared, service, &shared->addr) && copy_checked(shared, &e) &&
			    is_of(&e, service, &e.addr))
				fn(arg, e.name, &e.addr, e.at_s);
		}
}
