/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/nat/paths.h"

#include <stdio.h>

#include "base/core/mem.h"
#include "base/net/underlay.h"

#define RETRY_NS (1 * NS_PER_SEC)
#define ANSWER_NS (5 * NS_PER_SEC) /* a later answer proves nothing */
#define SOURCE_NS (6 * PATHS_KEEP_NS)
#define DEPTH_MAX 3 /* after four hellos both ends know that the other accepts their packets */
#define RELAYS_AT_ONCE 3

/* Numbers of hellos without an answer. */
enum {
	MISSES_FOR_DIRECT = 2, /* another direct path is taken */
	MISSES_FOR_RELAY = 4,  /* a relay is taken */
	MISSES_FOR_SILENT = 6,
	MISSES_FOR_SLOW = 15, /* further ones are sent as rarely as those that are answered */
};

void nat_route_encode(const struct nat_route *r, struct buf *out)
{
	buf_put_u32(out, r->node);
	nat_path_encode(r->path, out);
	for (size_t i = 0; i < NAT_SOURCES; i++)
		nat_path_encode(r->sources[i], out);
}

bool nat_route_decode(struct rd *r, struct nat_route *out)
{
	out->node = rd_u32(r);
	out->path = nat_path_decode(r);
	for (size_t i = 0; i < NAT_SOURCES; i++)
		out->sources[i] = nat_path_decode(r);
	return !r->bad;
}

/* ---- peers --------------------------------------------------------------------------------------- */

static bool is_behind_nat(uint32_t node)
{
	struct ip_addr ip = nat_addr(node);
	return underlay_is_behind_nat(&ip);
}

static const char *key_of(uint32_t node, char out[9])
{
	snprintf(out, 9, "%08x", node);
	return out;
}

struct nat_peer *paths_peer(const struct paths *p, uint32_t node)
{
	char key[9];
	return map_get(&p->peers, key_of(node, key));
}

/* Do the two exchange hellos? Nodes that are not behind NAT reach each other at their addresses. */
bool paths_greets(const struct paths *p, const struct nat_peer *peer)
{
	return is_behind_nat(p->self) || is_behind_nat(peer->route.node);
}

bool paths_answers(const struct nat_peer *peer)
{
	return peer->answered && peer->misses < MISSES_FOR_SILENT;
}

static struct nat_path advertised(const struct paths *p, uint32_t node)
{
	return is_behind_nat(node) ? (struct nat_path){ 0 } : (struct nat_path){ node, p->port };
}

void paths_want(struct paths *p, uint32_t node, const uint8_t *secret, const struct nat_route *before)
{
	char key[9];
	struct nat_peer *peer = paths_peer(p, node);
	if (node == p->self)
		return;
	if (!peer) {
		peer = XNEW(struct nat_peer);
		peer->route = (struct nat_route){ .node = node, .path = advertised(p, node) };
		if (before && paths_greets(p, peer))
			peer->route = *before;
		peer->turn = node ^ p->self;
		map_put(&p->peers, key_of(node, key), peer);
		p->changed = true;
	}
	peer->wanted = true;
	peer->has_secret = secret != NULL;
	if (secret)
		memcpy(peer->secret, secret, HELLO_SECRET);
}

void paths_sweep(struct paths *p)
{
	MAP_FOREACH(&p->peers, e) {
		struct nat_peer *peer = e->value;
		if (peer->wanted) {
			peer->wanted = false;
			continue;
		}
		free(map_del(&p->peers, e->key));
		p->changed = true;
	}
}

void paths_fini(struct paths *p)
{
	MAP_FOREACH(&p->peers, e)
		free(e->value);
	map_fini(&p->peers);
	vec_fini(&p->outbox);
}

/* ---- asking -------------------------------------------------------------------------------------- */

static bool may_relay(const struct paths *p, const struct nat_peer *relay, const struct nat_peer *peer)
{
	return relay && relay != peer && !is_behind_nat(relay->route.node) && relay->route.path.port &&
	       (!paths_greets(p, relay) || paths_answers(relay));
}

static uint64_t stamp_at(const struct paths *p, int64_t now)
{
	return p->epoch + (uint64_t)now;
}

