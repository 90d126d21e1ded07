/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/proxies.h"

#include "base/spec/routes/route.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

static bool needs_proxies(const struct md_service *s)
{
	return s && (md_has_names(&s->spec.labels) || md_has_internal(&s->spec.labels));
}

/* The proxies finish the requests to such a task even after its service has lost mesh.http.internal. */
static bool gets_calls(const struct md_task *t)
{
	return t && !md_task_ended(t) && md_has_internal(&t->service_labels);
}

/* A node that has never described itself gets no address yet. */
static bool can_run_proxy(const struct md_node *n)
{
	return n && n->description.hostname;
}

static bool is_ingress(const struct md_network *n)
{
	return n && n->spec.ingress;
}

static bool concerns_proxies(const struct store_event *ev)
{
	switch (ev->object) {
	case STORE_SERVICE:
		return needs_proxies(ev->old) != needs_proxies(ev->new);
	case STORE_TASK:
		return gets_calls(ev->old) && !gets_calls(ev->new);
	case STORE_NODE:
		return can_run_proxy(ev->old) != can_run_proxy(ev->new);
	case STORE_NETWORK:
		return is_ingress(ev->new ? ev->new : ev->old);
	default:
		return false;
	}
}

static bool may_find_room(const struct feature_ctx *c)
{
	const struct proxies *p = c->data;
	return p->exhausted && p->seen_changes != alloc_changes(c->orch->alloc);
}

void proxies_on_event(struct feature_ctx *c, const struct store_event *ev)
{
	if (concerns_proxies(ev) || may_find_room(c))
		c->due = 0;
}

/* Returns the id of the network on which proxies need addresses, or NULL if they need none. */
static const char *network_of_proxies(const struct alloc *a, const struct store *s)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (needs_proxies(svc))
			return alloc_ingress(a);
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (gets_calls(t))
			return alloc_ingress(a);
	return NULL;
}

/* Reserves the address of the node's proxy. Returns false if the proxy must give it up. */
static bool keep_address(struct alloc *a, const char *net, const struct md_node *n)
{
	uint32_t addr;
	if (!net || !can_run_proxy(n) || !streq(n->proxy_network.s, net))
		return false;
	if (cidr_parse_addr(n->proxy_addr, &addr))
		return false;

	alloc_reserve(a, addr);
	return true;
}

/* Returns false if no address is free. */
static bool give_address(struct alloc *a, const char *net, struct store_tx *tx, const char *node)
{
	char text[CIDR_TEXT_MAX];
	uint32_t addr;
	if (!alloc_reserve_next(a, &addr))
		return false;

	struct md_node *n = store_tx_edit(tx, STORE_NODE, node);
	mesh_id_set(n->proxy_network.s, net);
	str_set(&n->proxy_addr, cidr_format_addr(addr, text));
	return true;
}

void proxies_step(struct feature_ctx *c)
{
	if (c->due && !may_find_room(c))
		return;

	struct proxies *p = c->data;
	struct alloc *a = c->orch->alloc;
	struct store_tx *tx = c->orch->tx;
	const struct store *s = store_tx_base(tx);
	const char *net = network_of_proxies(a, s);
	c->due = NEVER;
	p->exhausted = false;

	alloc_unreserve_all(a);
	STORE_EACH(s, STORE_NODE, struct md_node, stored) {
		const struct md_node *n = store_tx_get(tx, STORE_NODE, stored->meta.id);
		if (!n || !n->proxy_addr || keep_address(a, net, n))
			continue;

		struct md_node *e = store_tx_edit(tx, STORE_NODE, stored->meta.id);
		e->proxy_network = (network_id){ 0 };
		free(TAKE(e->proxy_addr));
	}

	STORE_EACH(s, STORE_NODE, struct md_node, stored) {
		const struct md_node *n = store_tx_get(tx, STORE_NODE, stored->meta.id);
		if (!net || !can_run_proxy(n) || n->proxy_addr)
			continue;
		if (!give_address(a, net, tx, stored->meta.id))
			p->exhausted = true;
	}
	p->seen_changes = alloc_changes(a);
}
