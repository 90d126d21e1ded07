/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a packet socket on all devices of a task's network namespace. Only there do both drivers show every packet:
 *         bpf_redirect_peer passes the node's end of the veth by. The kernel drops what the socket has no room for.
 * Owner:  the socket keeps the namespace alive. Closing it blocks for an RCU grace period; nothing else blocks.
 */
#pragma once

#include <linux/filter.h>
#include <linux/if_ether.h>
#include <sys/types.h>

#include "base/net/capture.h"

struct capture_room {
	uint8_t bytes[ETH_HLEN + CAPTURE_SNAP_BYTES];
};

/* Returns the socket or a negative code. It refuses the node's own namespace. */
[[nodiscard]] int capture_socket_open(pid_t pid, const struct sock_fprog *filter, struct mesh_err *err);
/* Sets how much of the kernel's memory its waiting packets may take. */
void capture_socket_resize(int fd, size_t bytes);
/* Lets no more packets in. */
void capture_socket_shut(int fd);
/* Fills all of out but the task, and puts the data into room. False: no packet waits. */
bool capture_socket_read(int fd, struct capture_room *room, struct capture_record *out);
/* Adds the packets that have passed the filter since the last call: those that were queued, and the others. */
void capture_socket_count(int fd, uint64_t *queued, uint64_t *dropped);
