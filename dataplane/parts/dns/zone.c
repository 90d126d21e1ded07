/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/zone_format.h"

#include <stdio.h>

static const void *at(const struct dns_zone *z, size_t offset)
{
	return (const uint8_t *)z + offset;
}

const void *zone_get(const struct dns_zone *z, struct zone_table t, const char *key)
{
	if (!t.mask)
		return NULL;
	const struct zone_slot *slots = at(z, t.slots_at);
	size_t n;
	uint32_t hash = zone_hash(key, &n);
	for (uint32_t i = hash & t.mask; slots[i].key_at; i = (i + 1) & t.mask)
		if (slots[i].hash == hash && strcmp(at(z, slots[i].key_at), key) == 0)
			return at(z, slots[i].key_at + zone_aligned(n + 1));
	return NULL;
}

size_t dns_zone_size(const struct dns_zone *z)
{
	return z->size;
}

bool dns_zone_wakes(const struct dns_zone *z, const service_id *service)
{
	return zone_get(z, z->asleep, service->s);
}

bool dns_zone_internal(const struct dns_zone *z)
{
	return z->internal;
}

static bool find(const struct dns_zone *z, const service_id *caller, const char *name, struct dns_found *out)
{
	const struct zone_name *n = zone_get(z, z->peer_names, name);
	if (!n || !zone_get(z, z->stateful, caller->s))
		n = zone_get(z, z->names, name);
	if (!n)
		return false;
	*out = (struct dns_found){
		.ips = n->ips,
		.n = n->n,
		.net6 = &z->net6,
		.ipv6_only = z->ipv6_only,
		.asleep = n->asleep_at ? at(z, n->asleep_at) : NULL,
		.services = n->services_at ? at(z, n->services_at) : NULL,
		.rank = n->rank,
		.is_domain = n->is_domain,
	};
	return true;
}

/* Keeps the earlier result unless this zone has one of a lower rank. */
static void find_better(const struct dns_zone *z, const service_id *caller, const char *name, bool *found,
                        struct dns_found *best)
{
	struct dns_found other;
	if ((*found && !best->rank) || !find(z, caller, name, &other) || (*found && other.rank >= best->rank))
		return;

	*best = other;
	*found = true;
}

/* "web.blue" on the network blue: the part before the suffix. */
static bool find_scoped(const struct dns_zone *z, const service_id *caller, const char *name, struct dns_found *out)
{
	const char *suffix = at(z, z->suffix_at);
	size_t n = strlen(name), s = strlen(suffix);
	char head[ZONE_NAME_MAX + 1];
	if (s < 2 || n <= s || n > ZONE_NAME_MAX || strcmp(name + n - s, suffix) != 0)
		return false;
	memcpy(head, name, n - s);
	head[n - s] = '\0';
	if (!find(z, caller, head, out))
		return false;

	out->is_domain = false;
	return true;
}

static enum dns_outcome find_in_any(struct dns_zone *const *zones, size_t n, const service_id *caller, const char *name,
                                    struct dns_found *out)
{
	*out = (struct dns_found){ 0 };
	if (!*name)
		return DNS_UNKNOWN;

	bool found = false;
	for (size_t i = 0; i < n; i++)
		find_better(zones[i], caller, name, &found, out);
	if (found)
		return DNS_FOUND;

	for (size_t i = 0; i < n; i++)
		if (find_scoped(zones[i], caller, name, out))
			return DNS_FOUND;
	return DNS_UNKNOWN;
}

enum dns_outcome dns_lookup(struct dns_zone *const *zones, size_t n, const char *name, struct dns_found *out)
{
	static const service_id nobody;

	return find_in_any(zones, n, &nobody, name, out);
}

static enum dns_outcome find_from(struct dns_zone *const *zones, size_t n, const service_id *caller, const char *name,
                                  struct dns_found *out)
{
	const char *stack = NULL;
	for (size_t i = 0; i < n && !stack; i++)
		stack = zone_get(zones[i], zones[i]->stack_of, caller->s);

	bool found = false;
	for (size_t i = 0; i < n && stack; i++) {
		const uint32_t *own_at = zone_get(zones[i], zones[i]->stacks, stack);
		const struct dns_zone *own = own_at ? at(zones[i], *own_at) : NULL;
		if (!own)
			continue;

		find_better(own, caller, name, &found, out);
		found = found || find_scoped(own, caller, name, out);
	}
	return found ? DNS_FOUND : find_in_any(zones, n, caller, name, out);
}

/* Returns the tasks of a service on the network of the lowest rank, which *in gets; NULL: no zone has the service. */
static const struct zone_service *find_service(struct dns_zone *const *zones, size_t n, const char *domain,
                                               const struct dns_zone **in)
{
	const struct zone_service *best = NULL;
	for (size_t i = 0; i < n; i++) {
		const struct zone_service *s = zone_get(zones[i], zones[i]->services, domain);
		if (s && (!best || s->rank < best->rank)) {
			best = s;
			*in = zones[i];
		}
	}
	return best;
}

