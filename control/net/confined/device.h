/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a crypto device of wolfSSL, for the one session of mesh-tls. It copies the handshake's transcript, has the daemon
 *       sign, and checks and notes the other end's signature.
 */
#pragma once

#include "control/net/ecdsa.h"

#define DEVICE_ID 1

struct device {
	struct buf transcript;
	size_t signed_bytes; /* The other end has signed this much of the transcript. */
	uint8_t signature[ECDSA_BYTES];
};
bool device_register(struct device *d);

/* Sends the daemon a message that has no answer. It ends the process on failure. */
void device_send(uint8_t kind, const struct buf *body);
/* Sends the daemon a message, and returns the length of its answer. It ends the process on failure. */
size_t device_call(uint8_t kind, const struct buf *body, void *answer, size_t cap);
