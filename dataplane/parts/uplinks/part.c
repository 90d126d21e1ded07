/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the links by which clients may come in, and attaches the driver to them. */
#include "dataplane/parts/uplinks/part.h"

#include "base/os/log.h"
#include "bpf/published/shared_abi.h"
#include "dataplane/drivers/ebpf/chain.h"
#include "dataplane/parts/part.h"
#include "dataplane/wire/wire_lan.h"

struct uplinks_part {
	struct node *node;
	uint32_t shared; /* the ABI_SHARED_BIT of each uplink that has tc programs of others */
};

static bool has_int(const int *v, size_t n, int x)
{
	for (size_t i = 0; i < n; i++)
		if (v[i] == x)
			return true;
	return false;
}

static bool has_clients(const struct dump *l, int ifindex)
{
	for (size_t i = 0; i < l->addrs.len; i++)
		if (l->addrs.data[i].ifindex == ifindex && own_is_for_clients(&l->addrs.data[i].ip))
			return true;
	return false;
}

/*
 * Clients may come in by any link, whichever has the address that they dial. What a port of a bridge or bond receives
 * comes in again by its master. The pair for packets that wait has our mark and no address.
 */
static bool is_uplink(const struct node *node, const struct dump *l, const struct kern_link *k)
{
	if (!k->up || strcmp(k->name, "lo") == 0 || wire_is_own(&node->wire, k->name))
		return false;
	return has_clients(l, k->ifindex) || (!k->master && !wire_is_own_vlan(&node->wire, k) &&
	                                      strncmp(k->name, node->mark, strlen(node->mark)) != 0);
}

/*
 * Keeps the eBPF driver's program first on each uplink. Returns whether it has moved one. empty_too: also on a link
 * without any program. A shaper's script deletes the qdisc, changes links, and fails if ours is back before its own.
 */
static bool keep_first(struct uplinks_part *self, bool empty_too)
{
	struct node *node = self->node;
	bool moved = false;
	uint32_t shared = 0;
	if (node->driver->routes)
		return false;

	VEC_EACH(&node->uplinks, const int, ifindex) {
		struct dp_chain chain;
		if (dp_chain_read((unsigned)*ifindex, &chain)) {
			shared |= self->shared & ABI_SHARED_BIT(*ifindex);
			continue;
		}
		if (*chain.other)
			shared |= ABI_SHARED_BIT(*ifindex);
		if (!*chain.other && !empty_too)
			continue;
		/* doctor reports a program that stays before ours. */
		if (!chain.first && !ebpf_go_first(node->ebpf, (unsigned)*ifindex))
			moved = true;
	}
	self->shared = shared;
	return moved;
}

bool uplinks_are_shared(const struct uplinks_part *self)
{
	return self->shared != 0;
}

void uplinks_share(const struct uplinks_part *self)
{
	ebpf_set_shared(self->node->ebpf, self->shared);
}

/* ---- the part ------------------------------------------------------------------------------------- */

static void on_observe(void *arg, struct dump *l)
{
	struct uplinks_part *self = arg;
	struct node *node = self->node;
	struct VEC(int) want = { 0 };

	for (size_t i = 0; i < l->links.len; i++) {
		const struct kern_link *k = &l->links.data[i];
		if (is_uplink(node, l, k))
			vec_push(&want, k->ifindex);
	}

	for (size_t i = 0; i < node->uplinks.len; i++)
		if (node->driver->detach_uplink && !has_int(want.data, want.len, node->uplinks.data[i]))
			node->driver->detach_uplink(node, node->uplinks.data[i]);
	for (size_t i = 0; node->driver->attach_uplink && i < want.len;) {
		struct mesh_err err = { 0 };
		int rc = has_int(node->uplinks.data, node->uplinks.len, want.data[i])
		                 ? 0
		                 : node->driver->attach_uplink(node, want.data[i], &err);
		if (!rc) {
			i++;
			continue;
		}
		log_warn("cannot attach to a link, published ports do not work on it ifindex=%d error=%s", want.data[i],
		         mesh_err_text(&err, rc));
		node->observe_again = true;
		vec_remove(&want, i);
	}
	vec_fini(&node->uplinks);
	node->uplinks.data = want.data;
	node->uplinks.len = want.len;
	node->uplinks.cap = want.cap;
	keep_first(self, false);
}

static const char *on_keep(void *arg, bool ruleset)
{
	return !ruleset && keep_first(arg, true) ? "the first place among the tc programs of a link" : NULL;
}

static void on_close(void *arg)
{
	struct uplinks_part *self = arg;
	vec_fini(&self->node->uplinks);
}

const struct part uplinks_part = {
	.size = sizeof(struct uplinks_part),
	.observe = on_observe,
	.keep = on_keep,
	.close = on_close,
};
