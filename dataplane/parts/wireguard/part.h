/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps the WireGuard device (docs/internals/encryption.md). It is made at the start, because the cluster has to know
 *       this node's public key before a task comes. It has peers, and is up, only while an encrypted network is known here.
 * Life: the device outlives the daemon, with its key. While keys are renewed there is a second device.
 *       With wireguard-go, the key lasts only once the device has had a peer (process.h).
 */
#pragma once

#include "dataplane/parts/part.h"

/*
 * Reads the keys of the devices that an earlier daemon left; out stays as it is if there are none. Without them the others
 * would forget this node's keys while its data plane opens. Any thread.
 */
void wireguard_keys_read(const struct wire *w, const char *run_dir, struct dp_keys *out);
