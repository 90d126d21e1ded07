/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the gateway's WireGuard device, and the rules and routes around it.
 * Thread: the data plane's, inside the gateway's namespace except where a function says otherwise.
 */
#pragma once

#include "dataplane/parts/gateway/rules.h"
#include "dataplane/parts/wireguard/control.h"

/* A peer that is attached. */
struct device_peer {
	const struct dp_peer *peer;
	const struct dp_task *task;
};
struct device_peers VEC(struct device_peer);

struct device {
	char name[IFNAMSIZ];
	struct wg_control control;
	bool is_open;
	struct map given; /* id of a peer -> hash of the addresses that WireGuard has for it, as a pointer */
};

/* Any namespace. */
void device_init(struct device *d, const struct node *node);
/* Makes or adopts the device, and starts it. private_key is empty until a manager has sent it. */
[[nodiscard]] int device_open(struct device *d, const struct node *node, const struct dp_gateway *g,
                              const struct bytes *private_key, struct mesh_err *err);
/* Lets exactly these peers in. A peer that is new to the device is called at its last endpoint. */
[[nodiscard]] int device_admit(struct device *d, const struct node *node, const struct device_peers *peers,
                               struct mesh_err *err);
/* Has wireguard-go ended, or is its successor due? Any namespace. */
bool device_needs_repair(const struct device *d);
/* Leaves it working. Any namespace. */
void device_close(struct device *d);
/* Ends wireguard-go, also that of an earlier daemon. The link goes with the namespace. Any namespace. */
void device_stop(struct device *d, const struct node *node);

/* Returns the peer with this key, or NULL. Pure. */
const struct wg_peer *device_find(const struct wg_device *now, const struct bytes *key);
