/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/bench/explain.h"

#include "base/core/mem.h"

#define PACKET_BYTES_MAX 65536 /* the counters count a merged packet once */
#define GAP_PERCENT 80         /* of the bare link's throughput. The tunnel's headers alone leave 96 */
#define SMALL_MTU 1000         /* below it, they leave less than 95 */

/* ---- the way ---- */

enum bench_way bench_way_of(enum bench_path_kind kind, const struct bench_evidence *e)
{
	uint64_t half = e->bytes / PACKET_BYTES_MAX / 2;

	if (!e->bytes)
		return BENCH_WAY_UNKNOWN;
	if (kind == BENCH_BARE)
		return BENCH_WAY_LINK;
	if (e->shortcut > half)
		return BENCH_WAY_SHORTCUT;
	return e->tunnelled > half ? BENCH_WAY_TUNNEL : BENCH_WAY_DEVICE;
}

enum bench_translation bench_translation_of(enum bench_path_kind kind, const struct bench_evidence *e)
{
	if (kind != BENCH_VIRTUAL_IP || !e->bytes)
		return BENCH_UNTRANSLATED;
	return e->translated_sockets ? BENCH_AT_CONNECT : BENCH_IN_PACKETS;
}

static char *way_text(const struct bench_path *p, const struct bench_side *from)
{
	static const char *const ways[BENCH_WAY_MAX] = {
		[BENCH_WAY_SHORTCUT] = "TCP shortcut, without a tunnel",
		[BENCH_WAY_TUNNEL] = "tunnel, by eBPF",
		[BENCH_WAY_DEVICE] = "tunnel, by the VXLAN device",
	};
	static const char *const translations[BENCH_TRANSLATION_MAX] = {
		[BENCH_UNTRANSLATED] = "",
		[BENCH_AT_CONNECT] = "; translated at connect",
		[BENCH_IN_PACKETS] = "; translated in each packet",
	};

	if (p->way == BENCH_WAY_UNKNOWN)
		return NULL;
	if (p->way == BENCH_WAY_LINK)
		return xstrdup(from->link);
	return xasprintf("%s%s%s", ways[p->way], from->relayed ? ", through a relay" : "",
	                 translations[p->translation]);
}

/* ---- errors ---- */

static char *bare_error_text(const struct bench_result *r, bool listens)
{
	const struct bench_path *p = &r->paths[BENCH_BARE];
	const char *error = strerror((int)p->error);

	if (r->to.behind_nat && r->from.behind_nat)
		return xstrdup("both nodes are behind NAT, so only the tunnel connects them");
	if (r->to.behind_nat)
		return xasprintf(
			"%s is behind NAT, so only the tunnel reaches it: swap the nodes to measure the bare link",
			r->to.hostname);
	if (!listens)
		return xasprintf("%s cannot listen on TCP port %u (%s): choose another with --port", r->to.hostname,
		                 r->port, error);
	if (!p->figures[BENCH_ROUND_TRIP].set)
		return xasprintf(
			"%s does not reach TCP port %u of %s (%s): open it in the firewalls between them, or choose "
			"an open one with --port",
			r->from.hostname, r->port, r->to.hostname, error);
	return xasprintf("a connection from %s to %s has failed (%s): try again", r->from.hostname, r->to.hostname,
	                 error);
}

static char *error_text(const struct bench_result *r, enum bench_path_kind kind, bool listens)
{
	if (!r->paths[kind].error)
		return NULL;
	if (kind == BENCH_BARE)
		return bare_error_text(r, listens);
	return xasprintf("a connection from %s to %s has failed (%s): \"meshctl doctor\" tests the tunnels",
	                 r->from.hostname, r->to.hostname, strerror((int)r->paths[kind].error));
}

/* ---- causes ---- */

/* Takes text and mend. */
static void add_cause(struct bench_result *r, const char *code, char *text, char *mend)
{
	*LIST_ADD(&r->causes) = (struct bench_cause){ xstrdup(code), text, mend };
}

