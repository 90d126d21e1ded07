/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/bench/node/observe.h"

#include "base/core/mem.h"

static void observe_card(const char *peer_addr, struct bench_side *out)
{
	struct ip_addr peer;
	struct dp_card card;
	if (ip_addr_parse(peer_addr, &peer, NULL) || dp_card_to(&peer, &card))
		return;

	out->link = xstrdup(card.name);
	out->mtu = card.mtu;
	out->segments_tcp = card.segments_tcp;
	out->segments_tunnels = card.segments_tunnels;
	out->merges = card.merges;
	out->cannot_segment_tcp = !card.can_segment_tcp;
	out->cannot_segment_tunnels = !card.can_segment_tunnels;
	out->cannot_merge = !card.can_merge;
	out->queues = card.queues;
	out->ignores_udp_ports = card.ignores_udp_ports;
}

void bench_observe_side(const struct node_env *env, const struct bench_order *order, struct bench_side *out)
{
	const char *driver = dp_driver_text(*env->dp);
	const struct dp_host *host = *env->host;
	struct dp_machine machine;

	sch_clear(&bench_side_schema, out);
	out->driver = xstrndup(driver, strcspn(driver, ":,; "));
	dp_machine_get(*env->dp, &machine);
	out->least_mtu = machine.mtu;
	observe_card(order->peer_addr, out);
	if (!host)
		return;

	out->bulk_tcp = xstrdup(host->bulk_tcp);
	out->fast_path = xstrdup(host->fast_path);
	VEC_EACH(&host->paths, const struct dp_path, p)
		out->relayed |= ID_EQ(p->node, order->peer) && !ID_EMPTY(p->relay);
}

static uint64_t count_of(const struct dp_stats *stats, const char *event)
{
	LIST_EACH(&stats->events, const struct dp_count, c)
		if (streq(c->id, event))
			return c->n;
	return 0;
}

struct bench_evidence bench_observe_counters(const struct node_env *env)
{
	SCH_LOCAL(dp_stats, stats);
	if (!env->stats(env->arg, &stats))
		return (struct bench_evidence){ 0 };
	return (struct bench_evidence){ .shortcut = count_of(&stats, "shortcut_out"),
		                        .tunnelled = count_of(&stats, "encap"),
		                        .translated_sockets = count_of(&stats, "connect") };
}
