/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the data plane (sockets/port_proxy.h) gives to mesh-proxy (control/helpers/proxy/) when it starts it. */
#pragma once

#define PROXY_PROGRAM "mesh-proxy" /* argv[0] of mesh-shim; argv[1] is the task's IPv4 address */

/* The addresses of 253.0.0.0/8 stand for IPv6 clients. A route makes them local in the task's network namespace. */
#define PROXY_CLIENTS_NET 253

enum proxy_fd {
	PROXY_FD_TCP = 3, /* listens; a connection's local port is the one that its client dialled */
	PROXY_FD_UDP,     /* tells the original destination of each datagram */
	PROXY_FD_RAW,     /* sends UDP from any port, and fills the checksum in */
	PROXY_FD_TASK,    /* pidfd of the task's shim */
	PROXY_FD_MAX
};
