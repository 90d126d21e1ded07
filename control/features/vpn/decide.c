/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/vpn/decide.h"

#include "control/manager/orchestrator/step/state.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"

/* ---- the node ------------------------------------------------------------------------------------- */

/*
 * A node whose daemon is only stopped keeps the gateway. Its kernel would go on giving the packets of clients to the old one,
 * while the answers of tasks went to the new one.
 */
static bool is_lost(const struct orch *orch, const struct md_node *n)
{
	if (!n || n->spec.role != MD_ROLE_MANAGER || n->description.leaving)
		return true;

	const struct md_absence *a = orch_absence(orch, n->meta.id);
	if (a->left || a->unreached)
		return true;
	return md_node_absent(n) && !md_node_answers(n) && !a->answers && !a->unprobed;
}

/* Only managers get the private key, which their store has anyway. */
static bool is_candidate(const struct orch *orch, const struct md_node *n)
{
	return !is_lost(orch, n) && n->status.state == MD_NODE_READY && !orch_absence(orch, n->meta.id)->missed &&
	       n->description.level >= STORE_LEVEL_PRIVATE;
}

/* A node that encrypts between nodes has WireGuard, and its driver enforces policies. */
static const struct md_node *choose(const struct orch *orch)
{
	const struct md_node *first = NULL;

	STORE_EACH(orch->s, STORE_NODE, struct md_node, n) {
		if (!is_candidate(orch, n))
			continue;
		if (n->description.wireguard.n)
			return n;
		if (!first)
			first = n;
	}
	return first;
}

static bool has_other_endpoints(const struct store *s, const struct md_vpn *v, const struct md_node *n)
{
	LIST_EACH(&v->endpoints, const struct str_pair, e)
		if (!store_get(s, STORE_PEER, e->key))
			return true;
	LIST_EACH(&n->description.peer_endpoints, const struct str_pair, e)
		if (store_get(s, STORE_PEER, e->key) && !streq(smap_get(&v->endpoints, e->key), e->value))
			return true;
	return false;
}

static void store_endpoints(const struct store *s, struct md_vpn *v, const struct md_node *n)
{
	struct str_map fresh = { 0 };

	STORE_EACH(s, STORE_PEER, struct md_peer, p) {
		const char *heard = smap_get(&n->description.peer_endpoints, p->meta.id);
		const char *last = heard ?: smap_get(&v->endpoints, p->meta.id);
		if (last)
			smap_set(&fresh, p->meta.id, last);
	}
	smap_clear(&v->endpoints);
	v->endpoints = fresh;
}

void vpn_note_endpoints(struct orch *orch)
{
	const struct md_vpn *v = vpn_enabled(orch->s);
	const struct md_node *n = v ? store_get(orch->s, STORE_NODE, v->node.s) : NULL;

	if (n && has_other_endpoints(orch->s, v, n))
		store_endpoints(orch->s, store_tx_edit(orch->tx, STORE_VPN, MD_VPN_ID), n);
}

/* Nodes keep a client's flow with an address for as long as that exists, so the gateway gets another one. */
bool vpn_place(struct orch *orch)
{
	const struct md_vpn *v = vpn_enabled(orch->s);
	if (!v || !is_lost(orch, store_get(orch->s, STORE_NODE, v->node.s)))
		return false;

	const struct md_node *next = choose(orch);
	if (!next)
		return false;

	struct md_vpn *edited = store_tx_edit(orch->tx, STORE_VPN, MD_VPN_ID);
	mesh_id_set(edited->node.s, next->meta.id);
	free(TAKE(edited->addr));
	return true;
}

/* ---- addresses ------------------------------------------------------------------------------------ */

static bool allocate_gateway(struct orch *orch)
{
	const struct md_vpn *v = store_tx_get(orch->tx, STORE_VPN, MD_VPN_ID);
	const char *ingress = alloc_ingress(orch->alloc);
	char text[CIDR_TEXT_MAX];
	uint32_t addr;

	if (!v || !v->enabled || !ingress || (v->addr && streq(v->ingress.s, ingress)))
		return true;
	if (!alloc_free_address(orch->alloc, ingress, &addr))
		return false;

	struct md_vpn *edited = store_tx_edit(orch->tx, STORE_VPN, MD_VPN_ID);
	mesh_id_set(edited->ingress.s, ingress);
	str_set(&edited->addr, cidr_format_addr(addr, text));
	alloc_vpn_put(orch->alloc, edited);
	return true;
}

static bool allocate_peer(struct orch *orch, const struct md_peer *p)
{
	bool whole = true;

	for (size_t i = 0; i < p->grants.n; i++) {
		const struct md_network *n = grant_network(orch->s, &p->grants.v[i]);
		char text[CIDR_TEXT_MAX];
		uint32_t addr;
		if (p->grants.v[i].addr || !n)
			continue;
		if (!alloc_free_address(orch->alloc, n->meta.id, &addr)) {
			whole = false;
			continue;
		}

		struct md_peer *edited = store_tx_edit(orch->tx, STORE_PEER, p->meta.id);
		edited->grants.v[i].addr = xstrdup(cidr_format_addr(addr, text));
		alloc_peer_put(orch->alloc, edited);
	}
	return whole;
}

bool vpn_allocate(struct orch *orch)
{
	/* This takes back what a refused step has recorded. */
	alloc_vpn_put(orch->alloc, vpn_enabled(orch->s));
	STORE_EACH(orch->s, STORE_PEER, struct md_peer, p)
		alloc_peer_put(orch->alloc, p);

	bool whole = allocate_gateway(orch);
	STORE_EACH(orch->s, STORE_PEER, struct md_peer, p)
		whole &= allocate_peer(orch, p);
	return whole;
}
