/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: makes the two WireGuard devices, and gives them their keys and peers. */
#pragma once

#include "dataplane/parts/wireguard/control.h"
#include "dataplane/parts/wireguard/part.h"
#include "dataplane/parts/wireguard/rekey.h"

/* A device that encrypts; ifindex 0: there is none. */
struct secret_link {
	int ifindex;
	struct wg_control control;
	uint8_t key[WG_KEY];
	struct wg_peers peers;
	bool up;
};
/* Without the first, this node cannot encrypt. The second is there while keys are renewed (rekey.h). */
struct wireguard_part {
	struct node *node;
	struct secret_link link[2];
	struct rekey rekey;
	int64_t renewed; /* when this daemon last gave the first device another key; ns since 1970 */
	struct rekey_at wanted;
	int64_t again_s;    /* not before then: a second device could not be made */
	bool lacks_program; /* The node could encrypt if wireguard-go were installed. */
};

/* 4790 and 4793, if tunnels use 4789: some network cards take 4791 for RoCE. */
static inline uint16_t wireguard_port(const struct node *node, int which)
{
	return (uint16_t)(node->config.vxlan_port + (which ? 4 : 1));
}

/* which: 0 for the first device, 1 for the second. */
[[nodiscard]] int wireguard_make(struct wireguard_part *self, int which, struct mesh_err *err);
/* Gives the first device another key. */
[[nodiscard]] int wireguard_renew(struct wireguard_part *self);
void wireguard_drop_second(struct wireguard_part *self);
/* Tells the programs by which device to send. */
void wireguard_aim(struct wireguard_part *self);
[[nodiscard]] int wireguard_set_peers(struct wireguard_part *self, int which);
/* Appends all other nodes that have a key for that device. Pure. */
void wireguard_want(const struct desired *s, int which, uint16_t port, struct wg_peers *out);
