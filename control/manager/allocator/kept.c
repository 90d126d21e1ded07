/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/allocator/kept.h"

#include "base/core/mem.h"
#include "control/model/objects/network.h"
#include "control/model/volumes/volumes.h"

struct records VEC(struct akept);

static void records_free(void *arg)
{
	struct records *records = arg;
	if (!records)
		return;

	VEC_EACH(records, struct akept, k) {
		free(k->network);
		free(k->service);
	}
	vec_fini(records);
	free(records);
}

void kept_fini(struct map *kept)
{
	map_fini_with(kept, records_free);
}

static void read_prefix(const char *address, struct akept *k)
{
	const char *slash = strchr(address, '/');
	if (!slash)
		return;

	if (!strchr(address, ':')) {
		unsigned long bits = strtoul(slash + 1, NULL, 10);
		if (bits && bits < 32)
			k->subnet = (struct cidr){ k->addr & (UINT32_MAX << (32 - bits)), (unsigned)bits };
		return;
	}

	CLEAN_FREE char *text = xstrndup(address, (size_t)(slash - address));
	if (streq(slash, "/64") && !ip_addr_parse(text, &k->net6, NULL))
		memset(k->net6.b + 8, 0, 8);
}

static void add_member(struct map *kept, const char *volume, const struct md_volume_member *m)
{
	LIST_EACH(&m->addresses, const struct md_kept_address, at) {
		struct akept k = { .slot = m->slot, .since = at->since, .rank = (size_t)(at - m->addresses.v) };
		CLEAN_FREE char *ipv4 = at->addresses.n ? md_addr4(at->addresses.v[0]) : NULL;
		if (!ipv4 || cidr_parse_addr(ipv4, &k.addr))
			continue;

		for (size_t i = 0; i < at->addresses.n; i++)
			read_prefix(at->addresses.v[i], &k);
		k.network = xstrdup(at->network ?: "");
		k.service = xstrdup(m->service ?: "");

		struct records *records = MAP_ENSURE(kept, volume, struct records);
		vec_push(records, k);
	}
}

void alloc_volume_put(struct alloc *a, const struct md_volume *v)
{
	alloc_volume_del(a, v->meta.id);
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		LIST_EACH(&c->members, const struct md_volume_member, m)
			add_member(&a->kept, v->meta.id, m);
}

void alloc_volume_del(struct alloc *a, const char *id)
{
	records_free(map_del(&a->kept, id));
}

const struct akept *kept_find(const struct map *kept, const char *network, const struct md_task *t)
{
	const struct akept *newest = NULL;

	MAP_FOREACH(kept, e)
		VEC_EACH((const struct records *)e->value, const struct akept, k) {
			bool of_task = !t || (k->slot == t->slot && streq(k->service, t->service_name));
			if (of_task && streq(k->network, network) && (!newest || k->since > newest->since))
				newest = k;
		}
	return newest;
}

bool kept_has(const struct map *kept, const char *network, uint32_t addr)
{
	MAP_FOREACH(kept, e)
		VEC_EACH((const struct records *)e->value, const struct akept, k)
			if (k->addr == addr && streq(k->network, network))
				return true;
	return false;
}
