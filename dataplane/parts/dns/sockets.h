/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the resolver's sockets, which the daemon opens for it and looks after. */
#pragma once

#include <sys/types.h>

#include "dataplane/parts/dns/messages.h"
#include "dataplane/parts/dns/upstream.h"

/* Opens UDP and TCP sockets at 127.0.0.11:53 in the namespace of the calling thread. */
[[nodiscard]] int dns_sockets_open(int *udp, int *tcp, struct mesh_err *err);
/* The same at an IPv4 address, on ports that the kernel chooses. */
[[nodiscard]] int dns_sockets_open_any(const char *addr, int *udp, int *tcp, struct mesh_err *err);
uint16_t dns_socket_chosen_port(int fd);
/* The port of a socket of that type (SOCK_DGRAM, SOCK_STREAM) at 127.0.0.11; 0: it is none. */
uint16_t dns_socket_port(int fd, int type);

/* These look the servers up in the calling thread's namespace: the first among its links, the second among its addresses too. */
void dns_upstreams_find_links(struct dns_upstreams *all);
void dns_upstreams_locate(struct dns_upstreams *all);

/* The cookies of network namespaces, one for each socket. */
struct dns_held VEC(uint64_t);
/* Appends those of a child's sockets. False: it also has a socket in its memory map, whose namespace is unknown. */
bool dns_sockets_held(pid_t child, struct dns_held *out);
