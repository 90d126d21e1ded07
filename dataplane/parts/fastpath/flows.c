/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/fastpath/flows.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>

#include "dataplane/netlink/sockdiag.h"

#define OPEN (1 << TCP_ESTABLISHED | 1 << TCP_FIN_WAIT1 | 1 << TCP_FIN_WAIT2 | 1 << TCP_CLOSE_WAIT | 1 << TCP_LAST_ACK)

static bool is_at(const struct wire_iface *w, const struct ip_addr *local, const struct ip_addr *peer)
{
	return memcmp(&w->ip, local, sizeof(*local)) == 0 && fast_is_neighbour(w, peer);
}

int flows_sort(const struct node *node, const struct fast_ifaces *ifaces, const struct map *peers, struct map *commands,
               struct ct_flows *plain)
{
	CLEAN_VEC struct ct_flows all = { 0 };
	char text[IP_ADDR_TEXT_MAX];

	int rc = ct_connections(node->nfnl, &all);
	VEC_EACH(&all, const struct ct_flow, f)
		VEC_EACH(ifaces, const struct fast_iface, i) {
			bool calls = is_at(i->wire, &f->src, &f->answers), changed = f->translated || f->masqueraded;
			if (calls)
				fast_note_text(node->mark, f, changed, commands);
			if (!changed && (calls || is_at(i->wire, &f->dst, &f->src)) &&
			    map_has(peers, ip_addr_format(calls ? &f->dst : &f->src, text)))
				vec_push(plain, *f);
		}
	return rc;
}

/* A virtual IP is no endpoint, and conntrack has its connections. */
static bool is_direct(const struct node *node, const struct dp_task *t, const struct sd_sock *s)
{
	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		if (!flows_are_fast(n) || !is_at(&n->wire, &s->local, &s->peer))
			continue;
		char key[DESIRED_KEY_MAX], text[IP_ADDR_TEXT_MAX];
		snprintf(key, sizeof(key), "e %s %s", n->network.s, ip_addr_format(&s->peer, text));
		const struct desired_entry *peer = desired_entry(&node->desired, key);
		return peer && !desired_is_here(&node->desired, peer->by[0]);
	}
	return false;
}

static int track_task(const struct node *node, const struct dp_task *t)
{
	CLEAN_VEC struct sd_socks open = { 0 }, listening = { 0 };
	int rc = sd_dump(t->sd, IPPROTO_TCP, OPEN, &open);
	if (!rc && open.len)
		rc = sd_listening(t->sd, &listening);

	VEC_EACH(&open, const struct sd_sock, s) {
		const struct ct_flow out = { IPPROTO_TCP, s->local, s->peer, s->port, s->peer_port },
				     in = { IPPROTO_TCP, s->peer, s->local, s->peer_port, s->port };
		if (!rc && is_direct(node, t, s))
			rc = ct_establish(node->nfnl, sd_listens(&listening, IPPROTO_TCP, s->port) ? &in : &out);
	}
	return rc;
}

int flows_track(const struct node *node)
{
	int rc = 0;
	MAP_FOREACH(&node->tasks, e) {
		int failed = track_task(node, e->value);
		rc = rc ? rc : failed;
	}
	return rc;
}
