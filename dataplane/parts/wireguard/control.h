/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   one WireGuard device of either kind: the kernel's, or a tun device with wireguard-go. The functions do what
 *         those of netlink/wireguard.h do.
 * Kind:   a device that exists keeps its kind. A new one is the kernel's if the kernel has WireGuard.
 * Thread: the data plane's, except for wg_control_peek. Calls block for an answer.
 *         It is in the device's network namespace for wg_control_open, wg_control_up and wg_control_repair.
 */
#pragma once

#include "dataplane/parts/wireguard/process.h"

/* All zero: closed. */
struct wg_control {
	int ifindex;
	uint16_t port;
	struct nfnl *kernel;        /* NULL with wireguard-go */
	struct wg_process *process; /* NULL with the kernel's, and after wg_control_peek */
	struct uapi peeked;         /* only after wg_control_peek */
};

/*
 * Makes the device if it is missing, and gives it a key if it has none. Returns MESH_E_NOT_FOUND if that needs wireguard-go
 * to be installed. like: an open device whose kind a new one gets; may be NULL. name is borrowed. Close c also after a failure.
 */
[[nodiscard]] int wg_control_open(struct wg_control *c, const struct node *node, struct kern *k, const char *name,
                                  uint16_t port, const struct wg_control *like, struct mesh_err *err);
/* Opens a device as it is, only to read it and to call its peers. Any thread. */
[[nodiscard]] int wg_control_peek(struct wg_control *c, const char *run_dir, const char *name);
/* Leaves the device working. */
void wg_control_close(struct wg_control *c);
/* Ends the process, if there is one. The caller deletes the link. */
void wg_control_stop(struct wg_control *c);

/* From now on it listens, and takes peers. */
[[nodiscard]] int wg_control_up(struct wg_control *c, struct kern *k);
/* out must be zeroed; vec_fini its peers. */
[[nodiscard]] int wg_control_read(struct wg_control *c, struct wg_device *out);
[[nodiscard]] int wg_control_set_key(struct wg_control *c, const uint8_t private_key[WG_KEY]);
/* Makes a key, sets it, and forgets it unless wireguard-go needs it. */
[[nodiscard]] int wg_control_renew_key(struct wg_control *c);
[[nodiscard]] int wg_control_set_peer(struct wg_control *c, const struct wg_peer *p);
[[nodiscard]] int wg_control_del_peer(struct wg_control *c, const struct wg_peer *p);
[[nodiscard]] int wg_control_call_peer(struct wg_control *c, const struct wg_peer *p);

/* Returns when wg_control_repair has work; 0: never. */
int64_t wg_control_due(const struct wg_control *c);
/* Replaces a process that has ended. The new one gets the same key and these peers, and calls them. */
void wg_control_repair(struct wg_control *c, const struct wg_peers *peers);
