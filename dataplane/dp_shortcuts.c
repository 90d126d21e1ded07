/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Connects the decisions about TCP shortcuts (dataplane/shortcut/offers.h) with the programs and the prober. */
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>

#include "base/net/underlay.h"
#include "dataplane/alive/probe.h"
#include "dataplane/dp_int.h"
#include "dataplane/ebpf/shortcuts.h"
#include "dataplane/netlink/offloads.h"
#include "dataplane/shortcut/offers.h"

struct dp_shortcuts {
	struct offers offers;
	struct ebpf_shortcuts *tables;
};

/* A probe that cannot be sent counts as lost. */
static void send_offer(void *arg, const struct abi_offer *offer, uint64_t token)
{
	struct prober *p = dp_alive_prober(arg);
	if (p)
		(void)prober_send_offer(p, offer, token);
}

static void send_segment(void *arg, const struct abi_offer *offer, uint64_t token)
{
	struct prober *p = dp_alive_prober(arg);
	if (p)
		(void)prober_send_segment(p, offer, dp_tunnel_mtu(arg), token);
}

static void set(void *arg, const struct abi_offer *offer, enum abi_shortcut_state state)
{
	ebpf_shortcut_set(((struct dp *)arg)->shortcuts->tables, offer, state);
}

static struct abi_shortcut get(void *arg, const struct abi_stream *stream)
{
	return ebpf_shortcut_get(((struct dp *)arg)->shortcuts->tables, stream);
}

static void del(void *arg, const struct abi_stream *stream)
{
	ebpf_shortcut_del(((struct dp *)arg)->shortcuts->tables, stream);
}

/* Reports from before the first test would keep their streams in the tunnel. */
static void on_bulk(void *arg, const struct abi_stream *stream)
{
	struct offers *o = &((struct dp *)arg)->shortcuts->offers;
	if (offers_any(o))
		offers_bulk(o, stream, clock_mono_ns());
}

/* NULL, or why this node has no shortcuts. */
static const char *start(struct dp *d)
{
	static const struct offer_ops ops = { send_offer, send_segment, set, get, del };
	if (!d->ebpf)
		return "the nft driver has no shortcut";
	ebpf_shortcuts_allow(d->ebpf, false, d->tcp_shortcut);
	if (!d->tcp_shortcut)
		return "--tcp-shortcut is off";
	struct ebpf_shortcuts *tables = ebpf_shortcuts_open(d->ebpf, on_bulk, d);
	struct epoll_event ev = { .events = EPOLLIN, .data.fd = tables ? ebpf_shortcuts_fd(tables) : -1 };
	if (!tables || epoll_ctl(d->epfd, EPOLL_CTL_ADD, ev.data.fd, &ev)) {
		const char *why = mesh_code_text(-errno);
		ebpf_shortcuts_close(tables);
		return why;
	}
	const struct abi_stream test = probe_stream(&d->self);
	struct mesh_rng rng;
	mesh_rng_seed_random(&rng);
	d->shortcuts = XNEW(struct dp_shortcuts);
	d->shortcuts->tables = tables;
	offers_init(&d->shortcuts->offers, &ops, d, &test, &rng);
	return NULL;
}

static enum way way_by(unsigned link)
{
	return !link ? WAY_DEVICE : link_has_offload(link, "tx-udp_tnl-segmentation") ? WAY_OFFLOADED : WAY_UNTESTED;
}

static void describe(struct dp *d)
{
	CLEAN_BUF struct buf text = { 0 };
	enum way first = way_by(ebpf_device_reason(d->ebpf) ? 0 : (unsigned)d->underlay_ifindex);
	offers_describe(&d->shortcuts->offers, first, d->vxlan_port, &text);
	snprintf(d->host.bulk_tcp, sizeof(d->host.bulk_tcp), "%s", buf_str(&text));
}

void dp_shortcuts_open(struct dp *d)
{
	const char *why = start(d);
	if (why)
		snprintf(d->host.bulk_tcp, sizeof(d->host.bulk_tcp), "tunnel to all nodes: %s", why);
	else
		describe(d);
}

void dp_shortcuts_close(struct dp *d)
{
	CLEAN_FREE struct dp_shortcuts *s = TAKE(d->shortcuts);
	if (!s)
		return;
	ebpf_shortcuts_close(s->tables);
	offers_fini(&s->offers);
}

bool dp_shortcuts_read(struct dp *d, int fd)
{
	bool own = d->shortcuts && fd == ebpf_shortcuts_fd(d->shortcuts->tables);
	if (own)
		ebpf_shortcuts_read(d->shortcuts->tables);
	return own;
}

void dp_shortcuts_hear(struct dp *d, uint32_t kind, uint64_t token)
{
	if (d->shortcuts)
		offers_hear(&d->shortcuts->offers, kind, token, clock_mono_ns());
}

static void name_nodes(struct dp *d)
{
	unsigned last = 0;
	enum way way = WAY_DEVICE;
	MAP_FOREACH(&d->desired.nodes, e) {
		const struct dp_node *n = e->value;
		struct ip_addr addr;
		uint32_t number;
		if (ID_EQ(n->id, d->desired.self) || ip_addr_parse(n->addr, &addr, NULL))
			continue;
		addr = underlay_name(&addr);
		unsigned link = ebpf_link_to(d->ebpf, &addr);
		if (link != last)
			way = way_by(link);
		last = link;
		memcpy(&number, addr.b + 12, sizeof(number));
		offers_node(&d->shortcuts->offers, number, n->hostname ? n->hostname : n->id.s, way);
	}
}

void dp_shortcuts_step(struct dp *d, int64_t now)
{
	if (!d->shortcuts)
		return;
	name_nodes(d);
	offers_step(&d->shortcuts->offers, now);
	ebpf_shortcuts_allow(d->ebpf, offers_any(&d->shortcuts->offers), true);
	describe(d);
}
