/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the daemon gives the mode of mesh-shim that becomes wireguard-go. Both are of the same build. */
#pragma once

#include <limits.h>
#include <net/if.h>

#include "base/os/channel.h"

#define WG_GO_PROGRAM "wireguard-go"
#define WG_GO_LISTENER_FD (CHANNEL_FD + 1) /* the control socket */

/* The only message on the channel. */
struct wg_launch {
	char device[IFNAMSIZ]; /* a persistent tun device that belongs to CONFINE_WIREGUARD */
	char program[PATH_MAX];
};
