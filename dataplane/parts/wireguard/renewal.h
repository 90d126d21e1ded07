/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: does what rekey.h decides. The step of this node stands in the alias of its first device, and so goes with the key. */
#pragma once

#include "dataplane/parts/wireguard/devices.h"

/* Goes on where the last daemon was. */
void renewal_adopt(struct wireguard_part *self);
/* Tells the other nodes of the keys, with the next report about the host. */
void renewal_tell(struct wireguard_part *self);
/* Is called every second. */
void renewal_step(struct wireguard_part *self);