static void send_hello(struct paths *p, const struct nat_peer *peer, struct hello h)
{
	struct nat_send s = { .to = h.path, .hello = h };
	if (nat_path_is_relay(h.path)) {
		const struct nat_peer *relay = paths_peer(p, h.path.addr);
		if (!relay)
			return;
		s.to = relay->route.path;
		s.hello.outside = relay->sees_us;
		s.hello.inside = (struct nat_path){ p->inside, p->inside ? p->port : 0 };
	}
	s.hello.from = p->self;
	s.hello.to = peer->route.node;
	memcpy(s.secret, peer->secret, HELLO_SECRET);
	if (s.to.port)
		vec_push(&p->outbox, s);
}

static void ask(struct paths *p, const struct nat_peer *peer, struct nat_path path, int64_t now)
{
	send_hello(p, peer, (struct hello){ .path = path, .stamp = stamp_at(p, now) });
}

/* Both ends send, so that each router takes the other's hello for an answer. */
static void try_direct(struct paths *p, const struct nat_peer *peer, int64_t now)
{
	struct nat_path all[3 + NAT_SOURCES] = { advertised(p, peer->route.node), peer->outside, peer->inside };
	memcpy(all + 3, peer->route.sources, sizeof(peer->route.sources));
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		bool asked = nat_path_equal(all[i], peer->route.path);
		for (size_t k = 0; k < i; k++)
			asked |= nat_path_equal(all[i], all[k]);
		if (all[i].port && !asked)
			ask(p, peer, all[i], now);
	}
}

static void try_relays(struct paths *p, struct nat_peer *peer, int64_t now)
{
	struct VEC(uint32_t) relays = { 0 };
	MAP_FOREACH(&p->peers, e) {
		const struct nat_peer *relay = e->value;
		if (may_relay(p, relay, peer))
			vec_push(&relays, relay->route.node);
	}
	for (size_t i = 0; i < relays.len && i < RELAYS_AT_ONCE; i++)
		ask(p, peer, (struct nat_path){ relays.data[peer->turn++ % relays.len], 0 }, now);
	vec_fini(&relays);
}

static void greet(struct paths *p, struct nat_peer *peer, int64_t now)
{
	struct nat_path path = peer->route.path;
	peer->misses += peer->misses < MISSES_FOR_SLOW;
	peer->next = now + (peer->misses < MISSES_FOR_SLOW ? RETRY_NS : PATHS_KEEP_NS);
	ask(p, peer, path, now);
	if (!path.port || peer->misses >= MISSES_FOR_DIRECT)
		try_direct(p, peer, now);
	if (!path.addr || peer->misses >= MISSES_FOR_RELAY)
		try_relays(p, peer, now);
}

int64_t paths_step(struct paths *p, int64_t now)
{
	int64_t next = now + PATHS_KEEP_NS;
	MAP_FOREACH(&p->peers, e) {
		struct nat_peer *peer = e->value;
		if (!peer->has_secret || !paths_greets(p, peer))
			continue;
		if (peer->next <= now)
			greet(p, peer, now);
		else if (peer->moved)
			try_direct(p, peer, now);
		peer->moved = false;
		next = peer->next < next ? peer->next : next;
	}
	return next;
}

/* ---- answers ------------------------------------------------------------------------------------- */

static int source_index(const struct nat_peer *peer, struct nat_path source)
{
	for (int i = 0; i < NAT_SOURCES; i++)
		if (nat_path_equal(peer->route.sources[i], source))
			return i;
	return -1;
}

/* A new source takes the place of the one that has been silent longest. */
static void accept_source(struct paths *p, struct nat_peer *peer, struct nat_path source, int64_t now)
{
	int at = source_index(peer, source);
	if (at < 0) {
		at = 0;
		for (int i = 1; i < NAT_SOURCES; i++)
			if (!peer->route.sources[i].addr || peer->proven[i] < peer->proven[at])
				at = i;
		peer->route.sources[at] = source;
		p->changed = true;
		if (!nat_path_equal(source, peer->route.path)) /* the node may have lost that path */
			peer->next = now;
	}
	peer->proven[at] = now;
}

