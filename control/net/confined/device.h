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
	size_t signed_bytes; /* of the transcript, by the other end */
	uint8_t signature[ECDSA_BYTES];
};
bool device_register(struct device *d);

/* Sends the daemon one message. If cap is not 0, returns the length of its answer. It ends the process on failure. */
size_t device_call(uint8_t kind, const struct buf *body, void *answer, size_t cap);
