/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The C library asks a server for the IPv4 and IPv6 addresses of a host together, and asks no other server once it has one answer.
 * So a private name does not gain a public IPv6 address if its server fails only at that question.
 */
#include "dataplane/parts/dns/resolver/internal.h"

static bool has_later_server(const struct fwd *f)
{
	return f->tries && f->tries < f->way.servers.n;
}

static uint64_t hash_of(const struct fwd *f)
{
	return hash64(f->q.wire, f->q.wire_len) ^ f->way.servers.keys[f->server];
}

/* The other question may wait for its whole time after the cache has given the last answer. */
void dns_pair_note(struct resolver *s, const struct fwd *f, uint32_t ttl_s, int64_t now)
{
	if (f->q.type != DNS_A || !has_later_server(f))
		return;

	uint64_t hash = hash_of(f);
	s->pairs[hash % PAIRS_MAX].hash = hash;
	s->pairs[hash % PAIRS_MAX].until = now + ttl_s * NS_PER_SEC + 2 * dns_health_whole_time(s, f->task);
}

enum dns_pair dns_pair_of(const struct resolver *s, const struct fwd *f, int64_t now)
{
	if (f->q.type != DNS_AAAA || !has_later_server(f))
		return PAIR_NONE;

	uint64_t hash = hash_of(f);
	if (s->pairs[hash % PAIRS_MAX].hash == hash && now < s->pairs[hash % PAIRS_MAX].until)
		return PAIR_ANSWERED;

	for (const struct fwd *other = s->fwd_head; other; other = other->next) {
		bool is_open = other->task == f->task && other->q.type == DNS_A && !other->closing;
		if (is_open && other->tries == f->tries && hash_of(other) == hash)
			return PAIR_OPEN;
	}
	return PAIR_NONE;
}
