/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    connections between nodes: framed messages over mutual TLS 1.3 (wolfSSL) over TCP on a libuv loop. One port
 *          (2377) carries everything between nodes.
 * Frame:   u32 length of what follows the 12-byte header, u16 type, u16 flags, u32 stream; little endian. At most
 *          NET_FRAME_MAX bytes; a larger one, or bad framing, closes the connection with a reason.
 * Trust:   both ends present a certificate of the cluster's CA, with cluster, node and role. A server also accepts a
 *          client without one, which may then only send join frames (net_peer.anonymous).
 * Preface: TLS runs in this process only with nodes that have signed their handshake (preface.h). Any other connection
 *          has a confined process (tls_process.h), so a program must call tls_process_enter first.
 * Hello:   a TLS alert cannot say why a certificate is refused. So each end verifies the other's certificate right
 *          after the TLS handshake, before it uses any data, and answers with NET_HELLO or NET_ERROR. on_open is called
 *          after both have sent NET_HELLO.
 * Roots:   when a root is removed from the identity, connections made with certificates of that root are closed.
 * Process: SIGPIPE is set to be ignored if it has its default action, because libuv's writes raise it.
 * Loop:    all callbacks run on the loop's thread; a conn or listener is freed only after its close callback.
 */
#pragma once

#include <uv.h>

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/core/id.h"

#define NET_FRAME_MAX (16u << 20)

/* u16 on the wire. */
enum net_type {
	NET_JOIN_ROOT = 1,   /* client -> server, empty: asks for the root certificate */
	NET_JOIN_ROOT_REPLY, /* root certificate, DER */
	NET_JOIN_CSR,        /* token, CSR, requested node description */
	NET_JOIN_CERT,       /* node id, certificate chain, cluster facts */
	NET_ERROR,           /* u32 code, text: the reason before a close, or the end of a stream */
	NET_RENEW_CSR,       /* as JOIN_CSR, authenticated by the current certificate */
	NET_HELLO, /* both ways, first: certificate accepted; u16 min, u16 max version; managers: u64 Unix time */
	NET_SESSION = 32, /* agent <-> dispatcher: control/model/wire/wire.h */
	NET_RAFT = 48,    /* manager <-> manager: Raft's messages */
	NET_PEER,         /* manager <-> manager, all else: control/model/wire/peer.h */
	NET_CALL = 64,    /* a request on its own stream: logs, exec, forwarded API calls */
	NET_DATA,         /* bytes of a stream */
	NET_END,          /* end of a stream: empty, or u32 code and text */
	NET_WINDOW,       /* u32 bytes the receiver has consumed (back-pressure per stream) */
};

struct net_conn;
struct net_listener;

/* The other end's identity, from its certificate. */
struct net_peer {
	bool anonymous; /* no certificate: only join frames */
	cluster_id cluster;
	node_id node;
	bool manager;
	bool may_be_too_old; /* It runs 0.4.0 or 0.5.0, whose hellos are the same. This is known from on_open on. */
	char addr[64];       /* "172.31.1.12:41876" */
	int64_t not_before, not_after; /* ns */
};

/* This node's certificate and key; net_identity_replace renews them for new connections. */
struct net_identity; /* see control/net/ca.h */

struct net_conn_ops {
	/* Both ends have accepted each other's certificate. */
	void (*on_open)(void *arg, struct net_conn *c, const struct net_peer *peer);
	/* One frame; bytes are borrowed. Only after on_open. */
	void (*on_frame)(void *arg, struct net_conn *c, uint16_t type, uint32_t stream, const uint8_t *p, size_t n);
	/* The send queue fell below the low mark after net_send said it was full. May be NULL. */
	void (*on_drain)(void *arg, struct net_conn *c);
	/*
	 * Exactly once, also without an on_open; c is freed after it. err is the reason (code 0: closed by this end).
	 */
	void (*on_close)(void *arg, struct net_conn *c, const struct mesh_err *err);
};

