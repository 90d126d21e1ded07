/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Connects the decisions about TCP shortcuts (offers.h) with the programs and the prober. */
#include "dataplane/parts/part.h"

#include <errno.h>
#include <stdio.h>

#include "dataplane/drivers/ebpf/shortcuts.h"
#include "dataplane/netlink/offloads.h"
#include "dataplane/node/mtu.h"
#include "dataplane/parts/liveness/part.h"
#include "dataplane/parts/shortcut/offers.h"

struct shortcut_part {
	struct node *node;
	struct liveness_part *liveness;
	struct offers offers;
	struct ebpf_shortcuts *tables; /* NULL: this node has no shortcuts */
};

/* A probe that cannot be sent counts as lost. */
static void send_offer(void *arg, const struct abi_offer *offer, uint64_t token)
{
	const struct shortcut_part *self = arg;
	struct prober *p = liveness_prober(self->liveness);
	if (p)
		(void)prober_send_offer(p, offer, token);
}

static void send_segment(void *arg, const struct abi_offer *offer, uint64_t token)
{
	const struct shortcut_part *self = arg;
	struct prober *p = liveness_prober(self->liveness);
	if (p)
		(void)prober_send_segment(p, offer, mtu_of_tunnel(self->node), token);
}

static void set(void *arg, const struct abi_offer *offer, enum abi_shortcut_state state)
{
	ebpf_shortcut_set(((struct shortcut_part *)arg)->tables, offer, state);
}

static struct abi_shortcut get(void *arg, const struct abi_stream *stream)
{
	return ebpf_shortcut_get(((struct shortcut_part *)arg)->tables, stream);
}

static void del(void *arg, const struct abi_stream *stream)
{
	ebpf_shortcut_del(((struct shortcut_part *)arg)->tables, stream);
}

static void on_bulk(void *arg, const struct abi_stream *stream)
{
	offers_bulk(&((struct shortcut_part *)arg)->offers, stream, clock_mono_ns());
}

static void on_answer(void *arg, uint32_t kind, uint64_t token)
{
	offers_hear(&((struct shortcut_part *)arg)->offers, kind, token, clock_mono_ns());
}

/* NULL, or why this node has no shortcuts. */
static const char *start(struct shortcut_part *self)
{
	struct node *node = self->node;
	static const struct offer_ops ops = { send_offer, send_segment, set, get, del };
	if (!node->driver->shortcuts)
		return "the nft driver has no shortcut";

	ebpf_shortcuts_allow(node->ebpf, SHORTCUTS_FOR_NONE, node->config.tcp_shortcut);
	if (!node->config.tcp_shortcut)
		return "--tcp-shortcut is off";

	struct ebpf_shortcuts *tables = ebpf_shortcuts_open(node->ebpf, on_bulk, self);
	int rc = tables ? node_watch_fd(node, ebpf_shortcuts_fd(tables)) : -errno;
	if (rc) {
		ebpf_shortcuts_close(tables);
		return mesh_code_text(rc);
	}

	const struct abi_stream test = probe_stream(&node->self);
	struct mesh_rng rng;
	mesh_rng_seed_random(&rng);
	self->tables = tables;
	offers_init(&self->offers, &ops, self, &test, &rng);
	return NULL;
}

static enum way way_by(unsigned link)
{
	return !link ? WAY_DEVICE : link_has_offload(link, "tx-udp_tnl-segmentation") ? WAY_OFFLOADED : WAY_UNTESTED;
}

static void describe(struct shortcut_part *self)
{
	struct node *node = self->node;
	CLEAN_BUF struct buf text = { 0 };
	enum way first = way_by(ebpf_device_reason(node->ebpf) ? 0 : (unsigned)node->underlay_ifindex);
	offers_describe(&self->offers, first, node->config.vxlan_port, &text);
	snprintf(node->host.bulk_tcp, sizeof(node->host.bulk_tcp), "%s", buf_str(&text));
}

static void name_nodes(struct shortcut_part *self)
{
	struct node *node = self->node;
	unsigned last = 0;
	enum way way = WAY_DEVICE;

	MAP_FOREACH(&node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		struct ip_addr addr;
		uint32_t number;
		if (ID_EQ(n->id, node->desired.self) || ip_addr_parse(n->addr, &addr, NULL))
			continue;
		addr = underlay_name(&addr);
		unsigned link = ebpf_link_to(node->ebpf, &addr);
		if (link != last)
			way = way_by(link);
		last = link;
		memcpy(&number, addr.b + 12, sizeof(number));
		const char *name = n->hostname ? n->hostname : n->id.s;
		bool encrypted = plan_pair_step(&node->pairs, &n->id) >= PAIR_SENDING;
		offers_node(&self->offers, number, name, encrypted ? WAY_ENCRYPTED : way);
	}
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct shortcut_part *self = arg;
	struct node *node = self->node;
	const char *why = start(self);

	if (why) {
		snprintf(node->host.bulk_tcp, sizeof(node->host.bulk_tcp), "tunnel to all nodes: %s", why);
		return 0;
	}

	self->liveness = others->liveness;
	liveness_listen(self->liveness, on_answer, self);
	describe(self);
	return 0;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct shortcut_part *self = arg;
	if (self->tables && turn_has(turn, ebpf_shortcuts_fd(self->tables)))
		ebpf_shortcuts_read(self->tables);
	if (!self->tables || !turn->second)
		return;

	name_nodes(self);
	offers_step(&self->offers, turn->now);
	ebpf_shortcuts_allow(self->node->ebpf, offers_scope(&self->offers), true);
	describe(self);
}

static void on_close(void *arg)
{
	struct shortcut_part *self = arg;
	if (!self->tables)
		return;
	ebpf_shortcuts_close(self->tables);
	offers_fini(&self->offers);
}

const struct part shortcut_part = {
	.size = sizeof(struct shortcut_part),
	.open = on_open,
	.poll = on_poll,
	.close = on_close,
};
