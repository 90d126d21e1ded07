/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   which sockets a network namespace has, asked of the kernel (sock_diag), TCP and UDP, both families.
 * Owner:  the fd is a netlink socket of the namespace it was opened in, and keeps that alive.
 * Thread: one at a time a fd. A dump blocks for a kernel round trip.
 */
#pragma once

#include <sys/types.h>

#include "base/core/map.h"
#include "dataplane/state/state.h"

struct sd_sock {
	uint8_t protocol; /* IPPROTO_TCP, IPPROTO_UDP */
	uint8_t state;    /* TCP_* of netinet/tcp.h; an unconnected UDP socket is TCP_CLOSE */
	bool v6only;
	uint16_t port, peer_port;
	struct ip_addr local, peer; /* a v6 wildcard is all zero, a v4 one ::ffff:0.0.0.0 */
	uint32_t inode;             /* 0: the kernel's own */
	uint32_t unacked;           /* of a TCP connection: bytes that its peer has not acknowledged, and the FIN */
	uint32_t queued;            /* unread bytes; of a TCP listener: connections that wait to be accepted */
	uint32_t unsent_ms;         /* of sd_dump_open: since it last sent data, or began */
	uint8_t retransmits;        /* timeouts since its peer last answered */
	bool asked;                 /* of sd_dump_open: something has come lately, and nothing was sent since */
	bool unanswered;            /* of sd_dump_open: the same, however long ago it came */
	bool has_sent;              /* of sd_dump_open: any data has left */
	uint32_t quiet_ms;          /* of sd_dump_open: since data last came or left */
	uint32_t rtt_us;            /* of sd_dump_open: the shortest round trip; 0: none was measured */
	uint64_t received;          /* of sd_dump_open: all bytes that have come */
	uint64_t cgroup;            /* the id of the cgroup v2 in which it was made; 0: the kernel does not tell */
	uint8_t family;
	uint8_t id[48]; /* struct inet_diag_sockid: names it to the kernel */
};
struct sd_socks VEC(struct sd_sock);

/* In the namespace of the calling thread; fd or -errno. */
[[nodiscard]] int sd_open(struct mesh_err *err);
/* The kernel's number of the namespace of fd, as programs see it (bpf_get_netns_cookie); 0: it does not tell. */
uint64_t sd_netns(int fd);
/* Appends every socket of protocol whose state is in states (bits 1 << TCP_*). */
[[nodiscard]] int sd_dump(int fd, uint8_t protocol, uint32_t states, struct sd_socks *out);
/*
 * Finds the TCP socket that would get a packet from peer to local, without a walk: a connection, or else a listener. With
 * peer NULL, only a listener. -ENOENT: there is none.
 */
[[nodiscard]] int sd_find(int fd, const struct ip_addr *local, uint16_t port, const struct ip_addr *peer,
                          uint16_t peer_port, struct sd_sock *out);
/* Appends the open TCP connections, with more about each. */
[[nodiscard]] int sd_dump_open(int fd, struct sd_socks *out);
/* How many sockets of a protocol the namespace of process pid has; -1: unknown. Closed and TIME_WAIT ones do not count. */
struct sd_inuse {
	int tcp, udp;
};
struct sd_inuse sd_inuse(pid_t pid);
/*
 * False: none of the tcp sockets in the namespace of fd connects or is connected. That takes a walk over the machine's
 * listeners, not over all its connections as sd_dump does. Handshakes of others with its listeners do not count.
 */
bool sd_connected(int fd, int tcp);
/* The TCP resets that the namespace of process pid has sent; 0: unknown. */
uint64_t sd_resets(pid_t pid);
/* Listening TCP sockets and bound, unconnected UDP ones. */
[[nodiscard]] int sd_listening(int fd, struct sd_socks *out);
/* Is there a socket of the protocol on port among the listening ones? */
bool sd_listens(const struct sd_socks *listening, int protocol, uint16_t port);
/*
 * Aborts a socket of the namespace: its owner gets ECONNABORTED. MESH_E_UNSUPPORTED on a kernel without
 * CONFIG_INET_DIAG_DESTROY; -ENOENT when it is gone already.
 */
[[nodiscard]] int sd_destroy(int fd, const struct sd_sock *s);
/* The kernel's own number of a socket, as programs see it (bpf_get_socket_cookie). */
uint64_t sd_cookie(const struct sd_sock *s);
/* Does a packet to ip:port reach this listening socket? */
bool sd_accepts(const struct sd_sock *s, const struct ip_addr *ip, uint16_t port);
/* Is it a connection of a task with itself on a network, as mesh-proxy makes one for each client? */
bool sd_is_inner(const struct sd_sock *s);