static struct dns_found addresses_of(const struct dns_zone *z, const struct zone_task *t)
{
	return (struct dns_found){ .ips = t->ips, .n = t->n_ips, .net6 = &z->net6, .ipv6_only = z->ipv6_only };
}

static bool find_srv_target(struct dns_zone *const *zones, size_t n, const char *name, struct dns_found *out)
{
	const struct dns_zone *z = NULL;
	const char *dot = strchr(name, '.');
	const struct zone_service *s = dot ? find_service(zones, n, dot + 1, &z) : NULL;
	if (!s)
		return false;

	size_t len = (size_t)(dot - name);
	for (const struct zone_task *t = s->tasks; t < s->tasks + s->n; t++)
		if (strlen(t->label) == len && !memcmp(t->label, name, len)) {
			*out = addresses_of(z, t);
			return true;
		}
	return false;
}

enum dns_outcome dns_lookup_from(struct dns_zone *const *zones, size_t n, const service_id *caller, const char *name,
                                 struct dns_found *out)
{
	enum dns_outcome outcome = find_from(zones, n, caller, name, out);
	if (outcome == DNS_FOUND || find_srv_target(zones, n, name, out))
		return DNS_FOUND;

	bool has_wildcards = false;
	for (size_t i = 0; i < n; i++)
		has_wildcards |= zones[i]->has_wildcards;
	if (!has_wildcards || strlen(name) > ZONE_NAME_MAX)
		return outcome;

	/* The longest wildcard counts. A dot is never the first character of a name. */
	char wildcard[ZONE_NAME_MAX + 2] = "*";
	for (const char *rest = strchr(name, '.'); rest && outcome == DNS_UNKNOWN; rest = strchr(rest + 1, '.')) {
		memcpy(wildcard + 1, rest, strlen(rest) + 1);
		outcome = find_from(zones, n, caller, wildcard, out);
	}
	return outcome;
}

/* Returns the length of "_http._tcp." at the start of the name, or 0. */
static size_t port_name_len(const char *name)
{
	const char *protocol = *name == '_' ? strchr(name, '.') : NULL;
	const char *end = protocol && protocol[1] == '_' ? strchr(protocol + 1, '.') : NULL;
	return end ? (size_t)(end + 1 - name) : 0;
}

/* port: 0 for those that each task listens on. */
static void add_srvs(const struct dns_zone *z, const struct zone_service *s, const char *domain, uint16_t port,
                     struct dns_srvs *out)
{
	for (const struct zone_task *t = s->tasks; t < s->tasks + s->n; t++) {
		const uint16_t *ports = port ? &port : t->ports;
		size_t n_ports = port ? 1 : t->n_ports;
		for (size_t i = 0; t->is_listed && i < n_ports; i++)
			vec_push(out, ((struct dns_srv){ t->label, domain, ports[i], addresses_of(z, t) }));
	}
}

enum dns_outcome dns_lookup_srv(struct dns_zone *const *zones, size_t n, const service_id *caller, const char *name,
                                struct dns_found *service, struct dns_srvs *out)
{
	size_t named = port_name_len(name);
	if (dns_lookup_from(zones, n, caller, name + named, service) != DNS_FOUND || !service->services)
		return DNS_UNKNOWN;
	if (!named && service->is_domain)
		return DNS_UNKNOWN;

	bool has_port = !named;
	for (const char *domain = service->services; *domain; domain += strlen(domain) + 1) {
		char key[2 * ZONE_NAME_MAX + 1];
		const struct dns_zone *z = NULL;
		const struct zone_service *s = find_service(zones, n, domain, &z);
		snprintf(key, sizeof(key), "%.*s%s", (int)named, name, domain);
		const char *port = s && named ? zone_get(z, z->ports, key) : NULL;
		if (!s || (named && !port))
			continue;

		has_port = true;
		add_srvs(z, s, domain, port ? (uint16_t)strtoul(port, NULL, 10) : 0, out);
	}
	if (has_port)
		return DNS_FOUND;
	return service->is_domain ? DNS_UNKNOWN : DNS_ABSENT;
}

static bool in_subnet(const struct dns_zone *z, const struct ip_addr *ip)
{
	struct ip_addr v4;
	if (ip_addr_from6(&z->net6, ip, &v4))
		return true;
	return z->prefix <= 128 && ip_addr_same_prefix(&z->subnet, ip, z->prefix);
}

enum dns_outcome dns_lookup_ptr(struct dns_zone *const *zones, size_t n, const struct ip_addr *ip,
                                struct dns_found *out)
{
	char text[IP_ADDR_TEXT_MAX];
	*out = (struct dns_found){ 0 };
	bool ours = false;
	for (size_t i = 0; i < n; i++) {
		struct ip_addr v4 = *ip;
		(void)ip_addr_from6(&zones[i]->net6, ip, &v4);
		ip_addr_format(&v4, text);
		out->ptr = zone_get(zones[i], zones[i]->ptrs, text);
		if (out->ptr)
			return DNS_FOUND;
		ours |= in_subnet(zones[i], ip);
	}
	return ours ? DNS_ABSENT : DNS_UNKNOWN;
}
