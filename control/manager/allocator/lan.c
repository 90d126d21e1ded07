/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/allocator/lan.h"

#include "control/manager/allocator/books.h"
#include "control/model/labels/stateful.h"
#include "control/model/network/lan.h"
#include "control/model/objects/node.h"

struct search {
	const struct alloc *a;
	const struct md_task *got; /* has the addresses that were chosen so far */
	const char *slot;          /* its addresses count as free; may be NULL */
};

static bool is_taken(void *arg, const struct ip_addr *ip)
{
	const struct search *s = arg;
	const struct alan *held = alan_of(s->a, ip);
	return (held && !(s->slot && streq(held->slot, s->slot))) || md_task_has_lan_address(s->got, ip);
}

static struct anet *lan_of(const struct alloc *a, const struct md_network_config *c)
{
	struct anet *n = c->target ? anet_of(a, c->target) : NULL;
	return n && n->lan ? n : NULL;
}

/* Gives t the address of its member, if the range on this node has it. */
static bool attach_as_member(const struct md_lan_request *any, const struct anet *n, const struct md_task *t,
                             struct md_attachment *out)
{
	struct search s = *(const struct search *)any->arg;
	struct md_lan_request q = *any;
	const struct md_attachment *member = anet_member(s.a, n, t);
	if (!member || cidr_parse_addr(member->addresses.v[0], &q.first))
		return false;

	CLEAN_FREE char *slot = alan_slot(t);
	SCH_LOCAL(md_attachment, found);
	s.slot = slot;
	q.arg = &s;
	if (md_lan_attach(&q, &found, NULL) || !streq(found.addresses.v[0], member->addresses.v[0]))
		return false;

	strs_add_all(&out->addresses, &found.addresses);
	out->lan = TAKE(found.lan);
	return true;
}

/* Adds the attachments that t would get to got. */
static bool choose(const struct alloc *a, const struct md_task *t, const struct md_node *node, struct md_task *got,
                   struct mesh_err *why)
{
	bool may_share = t->desired_state < MD_TASK_RUNNING && !md_is_stateful(&t->service_labels);
	CLEAN_FREE char *slot = may_share ? alan_slot(t) : NULL;
	LIST_EACH(&t->spec.networks, const struct md_network_config, c) {
		const struct anet *n = lan_of(a, c);
		if (!n || md_task_attachment(got, n->id))
			continue;
		struct search s = { a, got, NULL };
		const struct md_lan_request q = { n->lan,   md_lan_settings(n->lan, &node->description, why),
			                          c->ipv4,  n->lan_next,
			                          is_taken, &s };
		if (!q.settings)
			return false;
		struct md_attachment *at = LIST_ADD(&got->attachments);
		mesh_id_set(at->network.s, n->id);
		strs_add_all(&at->aliases, &c->aliases);
		if (attach_as_member(&q, n, t, at) || !md_lan_attach(&q, at, why))
			continue;
		s.slot = slot;
		if (!slot || md_lan_attach(&q, at, NULL))
			return false;
	}
	return true;
}

bool alloc_lan_wanted(const struct alloc *a, const struct md_task *t)
{
	LIST_EACH(&t->spec.networks, const struct md_network_config, c)
		if (lan_of(a, c))
			return true;
	return false;
}

bool alloc_lan_room(const struct alloc *a, const struct md_task *t, const struct md_node *node, struct mesh_err *why)
{
	SCH_LOCAL(md_task, got);
	return choose(a, t, node, &got, why);
}

void alloc_lan(struct alloc *a, struct md_task *t, const struct md_node *node)
{
	SCH_LOCAL(md_task, got);
	if (!choose(a, t, node, &got, NULL))
		return;
	LIST_EACH(&got.attachments, const struct md_attachment, at) {
		uint32_t addr;
		if (!cidr_parse_addr(at->addresses.v[0], &addr))
			anet_of(a, at->network.s)->lan_next = addr + 1;
		sch_copy(&md_attachment_schema, LIST_ADD(&t->attachments), at);
	}
	alloc_task_put(a, t);
}

bool alloc_lan_shared(const struct alloc *a, const struct md_task *t)
{
	if (md_is_stateful(&t->service_labels))
		return false;

	const struct aholder *h = map_get(&a->tasks, t->meta.id);
	for (size_t i = 0; h && i < h->lan.len; i++)
		if (alan_of(a, &h->lan.data[i])->holders > 1)
			return true;
	return false;
}