static bool has_gap(const struct bench_result *r, enum bench_measure m)
{
	const struct opt_u64 *bare = &r->paths[BENCH_BARE].figures[m];
	for (int i = BENCH_OVERLAY; i < BENCH_PATH_MAX; i++) {
		const struct opt_u64 *ours = &r->paths[i].figures[m];
		if (bare->set && ours->set && ours->v * 100 < bare->v * GAP_PERCENT)
			return true;
	}
	return false;
}

/* Did a stream connect, and then deliver nothing? */
static bool stalls(const struct bench_path *p)
{
	const struct opt_u64 *f = &p->figures[BENCH_ONE_STREAM];
	return f->set && !f->v;
}

static void blame_lost_packets(struct bench_result *r)
{
	add_cause(r, "mtu",
	          xasprintf("small packets pass from %s to %s, and full ones do not", r->from.hostname, r->to.hostname),
	          xstrdup("give the nodes' links the MTU of the path between them, which \"meshctl doctor\" measures"));
}

/* The tunnel then travels in a second one, which has a fixed MTU and one pair of ports, and which no card segments. */
static bool crosses_nat(const struct bench_result *r)
{
	return r->from.behind_nat || r->to.behind_nat;
}

static void blame_mtu(struct bench_result *r)
{
	const struct bench_side *narrow = r->to.least_mtu < r->from.least_mtu ? &r->to : &r->from;
	uint32_t mtu = r->to.mtu < r->from.mtu ? r->to.mtu : r->from.mtu;

	if (narrow->least_mtu && narrow->least_mtu < mtu && !crosses_nat(r))
		add_cause(r, "mtu",
		          xasprintf("the link has an MTU of %u, but overlays follow the route from %s to another node, "
		                    "which has %u",
		                    mtu, narrow->hostname, narrow->least_mtu),
		          xstrdup("raise the MTU of that route"));
	else if (mtu && mtu < SMALL_MTU)
		add_cause(
			r, "mtu",
			xasprintf("the link has an MTU of only %u, of which the tunnel's headers take 50 or more", mtu),
			xstrdup("raise the MTU on both nodes and between them"));
}

static void blame_offload(struct bench_result *r, const struct bench_side *s, const char *lack, const char *feature,
                          bool cannot)
{
	char *text = xasprintf("%s of %s does not %s", s->link, s->hostname, lack);
	if (cannot)
		add_cause(r, "offloads", text,
		          xstrdup("the link cannot turn that on: it takes another card or driver"));
	else
		add_cause(r, "offloads", text,
		          xasprintf("run on %s: ethtool -K %s %s on", s->hostname, s->link, feature));
}

static void blame_offloads(struct bench_result *r, bool card_sees_tunnel)
{
	const struct bench_side *from = &r->from, *to = &r->to;

	if (from->link && !from->segments_tcp)
		blame_offload(r, from, "segment TCP", "tso", from->cannot_segment_tcp);
	if (from->link && !from->segments_tunnels && card_sees_tunnel)
		blame_offload(r, from, "segment tunnels", "tx-udp_tnl-segmentation", from->cannot_segment_tunnels);
	if (to->link && !to->merges)
		blame_offload(r, to, "merge the packets that it receives", "gro", to->cannot_merge);
}

static bool lists_name(const char *list, const char *end, const char *name)
{
	size_t n = strlen(name);
	for (const char *at = list; at < end; at += strcspn(at, " ") + 1)
		if (!strncmp(at, name, n) && (at[n] == ',' || at[n] == ':' || at[n] == ' '))
			return true;
	return false;
}

/* A reason may have a semicolon of its own. */
static const char *end_of_clause(const char *at)
{
	while (*at && !starts_with(at, "; tunnel to ") && !starts_with(at, "; shortcut to "))
		at++;
	return at;
}

