/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the gateway of the VPN (docs/internals/vpn.md): a network namespace with a WireGuard device. The gateway and each
 *        peer are tasks with interfaces in it, which the thread attaches between gateway_prepare and gateway_admit.
 */
#pragma once

#include "dataplane/parts/part.h"

struct gateway_attaches VEC(struct dp_attach *);

/* Moves the private key out of a delta, so that it is not saved with the state. */
void gateway_take_key(struct gateway_part *self, struct dp_delta *delta);
bool gateway_is_due(const struct gateway_part *self);
/* Makes the namespace and its device, or ends them. The caller frees what it adds to out. */
void gateway_prepare(struct gateway_part *self, struct gateway_attaches *out);
/* One of those could not be attached. */
void gateway_note_failure(struct gateway_part *self, const task_id *task, const char *why);
/* Lets the attached peers in. */
void gateway_admit(struct gateway_part *self);
/* Any thread. */
void gateway_copy_status(struct gateway_part *self, struct dp_gateway_status *out);
