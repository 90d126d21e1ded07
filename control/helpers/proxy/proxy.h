/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  mesh-proxy, which passes IPv6 clients on to a program that listens on IPv4 only. It runs in the network
 *        namespace of one task, without privileges (docs/internals/ipv6.md).
 * Life:  it ends with the task's shim, and outlives the daemon.
 * Order: proxy.c has the loop and calls stream.c (TCP) and datagram.c (UDP).
 */
#pragma once

#include <netinet/in.h>
#include <stdint.h>

/* Takes the descriptors of dataplane/state/proxy_fds.h. Returns the exit status once a child serves. */
int proxy_main(const char *ipv4);

struct proxy {
	int epoll;
	struct in_addr task;
	int64_t now_s;
};

/* What an epoll event points to. */
struct proxy_watch {
	void (*ready)(struct proxy *p, struct proxy_watch *w, uint32_t events);
};

/* ready of the listening socket. */
void stream_accept(struct proxy *p, struct proxy_watch *w, uint32_t events);
/* Frees the connections that have ended. Called between two batches of events, which may still point to them. */
void stream_sweep(void);

/* ready of the socket that clients send to. */
void datagram_receive(struct proxy *p, struct proxy_watch *w, uint32_t events);
/* Closes idle flows, between two batches of events. True: some are left. */
bool datagram_sweep(const struct proxy *p);
