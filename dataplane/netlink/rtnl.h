/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   requests to rtnetlink with libmnl.
 * Thread: one at a time for each socket; blocks for a round trip to the kernel.
 */
#pragma once

#include <libmnl/libmnl.h>

#include "base/core/err.h"

/* The kernel filters the dumps of this socket: a router's main table may have a million routes. NULL: see errno. */
struct mnl_socket *rtnl_open(void);
void rtnl_close(struct mnl_socket *s); /* NULL is fine */

struct rtnl_request {
	alignas(struct nlmsghdr) char bytes[512];
};
/* Begins a request in room, with its family's header of n bytes. It asks for an acknowledgement. */
struct nlmsghdr *rtnl_request(struct rtnl_request *room, int type, int flags, const void *head, size_t n);
/* Sends h, and passes each message of the answer to fn, which may be NULL. -errno. */
[[nodiscard]] int rtnl_talk(struct mnl_socket *s, const struct nlmsghdr *h, mnl_cb_t fn, void *arg);
/* Returns the number of objects in a dump, or -errno. */
[[nodiscard]] int rtnl_count(struct mnl_socket *s, int type, const void *head, size_t n);
