/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <sys/param.h>

#include "dataplane/parts/dns/server_int.h"
#include "dataplane/parts/dns/sockets.h"

static void put_record(const struct dp_record *r, struct dns_table_record *out)
{
	snprintf(out->name, sizeof(out->name), "%s", r->name ?: "");
	snprintf(out->target, sizeof(out->target), "%s", r->target ?: "");
	mesh_id_set(out->network.s, r->network.s);
	for (size_t i = 0; i < r->addresses.n && out->n < ARRAY_SIZE(out->ips); i++)
		out->n += ip_addr_parse(r->addresses.v[i], &out->ips[out->n], NULL) == 0;
}

/* All tasks get the same answers from a loopback address, so it is that of the node. */
static void put_forward(const struct dp_forward *f, struct dns_table_forward *out,
                        struct dns_opener_forward *for_opener)
{
	struct dns_upstreams *all = &for_opener->servers;
	LIST_EACH(&f->servers, const struct dp_name_server, server) {
		size_t place = all->n;
		dns_upstreams_add(all, server->address ?: "");
		if (all->n > place)
			mesh_id_set(out->networks[place].s, server->network.s);
	}
	dns_upstreams_locate(all);

	out->wire_len = dns_name_to_wire(f->domain ?: "", out->wire);
	out->servers.n = all->n;
	for (size_t i = 0; i < all->n; i++) {
		all->v[i].is_node |= ip_addr_is_loopback(&all->v[i].ip);
		out->servers.keys[i] = dns_server_key(f->domain ?: "", &all->v[i]);
		out->servers.scope = out->servers.scope * 31 + out->servers.keys[i];
	}
	out->servers.forward = for_opener->id = out->servers.scope | 1;
}

static int by_name(const void *a, const void *b)
{
	return strcmp(((const struct dns_table_record *)a)->name, ((const struct dns_table_record *)b)->name);
}

struct dns_table *dns_table_new(const struct dp_dns *dns, struct dns_opener_forwards *for_opener)
{
	size_t n_forwards = MIN(dns->forwards.n, DP_FORWARDS_MAX), n_records = MIN(dns->records.n, DP_RECORDS_MAX);
	size_t size = sizeof(struct dns_table) + n_forwards * sizeof(struct dns_table_forward) +
	              n_records * sizeof(struct dns_table_record);
	struct dns_table *t = xcalloc(1, size);
	*t = (struct dns_table){ size, n_forwards, n_records };

	for (size_t i = 0; i < n_forwards; i++) {
		struct dns_opener_forward addresses = { 0 };
		put_forward(&dns->forwards.v[i], &t->forwards[i], &addresses);
		vec_push(for_opener, addresses);
	}
	qsort(t->forwards, n_forwards, sizeof(*t->forwards), dns_table_by_domain);

	struct dns_table_record *records = (void *)(t->forwards + n_forwards);
	for (size_t i = 0; i < n_records; i++)
		put_record(&dns->records.v[i], &records[i]);
	qsort(records, n_records, sizeof(*records), by_name);
	return t;
}