static void expire_sources(struct paths *p, struct nat_peer *peer, int64_t now)
{
	for (int i = 0; i < NAT_SOURCES; i++) {
		if (!peer->route.sources[i].addr)
			continue;
		if (!peer->proven[i]) { /* an earlier daemon's */
			peer->proven[i] = now - 2 * PATHS_KEEP_NS;
		} else if (now - peer->proven[i] > SOURCE_NS) {
			peer->route.sources[i] = (struct nat_path){ 0 };
			peer->proven[i] = 0;
			p->changed = true;
		}
	}
}

static bool is_better(const struct nat_peer *peer, struct nat_path path)
{
	struct nat_path now = peer->route.path;
	if (nat_path_equal(path, now))
		return false;
	if (path.port)
		return !now.port || peer->misses >= MISSES_FOR_DIRECT;
	return !now.addr || peer->misses >= MISSES_FOR_RELAY;
}

/* A private address means something only behind the same router. */
static void note_addresses(const struct paths *p, struct nat_peer *peer, const struct hello *h)
{
	const struct nat_peer *relay = paths_peer(p, h->path.addr);
	bool near = relay && h->outside.addr == relay->sees_us.addr;
	if (!h->outside.port)
		return;
	peer->moved |= !nat_path_equal(peer->outside, h->outside);
	peer->outside = h->outside;
	peer->inside = near ? h->inside : (struct nat_path){ 0 };
}

static void take_answer(struct paths *p, struct nat_peer *peer, const struct hello *h, int64_t now)
{
	struct nat_path path = h->echo_path;
	if (h->accepts && is_better(peer, path)) {
		peer->route.path = path;
		p->changed = true;
	}
	if (h->accepts && nat_path_equal(path, peer->route.path)) {
		peer->answered = true;
		peer->misses = 0;
		peer->next = now + PATHS_KEEP_NS;
	}
	expire_sources(p, peer, now);
	if (path.port) {
		accept_source(p, peer, path, now);
		peer->sees_us = h->path;
	} else {
		note_addresses(p, peer, h);
	}
}

/* The answer asks back, if this end has to learn something about the path. */
static void answer(struct paths *p, const struct nat_peer *peer, const struct hello *h, struct nat_path path,
                   int64_t now)
{
	int at = path.port ? source_index(peer, path) : -1;
	bool proven = at >= 0 && peer->proven[at] && now - peer->proven[at] < 2 * PATHS_KEEP_NS;
	bool unsure = nat_path_equal(path, peer->route.path) && !paths_answers(peer);
	/* By a relay the question is for the other's addresses. */
	bool asks = (path.port ? !proven : !h->depth) || unsure || is_better(peer, path);
	send_hello(p, peer,
	           (struct hello){ .path = path,
	                           .stamp = asks && h->depth + 1 < DEPTH_MAX ? stamp_at(p, now) : 0,
	                           .echo_path = h->path,
	                           .echo_stamp = h->stamp,
	                           .depth = (uint8_t)(h->depth + 1),
	                           .accepts = !path.port || at >= 0 });
}

void paths_hear(struct paths *p, struct nat_path source, const uint8_t *data, size_t n, int64_t now)
{
	struct hello h;
	uint32_t from = hello_sender(data, n, p->self);
	struct nat_peer *peer = from ? paths_peer(p, from) : NULL;
	if (!peer || !peer->has_secret || !paths_greets(p, peer) || !hello_is_signed(data, peer->secret) ||
	    !hello_decode(data, n, &h))
		return;
	/* A relayed hello comes out of the NAT device, with the node's own address. */
	bool relayed = nat_path_is_relay(h.path);
	if (relayed ? source.addr != h.from : !source.port || is_behind_nat(source.addr))
		return;
	struct nat_path path = relayed ? h.path : source;
	if (h.echo_stamp && nat_path_equal(h.echo_path, path) && stamp_at(p, now) - h.echo_stamp < ANSWER_NS)
		take_answer(p, peer, &h, now);
	if (h.stamp && h.depth < DEPTH_MAX)
		answer(p, peer, &h, path, now);
}
