/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/swarm/bootstrap.h"

#include "base/core/mem.h"
#include "control/manager/allocator/allocator.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "dataplane/state/state.h"

/* Creates an object with the contents of from, except its id, versions and times. */
static void *create(struct store_tx *tx, enum store_kind kind, const char *id, const void *from)
{
	struct md_meta *o = store_tx_create(tx, kind, id), meta = *o;
	if (from)
		sch_copy(store_kind_schema(kind), o, from);
	*o = meta;
	return o;
}

/* Published ports then answer on the IPv6 addresses of the nodes, which may have no others. */
static bool announces_ipv6(const struct md_node *n)
{
	struct ip_addr addr;
	return n->status.addr && !ip_addr_parse(n->status.addr, &addr, NULL) && !ip_addr_is_v4(&addr);
}

void orch_bootstrap(struct store_tx *tx, const struct md_cluster *cluster, const struct md_node *first,
                    struct mesh_rng *rng)
{
	char id[MESH_ID_LEN + 1];
	mesh_id_make(rng, id);
	struct md_cluster *c = create(tx, STORE_CLUSTER, cluster->meta.id[0] ? cluster->meta.id : id, cluster);
	md_cluster_spec_defaults(&c->spec);
	if (!c->default_addr_pool.n)
		strs_add(&c->default_addr_pool, "10.0.0.0/8");
	if (!c->subnet_size)
		c->subnet_size = 24;
	if (!c->data_path_port)
		c->data_path_port = 4789;
	mesh_id_make(rng, id);
	struct md_node *n = create(tx, STORE_NODE, first->meta.id[0] ? first->meta.id : id, first);

	mesh_id_make(rng, id);
	struct md_network *net = create(tx, STORE_NETWORK, id, NULL);
	net->spec.name = xstrdup("ingress");
	net->spec.driver.name = xstrdup("overlay");
	net->spec.scope = xstrdup("swarm");
	net->spec.ingress = true;
	net->spec.ipv6_enabled = announces_ipv6(n) || dp_has_ipv6(&n->description.host_addrs);
	struct alloc *a = alloc_new();
	alloc_cluster_put(a, c);
	alloc_node_put(a, n);
	/* If the pool has no room, the network has no subnet yet, and the orchestrator tries again when nodes change. */
	(void)alloc_network(a, net, NULL);
	alloc_free(a);
}
