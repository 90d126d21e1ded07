/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   requests to rtnetlink with libmnl.
 * Thread: one at a time for each socket; blocks for a round trip to the kernel.
 */
#pragma once

#include <libmnl/libmnl.h>

#include "base/err.h"

/* The kernel filters the dumps of this socket: a router's main table may have a million routes. NULL: see errno. */
struct mnl_socket *rtnl_open(void);
/* Sends h, and passes each message of the answer to fn, which may be NULL. -errno. */
int rtnl_talk(struct mnl_socket *s, const struct nlmsghdr *h, mnl_cb_t fn, void *arg) MESH_MUST_CHECK;
