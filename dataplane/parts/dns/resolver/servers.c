/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides which upstream servers a task asks: those of the name's domain, or else its own, or else the node's. */
#include "dataplane/parts/dns/resolver/internal.h"

bool dns_only_internal(const struct task *t)
{
	if (t->peer)
		return false;
	if (t->internal)
		return true;

	for (size_t i = 0; i < t->n_zones; i++)
		if (!dns_zone_internal(t->zones[i]))
			return false;
	return t->n_zones > 0;
}

/*
 * A task can forge the answers that come through its own network, and may reach a server that another does not. So each
 * service has its own cached answers and tallies. A peer's address is on another machine, so only the node can ask for it.
 */
static struct way way_to_domain(const struct task *t, const struct dns_table_forward *f)
{
	struct way way = { .servers = { .scope = f->servers.scope * 31 + t->key, .forward = f->servers.forward } };

	for (size_t i = 0; i < f->servers.n; i++) {
		bool on_overlay = !ID_EMPTY(f->networks[i]);
		if (on_overlay && (t->peer || !dns_task_is_on(t, &f->networks[i])))
			continue;

		size_t place = way.servers.n++;
		way.servers.keys[place] = (f->servers.keys[i] * 31 + t->key) | 1ULL << 63;
		way.servers.scope = way.servers.scope * 31 + i;
		way.to[place].index = (uint8_t)i;
		way.to[place].from_task = !t->peer;
	}
	return way;
}

struct way dns_way_of(const struct resolver *s, const struct task *t, const struct dns_query *q)
{
	const struct dns_table_forward *f = s->table && !dns_only_internal(t) ? dns_table_forward(s->table, q) : NULL;
	if (f)
		return way_to_domain(t, f);

	struct way way = { .servers = t->own.n ? t->own : s->host };
	for (size_t i = 0; i < way.servers.n; i++) {
		way.to[i].index = (uint8_t)i;
		way.to[i].from_task = t->own.n != 0;
	}
	return way;
}
