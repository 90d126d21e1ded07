/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/report/host.h"

#include "base/core/mem.h"
#include "dataplane/report/statuses.h"

void dp_host_fini(struct dp_host *h)
{
	vec_fini(&h->ports);
	vec_fini(&h->paths);
	strs_clear(&h->addrs);
	strs_clear(&h->subnets);
	strs_clear(&h->links);
	strs_clear(&h->lan_drivers);
	statuses_clear(&h->addresses);
	sch_clear(&dp_pairs_schema, &h->pairs);
}

void dp_host_free(struct dp_host *h)
{
	if (h)
		dp_host_fini(h);
	free(h);
}

int host_port_cmp(const void *a, const void *b)
{
	const struct dp_host_port *x = a, *y = b;
	if (x->protocol != y->protocol)
		return x->protocol - y->protocol;
	return x->port != y->port ? x->port - y->port : strcmp(x->address, y->address);
}

static bool strs_equal(const struct str_list *a, const struct str_list *b)
{
	if (a->n != b->n)
		return false;
	for (size_t i = 0; i < a->n; i++)
		if (strcmp(a->v[i], b->v[i]) != 0)
			return false;
	return true;
}

bool host_equal(const struct dp_host *a, const struct dp_host *b)
{
	if (!sch_equal(&dp_pairs_schema, &a->pairs, &b->pairs))
		return false;
	if (!strs_equal(&a->links, &b->links) || !statuses_equal(&a->addresses, &b->addresses) ||
	    !streq(a->bulk_tcp, b->bulk_tcp) || !streq(a->fast_path, b->fast_path) || a->paths.len != b->paths.len ||
	    (a->paths.len && memcmp(a->paths.data, b->paths.data, a->paths.len * sizeof(*a->paths.data)) != 0))
		return false;
	if (memcmp(&a->keys, &b->keys, sizeof(a->keys)) != 0 || strcmp(a->clear_why, b->clear_why) != 0 ||
	    a->ports.len != b->ports.len || !strs_equal(&a->addrs, &b->addrs) || !strs_equal(&a->subnets, &b->subnets))
		return false;

	for (size_t i = 0; i < a->ports.len; i++)
		if (host_port_cmp(&a->ports.data[i], &b->ports.data[i]) != 0 ||
		    a->ports.data[i].inode != b->ports.data[i].inode ||
		    strcmp(a->ports.data[i].process, b->ports.data[i].process) != 0)
			return false;
	return true;
}

struct dp_host *host_dup(const struct dp_host *h)
{
	struct dp_host *out = XNEW(struct dp_host);
	out->keys = h->keys;
	sch_copy(&dp_pairs_schema, &out->pairs, &h->pairs);
	strs_add_all(&out->links, &h->links);
	strs_add_all(&out->lan_drivers, &h->lan_drivers);
	statuses_copy(&out->addresses, &h->addresses);
	memcpy(out->bulk_tcp, h->bulk_tcp, sizeof(out->bulk_tcp));
	memcpy(out->fast_path, h->fast_path, sizeof(out->fast_path));
	memcpy(out->clear_why, h->clear_why, sizeof(out->clear_why));
	for (size_t i = 0; i < h->ports.len; i++)
		vec_push(&out->ports, h->ports.data[i]);
	for (size_t i = 0; i < h->paths.len; i++)
		vec_push(&out->paths, h->paths.data[i]);
	for (size_t i = 0; i < h->addrs.n; i++)
		strs_add(&out->addrs, h->addrs.v[i]);
	for (size_t i = 0; i < h->subnets.n; i++)
		strs_add(&out->subnets, h->subnets.v[i]);
	return out;
}
