/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   WireGuard devices: their key and their peers. A peer that is a node is reached at its underlay address, and
 *         may send from that address alone, or from its name if that is IPv6 (base/net/underlay.h).
 * Thread: one at a time. wg_read and wg_set_* block for a round trip to the kernel.
 */
#pragma once

#include "base/os/clock.h"
#include "base/core/map.h"
#include "base/net/wireguard_key.h"
#include "dataplane/netlink/kern.h"

#define WG_ALLOWED_MAX 32
#define WG_SESSION_NS (180 * NS_PER_SEC) /* then a session key must not be used any more */

struct wg_peer {
	uint8_t key[WG_KEY]; /* its public key */
	struct ip_addr addr; /* as read: the name alone, if the peer was last heard from another IPv6 address */
	uint16_t port;       /* 0 sets no endpoint */
	/* To set a peer that is no node: the addresses from which it may send, WG_ALLOWED_MAX at most. Borrowed. */
	const struct ip_addrs *allowed;
	/* As read: */
	int64_t agreed;          /* when the two last agreed on a session key, in ns since 1970; 0: never */
	struct ip_addr heard_at; /* the address of its endpoint */
	uint64_t received, sent; /* bytes */
};
struct wg_peers VEC(struct wg_peer);
struct wg_device {
	uint8_t key[WG_KEY]; /* public; all zero: it has none yet */
	uint16_t port;
	struct wg_peers peers;
	struct ip_addr endpoint6; /* of the last peer, for decoders; none if it is IPv4 */
};

struct nfnl;
/* To be closed with nfnl_close. MESH_E_UNSUPPORTED: the kernel has no WireGuard. Loads its module. */
[[nodiscard]] int wg_open(struct nfnl **out, struct mesh_err *err);
/* out must be zeroed; vec_fini its peers. */
[[nodiscard]] int wg_read(struct nfnl *l, int ifindex, struct wg_device *out);
/*
 * Sets its key, and the UDP port on which the device listens while it is up. Its peers have to agree on new sessions before
 * it sends them anything; what they send with the old ones still comes in.
 */
[[nodiscard]] int wg_set_key(struct nfnl *l, int ifindex, const uint8_t private_key[WG_KEY], uint16_t port);
/* What was another peer's address becomes this one's. */
[[nodiscard]] int wg_set_peer(struct nfnl *l, int ifindex, const struct wg_peer *p);
[[nodiscard]] int wg_del_peer(struct nfnl *l, int ifindex, const struct wg_peer *p);
/* Sends the peer an empty packet. If there is no session with it, the device first tries to agree on one. */
[[nodiscard]] int wg_call_peer(struct nfnl *l, int ifindex, const struct wg_peer *p);
/* Packets come out of the device one by one, as they were sent. */
[[nodiscard]] int wg_merge_nothing(const char *name);

/* ---- pure ---- */

/* For decoders. Returns the last peer if it has this key, or else a new one, whose address and port are 0. */
struct wg_peer *wg_device_add_peer(struct wg_device *d, const uint8_t key[WG_KEY]);
/* For decoders. The last peer may send from this address. It follows that peer's endpoint. */
void wg_device_allow(struct wg_device *d, const uint8_t ipv4[4]);
/* One message of the kernel's about a device, n bytes of attributes; foreign. Peers are added to those in out. */
void wg_decode(const void *p, size_t n, struct wg_device *out);
/* set: those of want that are not in have as they are; del: those whose key is not wanted. Set first, then delete. */
void wg_diff(const struct wg_peers *have, const struct wg_peers *want, struct wg_peers *set, struct wg_peers *del);
