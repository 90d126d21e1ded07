/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds and keeps the path between two nodes of which at least one is behind NAT: directly, else through a node
 *        that is not (docs/internals/nat.md). Pure: time is a parameter, and hellos are put into an outbox.
 * Trust: a path counts when a signed answer repeats a stamp that was sent by it just before. So a hello that somebody
 *        has copied moves no traffic.
 * Loss:  a path stays until another one answers, because a kernel forwards without its daemon.
 */
#pragma once

#include "base/os/clock.h"
#include "dataplane/parts/nat/hello.h"

#define PATHS_KEEP_NS (5 * NS_PER_SEC) /* between hellos; routers forget a flow of datagrams after 30 s */
#define NAT_SOURCES 3

/* What the kernel has to know of another node. */
struct nat_route {
	uint32_t node;
	struct nat_path path;
	struct nat_path sources[NAT_SOURCES]; /* from where its packets are accepted, besides a direct path */
};
void nat_route_encode(const struct nat_route *r, struct buf *out);
/* False at the end of r. */
bool nat_route_decode(struct rd *r, struct nat_route *out);

struct nat_peer {
	struct nat_route route;
	int64_t proven[NAT_SOURCES]; /* when each source last answered */
	uint8_t secret[HELLO_SECRET];
	bool has_secret;
	bool answered;                   /* by route.path, since this daemon started */
	unsigned misses;                 /* hellos by route.path since its last answer */
	int64_t next;                    /* when to send again */
	unsigned turn;                   /* which relays are tried next */
	struct nat_path outside, inside; /* as in its last answer */
	struct nat_path sees_us;         /* where it sends to reach this node */
	bool moved;                      /* outside has changed since the last step */
	bool wanted;
};

struct nat_send {
	struct nat_path to; /* an address and a port: the relay's, if hello.path is one */
	struct hello hello;
	uint8_t secret[HELLO_SECRET];
};

struct paths {
	uint32_t self;
	uint16_t port;   /* of every node's NAT device */
	uint32_t inside; /* this node's address in its own network; 0: unknown */
	uint64_t epoch;  /* random, added to stamps: the clock begins anew after a reboot */
	struct map peers;
	struct VEC(struct nat_send) outbox; /* the caller sends and empties it, after it has applied the routes */
	bool changed;                       /* a route; the caller resets it */
};
void paths_fini(struct paths *p);

/* Names a node of the cluster. secret is nullable. before: the route that an earlier daemon left, nullable. */
void paths_want(struct paths *p, uint32_t node, const uint8_t *secret, const struct nat_route *before);
/* Forgets the nodes that were not named since the last call. */
void paths_sweep(struct paths *p);
struct nat_peer *paths_peer(const struct paths *p, uint32_t node);

/* Sends what is due. Returns when to call it again. */
int64_t paths_step(struct paths *p, int64_t now);
/* Takes a datagram, which anybody may have sent. paths_step is due afterwards. */
void paths_hear(struct paths *p, struct nat_path source, const uint8_t *data, size_t n, int64_t now);
/* Do the two exchange hellos? They do if one is behind NAT. */
bool paths_greets(const struct paths *p, const struct nat_peer *peer);
/* Has its path answered lately? */
bool paths_answers(const struct nat_peer *peer);