/* For net_connect's expect: any manager of the cluster, but no worker. */
#define NET_EXPECT_MANAGER "manager"
/*
 * host: a name or an address. expect (nullable): the node id that the other end must have. on_close gets the reason of
 * a failure: refused, timed out (10 s), "certificate expired", "certificate of another cluster", ...
 */
[[nodiscard]] int net_connect(uv_loop_t *loop, struct net_identity *id, const char *host, uint16_t port,
                              const char *expect, const struct net_conn_ops *ops, void *arg, struct net_conn **out,
                              struct mesh_err *err);

/* on_accept gives the ops and arg of each new connection; returning non-zero refuses it. */
typedef int (*net_accept_fn)(void *arg, const struct net_peer *peer, const struct net_conn_ops **ops, void **conn_arg);
/* addr "0.0.0.0:2377". -EADDRINUSE names the address. */
[[nodiscard]] int net_listen(uv_loop_t *loop, struct net_identity *id, const char *addr, net_accept_fn on_accept,
                             void *arg, struct net_listener **out, struct mesh_err *err);
/* The bound port, for a listener on port 0. */
uint16_t net_listener_port(const struct net_listener *l);
/* Sets who is told of connections that failed before on_accept; without it they are logged as warnings. */
void net_listener_on_refused(struct net_listener *l,
                             void (*fn)(void *arg, const struct net_peer *peer, const struct mesh_err *err));
/*
 * Also closes connections that have not reached on_accept; accepted ones stay open. Calls cb (may be NULL) once, then
 * frees l.
 */
void net_listener_close(struct net_listener *l, void (*cb)(void *arg), void *arg);

/*
 * Copies the bytes into the send queue; n at most NET_FRAME_MAX. NET_CALL, NET_DATA, NET_END and NET_PEER are sent in
 * order; all other types overtake them. false: the queue is above its high mark; stop until on_drain.
 */
bool net_send(struct net_conn *c, uint16_t type, uint32_t stream, const void *p, size_t n);
/* Stop and start reading frames (back-pressure). */
void net_pause(struct net_conn *c);
void net_resume(struct net_conn *c);
/*
 * Sends the queue (for at most 5 s), then closes; no more frames arrive. reason (nullable) is sent first, as NET_ERROR
 * on stream 0, and reaches the other end's on_close. This end's on_close gets code 0 with the reason's text.
 */
void net_close(struct net_conn *c, const struct mesh_err *reason);
/* The connection fails with -ETIMEDOUT when sent data is not acknowledged for this long. Default: 30 s. */
void net_patience(struct net_conn *c, unsigned ms);
/* For a connection that sends one long stream: its send buffers stay until it closes, which saves their page faults. */
void net_keep_buffers(struct net_conn *c);
/*
 * The time (uv_now) at which the opening of the connection last advanced. Its number of round trips depends on the other
 * end and on proxies, so a short deadline counts from this time.
 */
uint64_t net_progress_ms(const struct net_conn *c);
/* Closes at once, without telling the other end why; on_close gets why. */
void net_give_up(struct net_conn *c, const struct mesh_err *why);
const struct net_peer *net_peer_of(const struct net_conn *c);
/* Keeps c's memory after on_close, for a late answer: net_send on a closed connection does nothing. */
struct net_conn *net_ref(struct net_conn *c);
void net_unref(struct net_conn *c);

/*
 * The body of NET_ERROR, and of a NET_END after a failure: u32 code, text. Decoding never fails: it replaces unknown
 * codes and control characters, and an empty body becomes "no reason given".
 */
void net_error_encode(struct buf *out, const struct mesh_err *err);
void net_error_decode(const uint8_t *p, size_t n, struct mesh_err *out);
/* "host:port", "[::1]:2377" or a host alone. host: at least 256 bytes. */
[[nodiscard]] int net_addr_parse(const char *addr, uint16_t default_port, char *host, size_t host_size, uint16_t *port,
                                 struct mesh_err *err);
/* The reverse: an IPv6 address gets brackets. Returns out. */
const char *net_addr_format(const char *host, unsigned port, char *out, size_t size);
