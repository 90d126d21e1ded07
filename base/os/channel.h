/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  messages between the daemon and a confined process, over a pair of sockets that keeps their bounds.
 * Trust: descriptors travel only from the daemon. It reads without room for any, so the kernel closes those that come.
 */
#pragma once

#include <sys/types.h>

#include "base/core/err.h"

#define CHANNEL_FD 3 /* in the confined process, where it blocks; its other descriptors follow */
#define CHANNEL_FDS_MAX 8

/* Sends one message with copies of the descriptors. Returns 0 or -errno. */
[[nodiscard]] int channel_send(int channel, const void *p, size_t n, const int *fds, size_t n_fds);
/*
 * Returns the length of the next message; 0: the other end has gone; -EMSGSIZE: it was longer than cap; or -errno.
 * fds: NULL in the daemon; otherwise it has room for CHANNEL_FDS_MAX, and those that did not come are -1.
 */
[[nodiscard]] ssize_t channel_receive(int channel, void *p, size_t cap, int *fds);
