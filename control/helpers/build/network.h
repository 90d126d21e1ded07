/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: gives a build a network namespace of its own, which slirp4netns connects to the outside. The build then reaches
 *       neither the machine's loopback and links, nor the subnets that are closed to it.
 */
#pragma once

#include <sys/types.h>

/* These name servers relay to the machine's. */
#define NETWORK_NAME_SERVERS "nameserver 192.88.99.3\nnameserver fd00::3\n"

struct build_network {
	pid_t relay;
	int exit_fd; /* The relay ends when this is closed. */
};

/* Moves this process into the namespace. closed has subnets between commas. False: it has printed the reason. */
bool network_open(struct build_network *n, const char *closed);
void network_close(struct build_network *n);