/* bulk_tcp has clauses like "tunnel to n2, n3: REASON". Its last is for the nodes that no other names. */
static char *reason_for(const char *bulk_tcp, const char *hostname)
{
	for (const char *clause = bulk_tcp;;) {
		const char *names = strstr(clause, " to "), *colon = names ? strstr(names, ": ") : NULL;
		if (!colon)
			return xstrdup("");

		const char *reason = colon + 2, *end = end_of_clause(reason);
		if (!*end || lists_name(names + strlen(" to "), colon, hostname))
			return xstrndup(reason, (size_t)(end - reason));
		clause = end;
	}
}

static void blame_shortcut(struct bench_result *r)
{
	CLEAN_FREE char *reason = reason_for(r->from.bulk_tcp ? r->from.bulk_tcp : "", r->to.hostname);
	if (strstr(reason, "firewall"))
		add_cause(r, "shortcut-port",
		          xasprintf("%s has no TCP shortcut to %s: %s", r->from.hostname, r->to.hostname, reason),
		          xstrdup("open that TCP port between the nodes"));
}

static void blame_queue(struct bench_result *r)
{
	const struct bench_side *s = &r->to;
	if (s->link && s->queues > 1 && s->ignores_udp_ports)
		add_cause(r, "one-queue",
		          xasprintf("%s of %s puts all tunnels from a node in one of its %u queues, because it ignores "
		                    "UDP ports",
		                    s->link, s->hostname, s->queues),
		          xasprintf("run on %s: ethtool -N %s rx-flow-hash udp4 sdfn, or udp6 between IPv6 addresses",
		                    s->hostname, s->link));
}

static void blame_fast_path(struct bench_result *r, const struct bench_side *s)
{
	if (s->fast_path && *s->fast_path && !starts_with(s->fast_path, "on"))
		add_cause(
			r, "fast-path",
			xasprintf("the fast path of the nft driver on %s is %s", s->hostname, s->fast_path),
			xasprintf("use the eBPF driver there: \"meshctl node inspect --pretty %s\" says why it has not",
		                  s->hostname));
}

static void find_causes(struct bench_result *r, bool has_bare)
{
	int way = r->paths[BENCH_OVERLAY].way;
	bool tunnelled = way == BENCH_WAY_TUNNEL || way == BENCH_WAY_DEVICE;
	bool card_sees_tunnel = tunnelled && !crosses_nat(r);

	if (r->from.relayed)
		add_cause(r, "relay",
		          xasprintf("a third node relays the packets from %s to %s", r->from.hostname, r->to.hostname),
		          xstrdup("let the NAT router of one of them forward the nodes' UDP ports"));
	if (tunnelled)
		blame_shortcut(r);
	blame_offloads(r, card_sees_tunnel);
	blame_mtu(r);
	/* One stream has one queue on the bare link too. */
	if (card_sees_tunnel && (!has_bare || has_gap(r, BENCH_FOUR_STREAMS)))
		blame_queue(r);
	blame_fast_path(r, &r->from);
	blame_fast_path(r, &r->to);
}

void bench_explain(struct bench_result *r, bool listens)
{
	for (int i = 0; i < BENCH_PATH_MAX; i++) {
		struct bench_path *p = &r->paths[i];
		free(p->way_text);
		free(p->error_text);
		p->way_text = way_text(p, &r->from);
		p->error_text = error_text(r, i, listens);
	}

	bool has_bare = !r->paths[BENCH_BARE].error;
	r->gap = has_gap(r, BENCH_ONE_STREAM) || has_gap(r, BENCH_FOUR_STREAMS);
	if (stalls(&r->paths[BENCH_BARE]) || stalls(&r->paths[BENCH_OVERLAY]))
		blame_lost_packets(r);
	else if (r->gap || (!has_bare && !r->paths[BENCH_OVERLAY].error))
		find_causes(r, has_bare);
}
